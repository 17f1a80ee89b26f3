package httpapi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// WaitForNoWorker lets a handler refuse unknown orchestrators at once.
func (h *Handler) WaitForNoWorker() { h.code.patience = 0 }

// oneWorker is a cluster without Go code, whose worker connects at some time.
type oneWorker struct {
	history.Worker
	ran int64
}

func (oneWorker) MayBind(history.Work) bool { return false }

func (w oneWorker) KnownWorkers(history.TaskHub) []history.Worker {
	if time.Now().Before(w.Connected) {
		return nil
	}
	return []history.Worker{w.Worker}
}

func (w oneWorker) CountInstances(context.Context, cluster.CountQuery) (cluster.InstanceCounts, error) {
	return cluster.InstanceCounts{Groups: map[string]int64{"": w.ran}}, nil
}

func TestStartsForWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			filter *history.WorkFilter
			away   time.Duration
			ran    int64
			want   error
		}{
			"takes every name":         {},
			"lists the name":           {filter: &history.WorkFilter{{"ship": nil}}},
			"lists another name":       {filter: &history.WorkFilter{{"bill": nil}}, want: errNoCode},
			"connects again":           {away: time.Second},
			"is away and has run it":   {away: time.Hour, ran: 1},
			"is away and never ran it": {away: time.Hour, want: errNoCode},
		} {
			source := oneWorker{history.Worker{Filter: c.filter, Connected: time.Now().Add(c.away)}, c.ran}
			if err := (codeCheck{source, workerPatience}).check(t.Context(), history.Work{Name: "Ship"}); !errors.Is(err, c.want) {
				t.Errorf("a worker that %s: got %v, want %v", name, err, c.want)
			}
		}
	})
}
