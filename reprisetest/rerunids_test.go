//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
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
		d.is(d.rewind("ask"), "3", "ask(q)")
		_, err := d.Client().Purge(t.Context(), "fixed")
		succeeds(t, err)
		d.is(d.rewind("bureau.run"), "4", "ask(q)")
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
