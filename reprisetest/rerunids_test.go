//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// nested lets "order" pay and call a child with a generated ID, whose own child asks.
func nested(id func(o *reprise.Orchestration) reprise.InstanceID) bureauCode {
	return func(o *reprise.Orchestration) (string, error) {
		if o.InstanceID() != "order" {
			return bureauChild.Call(o, "q", reprise.ChildID(id(o)))
		}
		if _, err := bureauPay.Call(o, "a"); err != nil {
			return "", err
		}
		return bureauRun.Call(o, reprise.None{})
	}
}

func TestRerunRefusesAChildThatWouldFindAnIDTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, nested(func(*reprise.Orchestration) reprise.InstanceID { return "fixed" }))
		d.is(d.start(), "2", "pay(a) ask(q)")
		d.plans("pay redo bureau.run", "chosen[repeats] pay:new-key bureau.run:new-key")
		if err := d.rewind("bureau.run"); !errors.Is(err, client.ErrRefused) || !strings.Contains(fmt.Sprint(err), `purge "fixed"`) {
			t.Fatalf("got %v, want a refusal that names the ID", err)
		}
		if _, err := d.Client().Restart(t.Context(), "order"); !strings.Contains(fmt.Sprint(err), `purge "fixed"`) {
			t.Fatalf("got %v, want a refusal of the restart that names the ID", err)
		}
		p, err := d.Client().Preview(t.Context(), "order", client.Change{Action: history.Restart, Undone: history.Undone("").AllowRepeats()})
		if !strings.Contains(fmt.Sprint(p.Consequences), `"fixed"`) {
			t.Fatalf("the dry run with the flag has %q, %v", p.Consequences, err)
		}
		d.is(d.rewind("ask"), "3", "ask(q)")
		_, err = d.Client().Purge(t.Context(), "fixed")
		succeeds(t, err)
		d.is(d.rewind("bureau.run"), "4", "ask(q)")
	})
}

func TestRedoOfAnUndoneChildThatWouldFindAnIDTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		undo := reprise.NewActivity[reprise.None, reprise.None]("undo")
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			reprise.Bind(r, undo, func(_ context.Context, in reprise.None) (reprise.None, error) { return in, nil })
			return startInNode(t, r, opts...)
		}, func(o *reprise.Orchestration) (_ string, err error) {
			if o.InstanceID() != "order" {
				return bureauChild.Call(o, "q", reprise.ChildID("fixed"))
			}
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, bureauRun, undo, reprise.None{}).Await(o); err != nil {
				return "", err
			}
			return bureauPay.Call(o, "declined")
		})
		d.is(d.start(), "Failed", "ask(q) declined")
		err := d.Client().RewindWith(t.Context(), "order", client.RewindOptions{Undone: history.RedoUndone, Guard: backTo(" redo bureau.run")})
		if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), `purge "fixed"`) {
			t.Fatalf("got %v, want a refusal that names the ID", err)
		}
	})
}

func TestRerunOfAChildThatChoosesOtherIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, nested(func(o *reprise.Orchestration) reprise.InstanceID { return o.InstanceID() + "-ask" }))
		d.is(d.start(), "2", "pay(a) ask(q)")
		d.is(d.rewind("bureau.run"), "3", "ask(q)")
	})
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, nested(func(o *reprise.Orchestration) reprise.InstanceID { return reprise.InstanceID(o.NewID()) }))
		d.is(d.start(), "2", "pay(a) ask(q)")
		d.is(d.Client().RewindWith(t.Context(), "order", client.RewindOptions{Guard: backTo("bureau.run"), Undone: history.Undone("").AllowRepeats()}), "3", "ask(q)")
	})
}

func TestRerunRefusesADetachedStartWhoseIDIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			_, err := bureauChild.StartDetached(o, "own", reprise.ChildID("own"))
			err = errors.Join(err, o.Sleep(time.Second))
			_, failed := bureauChild.StartDetached(o, "generated")
			return "done", errors.Join(err, failed)
		})
		d.is(d.start(), "done", "ask(own) ask(generated)")
		d.is(d.rewind("last:bureau.child"), "done", "ask(generated)")
		d.refuses("first:bureau.child", `"own" is detached`, "done")
		_, err := d.Client().Purge(t.Context(), "own")
		succeeds(t, err)
		o := client.RewindOptions{Guard: backTo("first:bureau.child"), Undone: history.Undone("").AllowRepeats()}
		d.is(d.Client().RewindWith(t.Context(), "order", o), "done", "ask(own)")
	})
}
