//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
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

func TestRewindRepeatsNoStepWithTheTime(t *testing.T) {
	type payment struct {
		Due, At time.Time
		Unix    int64
	}
	var (
		flow  = reprise.NewOrchestrator[int, int]("flow")
		check = reprise.NewActivity[int, int]("check")
		pay   = reprise.NewActivity[payment, int]("pay")
		child = reprise.NewOrchestrator[payment, int]("child")
	)
	for name, step := range map[string]reprise.Doer[payment, int]{"activity": pay, "local": pay.With(reprise.Local()), "child": child} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var b graceBank
				var validFrom atomic.Int32
				r := reprise.NewRegistry()
				reprise.Bind(r, check, func(_ context.Context, day int) (int, error) {
					if day < int(validFrom.Load()) {
						return 0, reprise.NewError("refused", "not valid")
					}
					return 0, nil
				})
				reprise.Bind(r, pay, func(_ context.Context, p payment) (int, error) { b.note(fmt.Sprint(p.Due.Day())); return 0, nil })
				reprise.Bind(r, child, func(o *reprise.Orchestration, p payment) (int, error) { return pay.Call(o, p) })
				reprise.Bind(r, flow, func(o *reprise.Orchestration, days int) (_ int, failed error) {
					for day := 1; day <= days; day++ {
						asked := o.Now().UnixMilli()
						_, err := check.Call(o, day)
						if err == nil {
							_, err = reprise.Step(o, new(reprise.Saga), step, pay, payment{time.Date(2030, 1, day, 0, 0, 0, 0, time.UTC), o.Now(), asked}).Await(o)
						}
						failed = errors.Join(failed, err, o.Sleep(time.Second))
					}
					return 0, failed
				})
				validFrom.Store(3)
				c := start(t, r).Client()
				h, err := client.Run(t.Context(), c, flow, 3)
				for _, want := range []string{"3", "3 2", "3 2 1"} {
					if err != nil {
						t.Fatal(err)
					}
					if _, err = h.Result(t.Context()); strings.Join(b.read(), " ") != want {
						t.Fatalf("paid for the days %q, want %s; %v", b.read(), want, err)
					}
					validFrom.Add(-1)
					// Only the comparison of inputs then keeps a payment from running again.
					opts := decide(history.Ignore, check.Name(), pay.Name(), child.Name())
					opts.Guard = opts.Guard.With(history.Decision{Choice: history.RunAgain, Step: check.Name()})
					err = c.RewindWith(t.Context(), h.ID(), opts)
				}
			})
		})
	}
}

func TestChildAloneNeedsASettledParent(t *testing.T) {
	for _, name := range []string{
		"purged", "continued", "waits", "purged without saga", "continued without saga", "waits without saga",
		"purged with OnFailure", "continued with OnFailure",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, paid, undone := time.Now(), "pay", "pay -pay"
				name, plain := strings.CutSuffix(name, " without saga")
				name, added := strings.CutSuffix(name, " with OnFailure")
				if plain {
					paid, undone = "", ""
				}
				w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
					if o.Now().Sub(began) > 10*time.Second {
						return nil
					}
					if added {
						s.OnFailure(o, "pay", func(o *reprise.Orchestration) error { _, err := kioskUndo.Call(o, "pay"); return err })
						_, err = kioskDo.Call(o, "pay")
					} else if !plain {
						_, err = reprise.Step(o, s, kioskDo, kioskUndo, "pay").Await(o)
					}
					_, ship := kioskChild.Call(o, "ship", reprise.ChildID("ship"))
					if err = errors.Join(err, ship, o.Sleep(10*time.Second+time.Millisecond)); name == "continued" {
						s.Compensate(o, &err)
						return kioskOrder.ContinueAsNew(o, reprise.None{})
					}
					return err
				}, "ship")
				c, ctx := w.Client(), t.Context()
				_, err := client.Run(ctx, c, kioskOrder, reprise.None{}, client.WithID("order"))
				time.Sleep(time.Second) // of simulated time, until the steps so far have ended
				switch name {
				case "purged":
					w.ends("order", err, history.Failed, undone)
					_, err = c.Purge(ctx, "order")
					w.ends("ship", err, history.Failed, "")
				case "continued":
					w.ends("order", err, history.Completed, undone)
				case "waits":
					w.ends("ship", err, history.Failed, paid)
				}
				w.breaks()
				w.refused(c.Rewind(ctx, "ship", ""), `a part of "order"`)
				alone := decide(history.RunAgain, kioskChild.Name())
				if err = c.RewindWith(ctx, "ship", alone); !plain || name == "purged" || name == "continued" { // nobody can tell then
					w.refused(err, "a saga above it")
					alone.Undone = history.KeepUndone
					err = c.RewindWith(ctx, "ship", alone)
				}
				w.ends("ship", err, history.Completed, "ship")
			})
		})
	}
}

// The first rewind leaves the call canceled, and the second one goes back to before it. Only under old rules can
// the run end before the answer.
func TestReplyAfterARewindIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKioskIn(oldRules.registry(), t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, check := kioskDo.Call(o, "check")
			kioskAdd.Start(o, kioskBook.Key("a"), "slow").Cancel(o)
			if _, err := kioskDo.Call(o, "mail"); check == nil {
				return err
			}
			return errors.New("sorry")
		}, "check")
		w.fails(kioskOrder, "mail")
		w.ends("order", w.rewind(""), history.Failed, "")
		time.Sleep(2 * time.Second) // of simulated time, until the steps so far have ended
		w.breaks()
		earlier := decide(history.RunAgain, kioskDo.Name())
		earlier.Guard.From = kioskDo.Name()
		err := w.Client().RewindWith(t.Context(), "order", earlier)
		time.Sleep(2 * time.Second) // of simulated time, until the steps so far have ended
		w.ends("order", err, history.Completed, "slow check")
	})
}

func TestRedoRepeatsNoStepWithARedoneOutput(t *testing.T) {
	for mail, parks := range map[string]bool{"mail receipt-1": true, "mail": false} {
		synctest.Test(t, func(t *testing.T) {
			w := newKiosk(t, mayPark(startInNode), func(o *reprise.Orchestration, s *reprise.Saga) error {
				receipt, pay := reprise.Step(o, s, kioskNumber, kioskUndo, "pay").Await(o)
				_, told := kioskDo.Call(o, strings.Replace(mail, "receipt-1", receipt, 1))
				_, ship := kioskDo.Call(o, "ship "+receipt)
				return errors.Join(pay, told, ship)
			}, "ship receipt-1")
			w.fails(kioskOrder, mail+" -pay")
			if err := w.rewind(history.RedoUndone); parks {
				w.parks(err, "")
				w.ends("order", w.decide(history.Ignore, kioskDo.Name()), history.Completed, "mail receipt-2 ship receipt-2")
			} else {
				w.ends("order", err, history.Completed, "ship receipt-2")
			}
		})
	}
}

func TestRedoRepeatsNoStepWithAComputedInput(t *testing.T) {
	for _, failure := range []error{nil, errors.New("of the code itself")} {
		bothWays(t, func(t *testing.T, start starter) {
			w := newKiosk(t, mayPark(start), func(o *reprise.Orchestration, s *reprise.Saga) error {
				receipt, pay := reprise.Step(o, s, kioskNumber, kioskUndo, "pay").Await(o)
				_, told := kioskDo.Call(o, "mail "+strings.ToUpper(receipt))
				if failure != nil && receipt == "receipt-1" {
					return failure
				}
				_, ship := kioskDo.Call(o, "ship "+receipt)
				return errors.Join(pay, told, ship)
			}, "ship receipt-1")
			w.fails(kioskOrder, "mail RECEIPT-1 -pay")
			w.parks(w.rewind(history.RedoUndone), "")
			w.ends("order", w.decide(history.Ignore, kioskDo.Name()), history.Completed, "mail RECEIPT-2 ship receipt-2")
		})
	}
}

func TestRedoRepeatsNoStepThatFollowedTheFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, mayPark(startInNode), func(o *reprise.Orchestration, s *reprise.Saga) error {
			_, ship := kioskDo.Call(o, "ship")
			receipt, booked := reprise.Step(o, s, kioskNumber, kioskUndo, "book").Await(o)
			_, paid := kioskDo.Call(o, "pay "+receipt)
			return errors.Join(ship, booked, paid)
		}, "ship")
		w.fails(kioskOrder, "pay receipt-1 -book")
		w.breaks()
		w.asks(w.rewind(history.RedoUndone))
		again := decide(history.RunAgain, kioskDo.Name())
		again.Undone = history.RedoUndone
		w.parks(w.Client().RewindWith(t.Context(), "order", again), "ship")
	})
}

func TestRedoRefusesOwnKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			s.OwnKeys = true
			return kioskSteps["activity"](o, s)
		}, "ship")
		w.fails(kioskOrder, "check pay mail -pay")
		w.breaks()
		w.refused(w.rewind(history.RedoUndone.AllowRepeats()), "as a duplicate")
		w.ends("order", w.rewind(history.KeepUndone), history.Completed, "ship")
	})
}

// The step between the order and the shipment continues as new, and is purged, too.
func TestGrandchildRemembersTheSaga(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, kioskUndo, func(_ context.Context, in string) (string, error) { return in, nil })
		reprise.Bind(r, kioskChild, func(o *reprise.Orchestration, in string) (string, error) {
			switch in {
			case "order":
				return reprise.Step(o, new(reprise.Saga), kioskChild.With(reprise.ChildID("step")), kioskUndo, "step").Await(o)
			case "step":
				return "", kioskChild.ContinueAsNew(o, "next")
			case "next":
				return kioskChild.Call(o, "ship", reprise.ChildID("ship"))
			}
			return "", errors.New("sorry")
		})
		c := start(t, r).Client()
		_, failed := client.Execute(t.Context(), c, kioskChild, "order")
		if _, err := c.Purge(t.Context(), "step"); err != nil {
			t.Fatal(failed, err)
		}
		if err := c.RewindWith(t.Context(), "ship", decide(history.RunAgain, kioskChild.Name())); err == nil || !strings.Contains(err.Error(), "a saga above it") {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}

func TestRewindOverlooksEncryptedTimes(t *testing.T) {
	codec, err := encryption.FromText("encrypt AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	bothWays(t, func(t *testing.T, start starter) {
		var b graceBank
		var mended atomic.Bool
		r := reprise.NewRegistry(reprise.WithCodec(codec))
		reprise.Bind(r, kioskDo, func(ctx context.Context, in string) (string, error) {
			what := strings.Fields(in)[0]
			if b.note(what + " " + reprise.Attempt(ctx).Key); what == "slow" && !mended.Load() {
				<-ctx.Done()
			}
			return in, ctx.Err()
		})
		reprise.Bind(r, kioskNumber, func(_ context.Context, in string) (string, error) {
			if !mended.Load() {
				return "", reprise.NewError("refused", "down")
			}
			return in, nil
		})
		reprise.Bind(r, kioskAdd, func(_ *reprise.EntityContext, _ *int, in string) (string, error) { b.note(in); return in, nil })
		reprise.Bind(r, kioskChild, func(o *reprise.Orchestration, in string) (string, error) {
			_, paid := kioskDo.Call(o, in)
			_, err := kioskNumber.Call(o, in)
			return in, errors.Join(paid, err)
		})
		reprise.Bind(r, kioskOrder, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			_, first := kioskNumber.Call(o, "", reprise.Local())
			now := o.Now().Format(time.RFC3339Nano)
			_, local := kioskDo.Call(o, "local "+now, reprise.Local())
			signal := kioskAdd.Signal(o, kioskBook.Key("a"), "signal "+now)
			_, call := kioskAdd.Call(o, kioskBook.Key("a"), "call "+now)
			_, child := kioskChild.Call(o, "child "+now)
			kioskDo.Start(o, "slow "+now)
			return in, errors.Join(first, local, signal, call, child, o.Sleep(time.Second))
		})
		c := start(t, r).Client()
		h, err := client.Run(t.Context(), c, kioskOrder, reprise.None{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second) // of simulated time, until the steps so far have ended
		mended.Store(true)
		rewound := c.RewindWith(t.Context(), h.ID(), decide(history.RunAgain, kioskNumber.Name(), kioskChild.Name(), kioskDo.Name()))
		_, err = h.Result(t.Context())
		if got := slices.Compact(b.read()); rewound != nil || err != nil || len(got) != 5 {
			t.Errorf("got %q, want 5 effects; %v, %v", got, rewound, err)
		}
	})
}
