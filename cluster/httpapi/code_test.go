//go:build long

package httpapi

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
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

func (oneWorker) BoundSpellings(history.Work) []string { return nil }

func (w oneWorker) KnownWorkers(history.TaskHub) []history.Worker {
	if time.Now().Before(w.Connected) {
		return nil
	}
	return []history.Worker{w.Worker}
}

func (w oneWorker) CountInstances(context.Context, cluster.CountQuery) (api.InstanceCounts, error) {
	return api.InstanceCounts{Groups: map[string]int64{"": w.ran}}, nil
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
			if _, err := (codeCheck{source, workerPatience}).resolve(t.Context(), history.Work{Name: "Ship"}); !errors.Is(err, c.want) {
				t.Errorf("a worker that %s: got %v, want %v", name, err, c.want)
			}
		}
	})
}

// someCode is a cluster whose code does not change.
type someCode struct {
	inGo    []string
	workers []history.Worker
	ran     map[string]history.Status
}

func (c someCode) MayBind(w history.Work) bool { return slices.Contains(c.inGo, w.Name) }

func (c someCode) BoundSpellings(w history.Work) []string {
	return slices.DeleteFunc(slices.Clone(c.inGo), func(name string) bool { return !strings.EqualFold(name, w.Name) })
}

func (c someCode) KnownWorkers(history.TaskHub) []history.Worker { return c.workers }

func (c someCode) CountInstances(_ context.Context, q cluster.CountQuery) (api.InstanceCounts, error) {
	groups := map[string]int64{}
	for name, status := range c.ran {
		switch {
		case !slices.Contains(q.Filter.Status, status):
		case q.By == history.GroupByName:
			groups[name]++
		case q.Filter.Name == name:
			groups[""]++
		}
	}
	return api.InstanceCounts{Groups: groups}, nil
}

func TestWhichNameAStartMeans(t *testing.T) {
	lists := func(name string, versions ...string) history.Worker {
		return history.Worker{Filter: &history.WorkFilter{{strings.ToLower(name): versions}}, Names: &[history.WorkKinds][]string{{name}}}
	}
	type (
		names   = []string
		workers = []history.Worker
		ran     = map[string]history.Status
	)
	const ambiguous = `invalid request: orchestrator "ship" could be any of ["SHIP" "Ship"]`
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			code someCode
			want string // for a start of "ship"
		}{
			"Go":                               {someCode{inGo: names{"Ship"}}, "Ship"},
			"exact in Go":                      {someCode{inGo: names{"SHIP", "Ship", "ship"}}, "ship"},
			"two in Go":                        {someCode{inGo: names{"SHIP", "Ship"}}, ambiguous},
			"workers":                          {someCode{workers: workers{lists("Ship"), lists("Ship"), lists("Bill")}}, "Ship"},
			"exact on a worker":                {someCode{inGo: names{"Ship"}, workers: workers{lists("SHIP"), lists("ship")}}, "ship"},
			"Go and a worker":                  {someCode{inGo: names{"Ship"}, workers: workers{lists("SHIP")}}, ambiguous},
			"a worker with another version":    {someCode{inGo: names{"Ship"}, workers: workers{lists("SHIP", "2")}}, "Ship"},
			"a worker without filters":         {someCode{workers: workers{{}}, ran: ran{"Ship": history.Completed}}, "ship"},
			"a worker without names":           {someCode{workers: workers{{Filter: lists("Ship").Filter}}}, "ship"},
			"Go and a worker that failed it":   {someCode{inGo: names{"Ship"}, workers: workers{{}}, ran: ran{"ship": history.Failed}}, "Ship"},
			"Go and a worker that ran it":      {someCode{inGo: names{"Ship"}, workers: workers{{}}, ran: ran{"ship": history.Completed}}, "ship"},
			"renamed in Go":                    {someCode{inGo: names{"Ship"}, ran: ran{"ship": history.Completed}}, "Ship"},
			"workers are away":                 {someCode{ran: ran{"Ship": history.Completed, "SHIP": history.Pending}}, "Ship"},
			"workers are away and ran it":      {someCode{ran: ran{"Ship": history.Completed, "ship": history.Running}}, "ship"},
			"workers are away and ran the two": {someCode{ran: ran{"Ship": history.Completed, "SHIP": history.Running}}, ambiguous},
			"nobody":                           {someCode{inGo: names{"Shipping"}}, errNoCode.Error()},
		} {
			got, err := codeCheck{c.code, workerPatience}.resolve(t.Context(), history.Work{Name: "ship"})
			if got != c.want && (err == nil || !strings.HasPrefix(err.Error(), c.want)) {
				t.Errorf("%s: got %q, %v; want %s", name, got, err, c.want)
			}
		}
	})
}
