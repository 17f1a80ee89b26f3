//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// A leader on another node refuses a start. The caller and the operator learn of it, and can end the overload.
func TestRefusalUnderLoad(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var quick atomic.Bool
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("heavy"), func(*reprise.Orchestration, int) (int, error) {
				if !quick.Load() {
					//reprisevet:ignore it stands for code that needs the processor
					time.Sleep(900 * time.Millisecond)
				}
				return 0, nil
			})
		}
		w.configure = func(c *cluster.Config) { c.Limits.Episodes = 1 }
		w.three()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		a := w.nodes["a"]
		var last, refused api.StartRequest
		var partition uint32 // of all starts
		var refusal *api.OverloadError
		for i := 0; refusal == nil; i++ {
			next := startOf("heavy", w.idLedBy("b", fmt.Sprint(i, "-")), 0)
			if p, _ := a.Router.PartitionOf(next.Instance); partition != 0 && p != partition {
				continue
			}
			partition, _ = a.Router.PartitionOf(next.Instance)
			last, refused = refused, next
			_, err := a.StartInstance(w.within(time.Minute), refused)
			if err != nil && !errors.As(err, &refusal) || i >= 1000 {
				t.Fatalf("start %d: %v", i, err)
			}
		}
		if refusal.RetryAfter <= 0 || !strings.Contains(refusal.Reason, `"heavy"`) {
			t.Errorf("the refusal is %v", refusal)
		}
		if _, err := a.Status(w.within(time.Minute), api.StatusRequest{Instance: refused.Instance}); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("status of the refused instance: %v", err)
		}
		// Without an identity, the node repeats the refusal by itself. The leader would say that the ID is taken.
		anonymous := func(q api.StartRequest, execution history.ExecutionID) error {
			q.Identity, q.Execution = api.RequestIdentity{}, execution
			_, err := a.StartInstance(w.within(time.Minute), q)
			return err
		}
		again := refused
		again.Instance = last.Instance
		if err := errors.Join(anonymous(refused, "first"), anonymous(again, "second")); !errors.Is(err, api.ErrOverloaded) || errors.Is(err, api.ErrExists) {
			t.Errorf("starts without an identity: %v", err)
		}
		again.ScheduledStart = time.Now().Add(time.Hour)
		if err := anonymous(again, "third"); !errors.Is(err, api.ErrExists) {
			t.Errorf("a scheduled start has not reached the leader: %v", err)
		}
		if answer, err := a.StartInstance(w.within(time.Minute), last); err != nil || !answer.Started {
			t.Errorf("a copy of a start that was executed: %+v, %v", answer, err)
		}
		if err := a.Terminate(w.within(time.Second), api.TerminateRequest{Instance: last.Instance}); err != nil {
			t.Errorf("terminate under overload: %v", err)
		}
		if n := gathered(t, a)["reprise_overload_refusals_total"]; n != 3 {
			t.Errorf("the metric counts %v refusals", n)
		}
		problems := func(hub history.TaskHub) string {
			o, err := w.nodes["c"].Overview(w.within(time.Minute), hub)
			if err != nil {
				t.Fatal(err)
			}
			return strings.Join(o.NodeProblems, "; ")
		}
		if own, other := problems("default"), problems("other"); !strings.Contains(own, "refused 3 requests") || !strings.Contains(own, refusal.Reason) || other != "" {
			t.Errorf("the overview says %q, and that of another task hub %q", own, other)
		}

		quick.Store(true)
		time.Sleep(time.Minute) // of simulated time: the backlog ends, and the refusal is forgotten
		if text := problems("default"); text != "" {
			t.Errorf("a minute later, the overview says %q", text)
		}
		w.run(a, a, refused)
	})
}
