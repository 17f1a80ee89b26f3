//go:build long

package reprisetest_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
)

// plans checks the names and reasons of the steps in the preview of a rewind, and its objections.
func (w *kiosk) plans(id history.InstanceID, g *history.Guard, want string, objections ...history.Objection) {
	w.t.Helper()
	p, err := w.Client().Preview(w.t.Context(), id, client.Change{Action: history.Rewind, Guard: g})
	if err != nil || p.Plan == nil {
		w.t.Fatalf("%+v, %v", p, err)
	}
	var got []string
	for _, s := range p.Plan.Steps {
		got = append(got, s.Name+" "+string(s.Reason))
	}
	if strings.Join(got, ", ") != want || !slices.Equal(p.Plan.Objections, objections) || (p.Refusal == "") != (objections == nil) {
		w.t.Errorf("the plan has %q and %v, with the refusal %q; want %q and %v", got, p.Plan.Objections, p.Refusal, want, objections)
	}
}

func TestRefusalHasThePlanOfTheTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			_, pay := reprise.Step(o, s, kioskDo, kioskUndo, "pay").Await(o)
			_, ship := kioskChild.Call(o, "ship", reprise.ChildID("ship"))
			return errors.Join(pay, ship)
		}, "ship")
		w.fails(kioskOuter, "pay -pay")
		w.plans("order", nil, "kiosk.order rewound, kiosk.do undone, kiosk.child rewound, kiosk.undo undo-forgotten, kiosk.do same-key", history.ObjectionUndone)
		w.plans("ship", nil, "kiosk.do same-key, kiosk.child overtaken", history.ObjectionParent)
		if _, err := w.Client().Purge(t.Context(), "ship"); err != nil {
			t.Fatal(err)
		}
		w.plans("order", nil, "kiosk.order rewound, kiosk.do undone, kiosk.child child-gone, kiosk.undo undo-forgotten", history.ObjectionUndone, history.ObjectionRepeats)
	})
}

func TestOnlyTheKeyOpensTheInputsOfAPlan(t *testing.T) {
	codec, err := encryption.FromText("encrypt AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var input atomic.Value
		input.Store("old")
		w := newKioskIn(reprise.NewRegistry(reprise.WithCodec(codec)), t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, ship := kioskDo.Call(o, "ship")
			_, pay := kioskNumber.Call(o, input.Load().(string))
			return errors.Join(ship, pay)
		}, "ship")
		step := func(c *client.Client, name string) history.PlannedStep {
			p, err := c.Preview(t.Context(), "order", client.Change{Action: history.Rewind})
			if err != nil || p.Plan == nil {
				t.Fatalf("%+v, %v", p, err)
			}
			return p.Plan.Steps[slices.IndexFunc(p.Plan.Steps, func(s history.PlannedStep) bool { return s.Name == name })]
		}
		w.fails(kioskOrder, "")
		if sealed, open := step(w.Client(), "kiosk.do"), step(w.Client().Decrypted(), "kiosk.do"); sealed.Failure != history.EncryptedText || open.Failure != history.EncryptedText {
			t.Errorf("the failures are %q and %q", sealed.Failure, open.Failure)
		}
		w.breaks()
		input.Store("new")
		guard := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "kiosk.do"}}}
		if err := w.Client().RewindWith(t.Context(), "order", client.RewindOptions{Guard: guard}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		sealed, open := step(w.Client(), "kiosk.number"), step(w.Client().Decrypted(), "kiosk.number")
		if !sealed.Input.Encrypted() || !sealed.NewInput.Encrypted() || string(open.Input) != `"old"` || string(open.NewInput) != `"new"` {
			t.Errorf("the steps are %+v and %+v", sealed, open)
		}
	})
}

func TestPreviewOfAForkAgreesWithTheFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, kioskSteps["entity"], "ship")
		w.fails(kioskOrder, "check pay mail -pay")
		c, ctx, forks, planned := w.Client(), t.Context(), int64(0), 0
		for event := 1; event < 16; event++ {
			for _, o := range []client.ForkOptions{{}, forkAs(""), {Undone: history.RedoUndone.AllowRepeats()}, {Undone: history.KeepUndone.AllowRepeats()}, forkAs("order")} {
				p, err := previewFork(ctx, c, "order", event, o)
				_, refusal := c.ForkWith(ctx, "order", event, o)
				if err != nil || (p.Refusal == "") != (refusal == nil) {
					t.Fatalf("event %d, %+v: %+v, %v; the fork got %v", event, o, p, err, refusal)
				}
				if refusal == nil {
					if forks++; p.Plan == nil || len(p.Plan.Steps) < 4 || len(p.Plan.Objections) > 0 {
						t.Errorf("event %d, %+v: the plan is %+v", event, o, p.Plan)
					}
				} else if p.Plan != nil && slices.Contains(p.Plan.Objections, history.ObjectionUndone) {
					planned++
				}
			}
		}
		if all, err := c.Count(ctx, client.Filter{}); err != nil || all != 1+forks || forks == 0 || planned == 0 {
			t.Errorf("%d instances after %d forks, and %d plans with an undone step: %v", all, forks, planned, err)
		}
		if _, err := previewFork(ctx, c, "order", 1000, client.ForkOptions{}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("an event that does not exist: %v", err)
		}
	})
}
