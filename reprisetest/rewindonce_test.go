//go:build long

package reprisetest_test

import (
	"context"
	"errors"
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

func TestRewindSendsNoCallTwice(t *testing.T) {
	book := func(o *reprise.Orchestration) error {
		booking := kioskAdd.Start(o, kioskBook.Key("a"), "slow")
		if _, err := kioskDo.Call(o, "ship"); err != nil {
			booking.Cancel(o)
			return err
		}
		_, err := booking.Await(o)
		return err
	}
	for name, c := range map[string]struct{ broken, effects string }{"done": {"", "slow ship"}, "declined": {"slow", "ship slow"}} {
		t.Run(name+" after the end", func(t *testing.T) { // only under old rules can the run end before the answer
			synctest.Test(t, func(t *testing.T) {
				w := newKioskIn(oldRules.registry(), t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error { return book(o) }, "ship", c.broken)
				w.fails(kioskOrder, "")
				w.refused(w.rewind(history.KeepUndone), "has no answer")
				time.Sleep(2 * time.Second)
				w.breaks()
				w.killCode()
				w.ends("order", w.rewind(""), history.Completed, c.effects)
			})
		})
	}
	t.Run("canceled at once", func(t *testing.T) {
		bothWays(t, func(t *testing.T, start starter) {
			w := newKiosk(t, start, func(o *reprise.Orchestration, _ *reprise.Saga) error {
				_, err := kioskDo.Call(o, "check")
				kioskAdd.Start(o, kioskBook.Key("a"), "slow").Cancel(o)
				return errors.Join(err, o.Sleep(2*time.Second))
			}, "check")
			w.fails(kioskOrder, "slow")
			w.ends("order", w.decide(history.RunAgain, kioskDo.Name()), history.Failed, "")
			w.breaks()
			err := w.decide(history.RunAgain, kioskDo.Name())
			time.Sleep(3 * time.Second)
			w.ends("order", err, history.Completed, "check")
		})
	})
}

func TestChildAloneDoesNotShipWhatWasRefunded(t *testing.T) {
	code := func(o *reprise.Orchestration, s *reprise.Saga) error {
		if _, err := reprise.Step(o, s, kioskDo, kioskBack.With(reprise.ChildID("back")), "pay").Await(o); err != nil {
			return err
		}
		_, err := kioskChild.Call(o, "ship", reprise.ChildID("ship"))
		return err
	}
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, code, "ship", "-pay")
		rewind := func(id history.InstanceID, choice history.Undone) error {
			return w.Client().RewindWith(t.Context(), id, client.RewindOptions{Undone: choice})
		}
		w.fails(kioskOrder, "pay")
		w.breaks()
		if n, err := sumRewinds(t.Context(), w.Client(), client.Filter{}, client.Change{Action: history.Rewind}); err != nil || n.Checked != 3 || n.Undone != 1 || n.Objections[history.ObjectionParent] != 2 || n.NeedRepeats != 0 {
			t.Errorf("dry run: %+v, %v", n, err)
		}
		w.refused(rewind("back", ""), `a part of "order"`)
		finish := decide(history.RunAgain, kioskBack.Name())
		finish.Undone = history.KeepUndone
		w.ends("back", w.Client().RewindWith(t.Context(), "back", finish), history.Completed, "-pay")
		w.refused(rewind("ship", ""), `a part of "order"`)
		w.refused(rewind("ship", history.RedoUndone), `a part of "order"`)
		w.refused(rewind("ship", history.KeepUndone), "--run-again kiosk.child")
		alone := decide(history.RunAgain, kioskChild.Name())
		w.refused(w.Client().RewindWith(t.Context(), "ship", alone), "a saga above it")
		alone.Undone = history.KeepUndone
		w.ends("ship", w.Client().RewindWith(t.Context(), "ship", alone), history.Completed, "ship")
	})
}

func TestRedoRepeatsNoStepWithTheTime(t *testing.T) {
	for dated, parks := range map[string]bool{"check": false, "pay": true, "mail": true, "ship": false} {
		synctest.Test(t, func(t *testing.T) {
			w := newKiosk(t, mayPark(startInNode), func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
				stamp := ""
				for _, step := range strings.Fields("check pay mail ship") {
					if step == dated {
						stamp = strings.Repeat(" ", o.Now().Second()) // the kiosk does not show blanks
					}
					if step == "pay" {
						_, err = reprise.Step(o, s, kioskDo, kioskUndo, step).Await(o)
					} else {
						_, err = kioskDo.Call(o, step+stamp)
					}
				}
				return err
			}, "ship")
			w.fails(kioskOrder, "check pay mail -pay")
			w.breaks()
			time.Sleep(time.Second)
			if err := w.rewind(history.RedoUndone); parks {
				w.parks(err, "pay")
				w.ends("order", w.decide(history.KeepResult, kioskDo.Name()), history.Completed, "ship")
			} else {
				w.ends("order", err, history.Completed, "pay ship")
			}
		})
	}
}

func TestRecordedLocalInputsAreEncrypted(t *testing.T) {
	codec, err := encryption.FromText("encrypt AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		r := reprise.NewRegistry(reprise.WithCodec(codec))
		reprise.Bind(r, kioskDo, func(_ context.Context, in string) (string, error) { runs.Add(1); return in, nil })
		reprise.Bind(r, kioskOrder, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			_, small := kioskDo.Call(o, "secret", reprise.Local())
			_, large := kioskDo.Call(o, strings.Repeat("secret", 1000), reprise.Local())
			return in, errors.Join(small, large, errors.New("sorry"))
		})
		w := &kiosk{site: startInNode(t, r), t: t}
		w.fails(kioskOrder, "")
		w.ends("order", w.rewind(""), history.Failed, "")
		sealed := 0
		for e, err := range w.Client().History(t.Context(), "order", "") {
			note, unreadable := e.Note()
			if err != nil || unreadable != nil || strings.Contains(string(e.Extra), "secret") {
				t.Fatalf("%q, %v, %v", e.Extra, err, unreadable)
			}
			if note.Local != nil && note.Local.Input.Encrypted() {
				sealed++
			}
		}
		if sealed != 2 || runs.Load() != 2 {
			t.Errorf("%d encrypted inputs and %d runs, want 2 of each", sealed, runs.Load())
		}
	})
}
