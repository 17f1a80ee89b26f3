//go:build long

package nodetest

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// webhookOrders binds an order that reserves something and waits for an approval. The input says how.
func webhookOrders(approved reprise.Event[bool]) func(*reprise.Registry, string) {
	reserve := reprise.NewActivity[string, reprise.None]("webhook.reserve")
	return func(r *reprise.Registry, _ string) {
		reprise.Bind(r, reserve, reprise.NoOutput(func(context.Context, string) error { return nil }))
		reprise.Bind(r, reprise.NewOrchestrator[string, bool]("webhook.order"), func(o *reprise.Orchestration, how string) (_ bool, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			switch how {
			case "saga":
				if _, err := reprise.Step(o, &saga, reserve, reserve, how).Await(o); err != nil {
					return false, err
				}
			case "early":
				approval := approved.Receive(o)
				if err := o.Sleep(time.Minute); err != nil {
					return false, err
				}
				return approval.Await(o)
			}
			return reprise.WithTimeout(o, time.Hour, approved.Receive(o))
		})
	}
}

// Orders skip an event that they cannot decode, and go on waiting through crashes.
func TestOrdersSkipAnInvalidEvent(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ref := func(id string) api.InstanceRef {
			return api.InstanceRef{Hub: "default", ID: history.InstanceID(id)}
		}
		raise := func(id, data string) {
			t.Helper()
			must(w.nodes["a"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref(id), Name: "approved", Data: history.Payload(data)}))
		}
		ended := func(id string, want history.Status) api.Instance {
			t.Helper()
			in, err := w.nodes["a"].Wait(w.within(3*time.Minute), api.WaitRequest{Instance: ref(id), Ended: true, Payloads: true})
			if err != nil || in.Status != want || want == history.Completed && string(in.Output) != "true" {
				t.Fatalf("%s is %v with output %s and failure %+v, %v", id, in.Status, in.Output, in.Failure, err)
			}
			return in
		}
		waits := func(id string) {
			t.Helper()
			w.until(id+" waits", func() bool {
				in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref(id)})
				return err == nil && slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForEvent })
			})
		}
		nodes, orders := []string{"a", "b", "c"}, []string{"plain", "early", "corrected", "saga"}
		approved := reprise.NewEvent[bool]("approved")
		w.bind = webhookOrders(approved)
		for _, name := range nodes {
			w.start(name, 3)
		}
		w.ready()
		for _, id := range orders {
			_, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("webhook.order", id, id))
			must(err)
			if id != "early" {
				waits(id)
			}
			if id == "corrected" { // both events arrive in one turn
				must(w.nodes["a"].Suspend(w.within(time.Minute), api.SuspendRequest{Instance: ref(id)}))
			}
			raise(id, `"true"`)
		}
		raise("corrected", "true")
		must(w.nodes["a"].Resume(w.within(time.Minute), api.ResumeRequest{Instance: ref("corrected")}))
		for _, name := range nodes {
			w.crash(name)
			w.start(name, 3)
			w.ready()
		}
		for _, id := range []string{"plain", "early", "saga"} {
			waits(id)
		}
		w.crash("b")
		for _, id := range []string{"plain", "early", "saga"} {
			raise(id, "true")
		}
		for _, id := range orders {
			if got := ended(id, history.Completed).Untaken; len(got) != 1 || got[0].Name != "approved" || !strings.HasPrefix(got[0].Skipped, "decode bool: ") {
				t.Errorf("%s has skipped %v", id, got)
			}
		}
	})
}

type nilError struct{ text string }

func (e *nilError) Error() string { return e.text }

// selfPanic panics with itself, which package fmt does not recover from.
type selfPanic struct{}

func (p selfPanic) String() string { panic(p) }

// Values that cannot be printed fail their step. They end no node, and neither does Config.Spans.
func TestBrokenValuesEndNoNode(t *testing.T) {
	fail := func(how string) (reprise.None, error) {
		switch how {
		case "panic":
			panic(selfPanic{})
		case "goexit":
			runtime.Goexit()
		}
		return reprise.None{}, (*nilError)(nil)
	}
	step := reprise.NewActivity[string, reprise.None]("broken.step", reprise.Retry(1, 0))
	thing := reprise.NewEntity[int]("broken.thing")
	change := reprise.NewOperation[string, reprise.None](thing, "change")
	bubble(t, func(t *testing.T, w *testCluster) {
		var spans atomic.Int64
		w.spans = func(history.Span) {
			spans.Add(1)
			panic("no exporter")
		}
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, step, func(_ context.Context, how string) (reprise.None, error) { return fail(how) })
			reprise.Bind(r, change, func(_ *reprise.EntityContext, _ *int, how string) (reprise.None, error) { return fail(how) })
			reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("broken"), func(o *reprise.Orchestration, _ reprise.None) (panics int, _ error) {
				for _, how := range []string{"nil", "panic", "goexit"} {
					if err := change.Signal(o, thing.Key("1"), how); err != nil {
						return 0, err
					}
					for _, f := range []reprise.Future[reprise.None]{step.Start(o, how), step.Start(o, how, reprise.Local()), change.Start(o, thing.Key("1"), how)} {
						if _, err := f.Await(o); err != nil && strings.HasPrefix(err.Error(), "panic: ") {
							panics++
						}
					}
				}
				return panics, nil
			})
		}
		a := w.start("a", 1)
		w.ready()
		req := startOf("broken", "broken", nil)
		req.Trace = history.Trace{Parent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
		ctx, end := context.WithCancel(w.within(time.Minute))
		go func() { // a panic parks the entity
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				_ = a.LetFail(ctx, api.LetFailRequest{Instance: entityRef(thing.Key("1").ID())}) // it is refused at other times
			}
		}()
		defer end()
		if in := w.run(a, a, req); string(in.Output) != "9" {
			t.Errorf("%s of 9 steps failed like a panic; failure %+v", in.Output, in.Failure)
		}
		w.until("spans are still passed on", func() bool { return spans.Load() > 1 })
	})
}
