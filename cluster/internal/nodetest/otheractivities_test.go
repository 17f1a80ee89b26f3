//go:build long

package nodetest

import (
	"context"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
)

func TestAnSDKKeepsItsActivitiesThroughRestarts(t *testing.T) {
	for name, filters := range map[string]*dt.WorkItemFilters{"with filters": {Activities: []*dt.ActivityFilter{{Name: "paint"}}}, "without": nil} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				r := reprise.NewRegistry()
				reprise.Bind(r, sale, func(o *reprise.Orchestration, activity string) (string, error) {
					return reprise.NewActivity[int, string](activity).Call(o, 0)
				})
				reprise.BindOtherActivities(r, func(context.Context, string, reprise.Raw) (reprise.Raw, error) { return reprise.Raw(`"in Go"`), nil })
				hello := workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: filters}}
				first := s.goWorker("first", "n2", r)
				s.puppet("n1", hello).leave()
				settleWork()
				calls := s.sales("early", "Paint", 4)
				settleWork()

				first.stop()
				nodes := []string{"n1", "n2", "n3"}
				for _, node := range nodes {
					s.crash(node)
				}
				for _, node := range nodes {
					s.start(node, 3)
				}
				s.ready()
				s.goWorker("second", "n2", r)
				calls = append(calls, s.sales("late", "Paint", 4)...)
				if filters != nil {
					s.wantOutcome("in Go", s.sales("other", "crop", 1)...)
				}
				time.Sleep(20 * time.Second) // of simulated time

				p := s.puppet("n1", hello)
				for range calls {
					p.finish(p.next(), `"on the SDK"`)
				}
				s.wantOutcome("on the SDK", calls...)
			})
		})
	}
}
