//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	assemble = reprise.NewActivity[string, string]("assemble")
	wheel    = reprise.NewOrchestrator[string, string]("wheel")
	bicycle  = reprise.NewOrchestrator[reprise.None, []string]("bicycle")
	parcel   = reprise.NewOrchestrator[reprise.None, int]("parcel")
	hasty    = reprise.NewOrchestrator[reprise.None, string]("hasty")
	clamp    = reprise.NewOrchestrator[reprise.None, string]("clamp")
)

// decide returns a guard with one choice for the steps with these names.
func decide(choice history.Choice, steps ...string) *history.Guard {
	g := &history.Guard{}
	for _, step := range steps {
		g.Decisions = append(g.Decisions, history.Decision{Choice: choice, Step: step})
	}
	return g
}

// workshop assembles bicycles. While it is broken, some steps fail.
type workshop struct {
	*testCluster
	broken  bool              // guarded by mu, like the others
	success map[string]int    // by step
	keys    map[string]string // idempotency keys by step
	changed []string          // steps whose attempts had different keys
}

func (w *workshop) bindWorkshop(r *reprise.Registry, _ string) {
	reprise.Bind(r, assemble, func(ctx context.Context, part string) (string, error) {
		a := reprise.Attempt(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		step := string(a.Instance) + "/" + part
		if key := w.keys[step]; key != "" && key != a.Key {
			w.changed = append(w.changed, step)
		}
		w.keys[step] = a.Key
		if w.broken && (part == "saddle 0" || part == "bell 1" || part == "tyre") {
			return "", reprise.NewError("refused", "no "+part)
		}
		w.success[step]++
		return part, nil
	})
	reprise.Bind(r, wheel, func(o *reprise.Orchestration, _ string) (string, error) {
		if _, err := assemble.Call(o, "rim"); err != nil {
			return "", err
		}
		return assemble.Call(o, "tyre")
	})
	reprise.Bind(r, bicycle, func(o *reprise.Orchestration, _ reprise.None) ([]string, error) {
		parts := make([]string, 5)
		errs := make([]error, 5)
		var group reprise.WaitGroup
		for i, name := range []string{"saddle", "bell", "chain"} {
			group.Go(o, func(o *reprise.Orchestration) { // three steps each, at the same time
				for step := range 3 {
					if parts[i], errs[i] = assemble.Call(o, fmt.Sprint(name, " ", step)); errs[i] != nil {
						return
					}
				}
			})
		}
		for i := 3; i < 5; i++ {
			group.Go(o, func(o *reprise.Orchestration) { parts[i], errs[i] = wheel.Call(o, "") })
		}
		if err := group.Wait(o); err != nil {
			return nil, err
		}
		return append(parts, o.NewID()), errors.Join(errs...)
	})
	reprise.Bind(r, parcel, func(o *reprise.Orchestration, _ reprise.None) (sum int, err error) {
		label := assemble.Start(o, "bell 1") // fails long before the others
		for range 2 {
			if err := o.Sleep(time.Hour); err != nil {
				return 0, err
			}
			if err := add.Signal(o, tally.Key("signaled"), 1); err != nil {
				return 0, err
			}
			n, err := add.Call(o, tally.Key("called"), 1)
			if err != nil {
				return 0, err
			}
			got, err := item.Await(o)
			if err != nil {
				return 0, err
			}
			sum += n + got
		}
		_, err = label.Await(o)
		return sum, err
	})
	reprise.Bind(r, hasty, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
		if _, err := assemble.Call(o, "frame"); err != nil {
			return "", err
		}
		//reprisevet:ignore the flag stands for a release that fixes the bug
		w.mu.Lock()
		bug := w.broken
		w.mu.Unlock()
		if bug {
			return "", errors.New("a bug")
		}
		return assemble.Call(o, "fork")
	})
	reprise.Bind(r, clamp, func(o *reprise.Orchestration, _ reprise.None) (part string, err error) {
		err = reprise.Critical(o, reprise.Lock(tally.Key("vise")), func(*reprise.Section) error {
			part, err = assemble.Call(o, "tyre")
			return err
		})
		return part, err
	})
}

// Orchestrations that have failed are rewound while a node dies. What had been successful does not run
// again, and what had failed does.
func TestRewindThroughACrash(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		w := &workshop{testCluster: c, broken: true, success: map[string]int{}, keys: map[string]string{}}
		c.bind = w.bindWorkshop
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		const count = 12
		id := func(i int) api.InstanceRef {
			return api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("r", i))}
		}
		for i := range count {
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("bicycle", string(id(i).ID), nil)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range count {
			got, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: id(i), Ended: true})
			if err != nil || got.Status != history.Failed {
				t.Fatalf("%s: %v, %v", id(i), got.Status, err)
			}
		}
		w.mu.Lock()
		w.broken = false
		w.mu.Unlock()
		for i := range count {
			req := api.RewindRequest{Instance: id(i), Reason: "parts have come", Identity: api.RequestIdentity{ID: fmt.Sprint("w", i), Sent: time.Now()}}
			req.Guard = decide(history.RunAgain, assemble.Name(), "wheel")
			if err := w.nodes["a"].Rewind(w.within(time.Minute), req); err != nil {
				t.Fatalf("rewind %d: %v", i, err)
			}
			if i == count/2 {
				w.crash("b")
			}
		}
		for i := range count {
			got, err := w.nodes["c"].Wait(w.within(2*time.Minute), api.WaitRequest{Instance: id(i), Ended: true, Payloads: true})
			if err != nil || got.Status != history.Completed {
				t.Errorf("%s: %v with failure %+v, %v", id(i), got.Status, got.Failure, err)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for i := range count {
			for _, part := range []string{"saddle 0", "saddle 1", "saddle 2", "bell 0", "bell 1", "bell 2", "chain 0", "chain 1", "chain 2"} {
				step := fmt.Sprintf("r%d/%s", i, part)
				// The result of an attempt that ran when node b died may be lost. Then there is another one.
				// Those of the chain and the first bell were there before.
				settled := part[:5] == "chain" || part == "bell 0"
				if n := w.success[step]; n == 0 || n > 2 || settled && n != 1 {
					t.Errorf("%s was successful %d times", step, n)
				}
			}
		}
		for step, n := range w.success {
			if len(step) > 4 && step[len(step)-4:] == "/rim" && n != 1 {
				t.Errorf("%s of a wheel was successful %d times", step, n)
			}
		}
		if len(w.changed) > 0 {
			t.Errorf("attempts got other keys: %q", w.changed)
		}
	})
}

// A rewind repeats nothing that had an effect: no operation of an entity, and no sleep. Events that had
// arrived arrive again.
func TestRewindRepeatsNoEffect(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	w := &workshop{broken: true, success: map[string]int{}, keys: map[string]string{}}
	bubble(t, func(t *testing.T, c *testCluster) {
		w.testCluster = c
		c.bind = w.bindWorkshop
		node := w.start("a", 1)
		w.ready()
		ref := func(id string) api.InstanceRef {
			return api.InstanceRef{Hub: "default", ID: history.InstanceID(id)}
		}
		end := func(id string) api.Instance {
			t.Helper()
			in, err := node.Wait(w.within(3*time.Hour), api.WaitRequest{Instance: ref(id), Ended: true, Payloads: true})
			if err != nil {
				t.Fatal(err)
			}
			return in
		}
		for _, name := range []string{"parcel", "hasty", "clamp"} {
			if _, err := node.StartInstance(w.within(time.Minute), startOf(name, name, nil)); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range []string{"10", "100"} {
			if err := node.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref("parcel"), Name: "item", Data: history.Payload(n)}); err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []string{"parcel", "hasty", "clamp"} {
			if in := end(id); in.Status != history.Failed {
				t.Fatalf("%s is %v", id, in.Status)
			}
		}
		w.mu.Lock()
		w.broken = false
		w.mu.Unlock()
		began := time.Now()
		independent := decide(history.RunAgain, assemble.Name()) // no later step of the parcel has replaced its label
		for _, c := range []struct {
			id, output string
			err        error
		}{{"parcel", "113", nil}, {"hasty", `"fork"`, nil}, {"clamp", "", api.ErrNotRewindable}} {
			if err := node.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref(c.id), Guard: independent}); !errors.Is(err, c.err) {
				t.Errorf("rewind %s: %v, want %v", c.id, err, c.err)
			}
			if in := end(c.id); string(in.Output) != c.output {
				t.Errorf("%s is %v with output %s and failure %+v, want %s", c.id, in.Status, in.Output, in.Failure, c.output)
			}
		}
		if took := time.Since(began); took > 10*time.Minute {
			t.Errorf("it took %v: it has slept again", took)
		}
		time.Sleep(time.Second) // of simulated time: nothing waits for a signal, so one may still be on its way
		for _, key := range []string{"signaled", "called"} {
			if e, err := node.Entity(w.within(time.Minute), api.EntityStatusRequest{Entity: ref("@tally@" + key), State: true}); err != nil || string(e.State) != "2" {
				t.Errorf("entity %s has the state %s, %v", key, e.State, err)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if n := w.success["hasty/frame"]; n != 1 {
			t.Errorf("the frame was assembled %d times", n)
		}
	})
}
