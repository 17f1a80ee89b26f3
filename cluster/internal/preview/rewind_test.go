package preview

import (
	"context"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestPreviewOfAnEndlessTreeIsBounded(t *testing.T) {
	for events, wantReads := range map[int64]int{1: partition.MaxWantedChildren, maxEvents / 200: 199} {
		f := leader.Forecast{
			Instance: leader.Instance{Status: history.Failed, HistoryEvents: events},
			Rewind:   partition.RewindForecast{Activities: 1, Reruns: make([]history.Rerun, 1), Children: make([]partition.WantedChild, 2)},
		}
		reads := 0
		p, err := Rewind(t.Context(), f, "", nil, Source{Forecast: func(context.Context, leader.ForecastRequest) (leader.Forecast, error) {
			reads++
			return f, nil
		}})
		if err != nil || reads != wantReads || !p.Incomplete || len(p.RunsAgain) != history.MaxReruns || p.MoreRunAgain != 1+reads-history.MaxReruns {
			t.Errorf("%d reads, %d listed, %d more, %q, %v", reads, len(p.RunsAgain), p.MoreRunAgain, p.Consequences, err)
		}
	}
}
