//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

var (
	kioskDo    = reprise.NewActivity[string, string]("kiosk.do")
	kioskUndo  = reprise.NewActivity[string, string]("kiosk.undo")
	kioskChild = reprise.NewOrchestrator[string, string]("kiosk.child")
	kioskBack  = reprise.NewOrchestrator[string, string]("kiosk.back")
	kioskOrder = reprise.NewOrchestrator[reprise.None, reprise.None]("kiosk.order")
	kioskOuter = reprise.NewOrchestrator[reprise.None, reprise.None]("kiosk.outer")
	kioskBook  = reprise.NewEntity[int]("kiosk")
	kioskAdd   = reprise.NewOperation[string, string](kioskBook, "add")
	kioskTake  = reprise.NewOperation[string, string](kioskBook, "take")

	kioskNumber = reprise.NewActivity[string, string]("kiosk.number")
)

// kiosk is a service that honours keys, and the order "order" that uses it. An undo has a minus before its name.
type kiosk struct {
	*site
	t *testing.T

	mu      sync.Mutex // guards the fields below
	broken  map[string]error
	calls   map[string]string // by key
	done    map[string]bool   // by key
	effects []string
}

type kioskCode func(o *reprise.Orchestration, s *reprise.Saga) error

func newKiosk(t *testing.T, start starter, code kioskCode, broken ...string) *kiosk {
	return newKioskIn(reprise.NewRegistry(), t, start, code, broken...)
}

func newKioskIn(r *reprise.Registry, t *testing.T, start starter, code kioskCode, broken ...string) *kiosk {
	w := &kiosk{t: t, calls: map[string]string{}, done: map[string]bool{}}
	w.breaks(broken...)
	reprise.Bind(r, kioskDo, func(ctx context.Context, in string) (string, error) { return w.act(reprise.Attempt(ctx).Key, in) })
	reprise.Bind(r, kioskUndo, func(ctx context.Context, in string) (string, error) { return w.act(reprise.Attempt(ctx).Key, "-"+in) })
	var receipts atomic.Int32
	reprise.Bind(r, kioskNumber, func(ctx context.Context, _ string) (string, error) {
		_ = reprise.Attempt(ctx).Key // so a redo needs no decision
		return fmt.Sprint("receipt-", receipts.Add(1)), nil
	})
	reprise.Bind(r, kioskChild, func(o *reprise.Orchestration, in string) (string, error) { return kioskDo.Call(o, in) })
	reprise.Bind(r, kioskBack, func(o *reprise.Orchestration, in string) (string, error) { return kioskUndo.Call(o, in) })
	reprise.Bind(r, kioskAdd, func(_ *reprise.EntityContext, n *int, in string) (string, error) {
		if strings.HasPrefix(in, "slow") {
			time.Sleep(time.Second)
		}
		*n++
		return w.act(fmt.Sprint(*n), in)
	})
	reprise.Bind(r, kioskTake, func(_ *reprise.EntityContext, n *int, in string) (string, error) {
		*n++
		return w.act(fmt.Sprint(*n), "-"+in)
	})
	reprise.Bind(r, kioskOrder, func(o *reprise.Orchestration, in reprise.None) (_ reprise.None, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return in, code(o, &saga)
	})
	reprise.Bind(r, kioskOuter, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) { return kioskOrder.Call(o, in) })
	w.site = start(t, r)
	return w
}

func (w *kiosk) act(key, what string) (string, error) {
	what = strings.TrimSpace(what)
	w.mu.Lock()
	defer w.mu.Unlock()
	if other := w.calls[key]; other != "" && other != what {
		w.t.Errorf("%s has the key of %s", what, other)
	}
	if w.calls[key] = what; w.broken[what] == nil && !w.done[key] {
		w.done[key], w.effects = true, append(w.effects, what)
	}
	return what, w.broken[what]
}

// breaks lets only these calls fail. With a question mark, the outcome is unknown.
func (w *kiosk) breaks(calls ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken = map[string]error{}
	for _, call := range calls {
		name, unclear := strings.CutSuffix(call, "?")
		if w.broken[name] = reprise.NewError("refused", "no "+name); unclear {
			w.broken[name] = reprise.NonRetryable(fmt.Errorf("%s: %w", name, reprise.ErrOutcomeUnknown))
		}
	}
}

func (w *kiosk) fails(root reprise.Orchestrator[reprise.None, reprise.None], effects string) {
	w.t.Helper()
	_, err := client.Run(w.t.Context(), w.Client(), root, reprise.None{}, client.WithID("order"))
	w.ends("order", err, history.Failed, effects)
}

func (w *kiosk) rewind(choice history.Undone) error {
	opts := client.RewindOptions{Undone: choice}
	err := w.Client().RewindWith(w.t.Context(), "order", opts)
	// The step of a child reads its key, and a child has no messages.
	for _, c := range []history.Decision{{Choice: history.Deliver, Step: kioskChild.Name()}, {Choice: history.Redo, Step: kioskChild.Name()}, {Choice: history.Deliver, Step: kioskChild.Name()}} {
		if err != nil && strings.Contains(err.Error(), "add --"+string(c.Choice)+" "+c.Step) {
			opts.Guard = opts.Guard.With(c)
			err = w.Client().RewindWith(w.t.Context(), "order", opts)
		}
	}
	return err
}

func (w *kiosk) decide(choice history.Choice, steps ...string) error {
	return w.Client().RewindWith(w.t.Context(), "order", decide(choice, steps...))
}

// ends checks how an instance ends after a request, and the effects since the last check.
func (w *kiosk) ends(id history.InstanceID, request error, status history.Status, effects string) {
	w.t.Helper()
	if request != nil {
		w.t.Fatal(request)
	}
	in, err := w.Client().Wait(w.t.Context(), id)
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := strings.Join(w.effects, " "); in.Status != status || got != effects {
		w.t.Fatalf("%v (%v, %v) with the effects %q, want %v with %q", in.Status, in.Failure, err, got, status, effects)
	}
	w.effects = nil
}

// mayPark lets the runs of a starter park.
func mayPark(start starter) starter {
	return func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
		return start(t, r, append(opts, reprisetest.MayPark())...)
	}
}

// settles waits until "order" has ended, and returns its status. It returns "parked" as soon as any run is parked.
func settles(t *testing.T, c *client.Client) string {
	t.Helper()
	for pause := time.Second; pause < 24*time.Hour; pause += pause / 2 {
		time.Sleep(pause) // simulated
		for listed, err := range c.List(t.Context(), client.Filter{}) {
			succeeds(t, err)
			in, err := c.Status(t.Context(), listed.ID)
			if succeeds(t, err); in.Parked != "" {
				return "parked"
			} else if in.ID == "order" && in.Status.Ended() {
				return in.Status.String()
			}
		}
	}
	t.Fatal("the order has neither ended nor parked")
	return ""
}

// parks is like ends for an order that needs a decision. The kiosk needs [mayPark].
func (w *kiosk) parks(request error, effects string) {
	w.t.Helper()
	succeeds(w.t, request)
	state := settles(w.t, w.Client())
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := strings.Join(w.effects, " "); state != "parked" || got != effects {
		w.t.Fatalf("%s with the effects %q, want it parked with %q", state, got, effects)
	}
	w.effects = nil
}

// forkAs gives a fork its ID, and the consent to repeats that every fork needs.
func forkAs(id history.InstanceID) client.ForkOptions {
	return client.ForkOptions{ID: id, Undone: history.Undone("").AllowRepeats()}
}

func (w *kiosk) refused(err error, text string) {
	w.t.Helper()
	if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), text) {
		w.t.Fatalf("got %v, want a refusal with %q", err, text)
	}
}

func payAndShip(do reprise.Doer[string, string], undo reprise.Undoer[string], ship ...reprise.ActivityOption) kioskCode {
	return func(o *reprise.Orchestration, s *reprise.Saga) error {
		if _, err := kioskDo.Call(o, "check"); err != nil {
			return err
		}
		if _, err := reprise.Step(o, s, do, undo, "pay").Await(o); err != nil {
			return err
		}
		if _, err := kioskDo.Call(o, "mail", ship...); err != nil {
			return err
		}
		_, err := kioskDo.Call(o, "ship", ship...)
		return err
	}
}

var kioskSteps = map[string]kioskCode{
	"activity":    payAndShip(kioskDo, kioskUndo),
	"local":       payAndShip(kioskDo.With(reprise.Local()), kioskUndo.With(reprise.Local()), reprise.Local()),
	"child":       payAndShip(kioskChild, kioskBack),
	"named child": payAndShip(kioskChild.With(reprise.ChildID("pay")), kioskBack.With(reprise.ChildID("back"))),
	"entity":      payAndShip(kioskAdd.On(kioskBook.Key("a")), kioskTake.On(kioskBook.Key("a"))),
	"own error": func(o *reprise.Orchestration, s *reprise.Saga) error {
		if payAndShip(kioskDo, kioskUndo)(o, s) != nil {
			return errors.New("sorry")
		}
		return nil
	},
}

func TestRewindOfUndoneSteps(t *testing.T) {
	story := func(w *kiosk, root reprise.Orchestrator[reprise.None, reprise.None]) {
		w.fails(root, "check pay mail -pay")
		w.refused(w.rewind(""), "a saga has undone")
		w.ends("order", w.rewind(history.RedoUndone), history.Failed, "pay -pay")
		w.ends("order", w.rewind(history.KeepUndone), history.Failed, "-pay")
		w.refused(w.rewind(""), "--undone redo")
		w.breaks()
		w.ends("order", w.rewind(history.RedoUndone), history.Completed, "pay ship")
	}
	for name, code := range kioskSteps {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) { story(newKiosk(t, start, code, "ship"), kioskOrder) })
		})
	}
	t.Run("in a child", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { story(newKiosk(t, startInNode, kioskSteps["activity"], "ship"), kioskOuter) })
	})
}

func TestForkOfUndoneSteps(t *testing.T) {
	for _, name := range []string{"activity", "local", "child", "entity"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKiosk(t, startInNode, kioskSteps[name], "ship")
				w.fails(kioskOrder, "check pay mail -pay")
				w.breaks()
				page, err := w.Client().HistoryLines(t.Context(), "order", timeline.LineQuery{Failures: true})
				if err != nil {
					t.Fatal(err)
				}
				fork := func(id history.InstanceID, event int, choice history.Undone) error {
					o := client.ForkOptions{ID: id, Undone: choice.AllowRepeats()}
					_, err := w.Client().ForkWith(t.Context(), "order", event, o)
					if name == "child" && choice == history.RedoUndone { // a child does not tell whether its steps read their keys
						w.refused(err, "add --redo "+kioskChild.Name())
						o.Guard = redoing(kioskChild.Name()).Guard
						_, err = w.Client().ForkWith(t.Context(), "order", event, o)
					}
					return err
				}
				shipping := page.Lines[0].Position - 1
				w.refused(fork("a", shipping, ""), "a saga has undone")
				w.ends("a", fork("a", shipping, history.KeepUndone), history.Completed, "ship")
				want := "pay mail ship"
				if name == "entity" { // the fork begins before the call
					want = "check " + want
				}
				w.ends("b", fork("b", shipping, history.RedoUndone), history.Completed, want)
				w.ends("c", fork("c", 4, ""), history.Completed, "check pay mail ship")
			})
		})
	}
}

func TestRewindOfDoubtfulUndos(t *testing.T) {
	added := func(o *reprise.Orchestration, s *reprise.Saga) error {
		s.OnFailure(o, "check", func(o *reprise.Orchestration) error { _, err := kioskUndo.Call(o, "check"); return err })
		return kioskSteps["activity"](o, s)
	}
	for name, c := range map[string]struct {
		code                    kioskCode
		broken, undone, refusal string
	}{
		"failed":  {kioskSteps["activity"], "-pay", "", ""},
		"unknown": {kioskSteps["activity"], "-pay?", "", "the outcome is unknown"},
		"added":   {added, "", " -pay -check", "with a function"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, choice := newKiosk(t, startInNode, c.code, "ship", c.broken), history.Undone("")
				w.fails(kioskOrder, "check pay mail"+c.undone)
				if w.breaks(); c.refusal != "" {
					w.refused(w.rewind(""), c.refusal)
					w.refused(w.rewind(history.RedoUndone), c.refusal)
					choice = history.KeepUndone
				}
				w.ends("order", w.rewind(choice), history.Completed, "ship")
			})
		})
	}
}

// The first card works again by the time of the rewind, but the second one has paid.
func TestRedoKeepsSettledFailures(t *testing.T) {
	thrice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Millisecond, c.Attempt < 3 })
	for name, card := range map[string]reprise.Doer[string, string]{
		"activity": kioskDo, "retried": kioskDo.With(thrice), "local": kioskDo.With(thrice, reprise.Local()), "child": kioskChild.With(thrice),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
					if _, err = reprise.Step(o, s, kioskDo, kioskUndo, "stock").Await(o); err != nil {
						return err
					}
					if _, err = reprise.Step(o, s, card, kioskUndo, "first").Await(o); err != nil {
						_, err = kioskDo.Call(o, "second")
					}
					if err == nil {
						_, err = kioskDo.Call(o, "ship")
					}
					return err
				}, "first", "ship")
				w.fails(kioskOrder, "stock second -stock")
				w.breaks("ship")
				w.ends("order", w.rewind(history.RedoUndone), history.Failed, "stock -stock")
				w.breaks()
				w.ends("order", w.rewind(history.RedoUndone), history.Completed, "stock ship")
			})
		})
	}
}

// The code hides its failure, so a redo takes it for settled, until the operator names it.
func TestRedoFromAHiddenFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			if kioskSteps["activity"](o, s) == nil {
				return nil
			}
			_, err := kioskDo.Call(o, "apology")
			return errors.Join(err, errors.New("sorry"))
		}, "ship")
		w.fails(kioskOrder, "check pay mail apology -pay")
		w.breaks()
		w.ends("order", w.rewind(history.RedoUndone), history.Failed, "pay -pay")
		named := decide(history.Ignore, kioskDo.Name()) // for the apology
		named.Undone, named.Guard.From = history.RedoUndone, kioskDo.Name()
		w.ends("order", w.Client().RewindWith(t.Context(), "order", named), history.Completed, "pay ship")
	})
}

// The payment may have acted under its key before the rewind, so a plain failure afterwards is undone.
func TestRewindRemembersUnknownOutcomes(t *testing.T) {
	for _, name := range []string{"activity", "local"} {
		synctest.Test(t, func(t *testing.T) {
			w := newKiosk(t, startInNode, kioskSteps[name], "pay?", "-pay")
			w.fails(kioskOrder, "check")
			w.breaks("pay")
			w.ends("order", w.rewind(""), history.Failed, "-pay")
		})
	}
}

func TestRewindKeepsLocalActivities(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := newKiosk(t, start, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			payees := []string{"ann", "bob" + strings.Repeat(" ", 4000), "ann", "eve"}
			_, err := kioskDo.Call(o, "check")
			if err == nil {
				slices.Reverse(payees)
			}
			for _, payee := range payees {
				paid, failed := kioskDo.Call(o, payee, reprise.Local(), reprise.Retry(2, time.Millisecond))
				if err = errors.Join(err, failed); failed == nil && paid != payee[:3] {
					return fmt.Errorf("%.3s got the result of %s", payee, paid)
				}
			}
			return err
		}, "check", "eve")
		w.fails(kioskOrder, "ann bob ann")
		w.breaks("eve")
		w.ends("order", w.decide(history.RunAgain, kioskDo.Name()), history.Failed, "check")
		w.breaks()
		w.killCode()
		w.ends("order", w.decide(history.RunAgain, kioskDo.Name()), history.Completed, "eve")
		if len(w.calls) != 5 {
			t.Errorf("five calls had the keys %v", w.calls)
		}
	})
}

func TestRemovedStepsStayVisible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, kioskSteps["activity"], "ship")
		c, ctx := w.Client(), t.Context()
		w.fails(kioskOrder, "check pay mail -pay")
		if answer, err := c.Why(ctx, "order"); err != nil || !strings.Contains(fmt.Sprint(answer.Advice), "--undone redo") {
			t.Errorf("why: %+v, %v", answer, err)
		}
		for choice, refused := range map[history.Undone]int64{"": 1, history.RedoUndone: 0} {
			if n, err := sumRewinds(ctx, c, client.Filter{}, client.Change{Action: history.Rewind, Undone: choice}); err != nil || n.Checked != 1 || n.Undone != 1 || n.Refused != refused || n.NeedRepeats != 0 {
				t.Errorf("dry run with %q: %+v, %v", choice, n, err)
			}
		}
		w.ends("order", w.rewind(history.KeepUndone), history.Failed, "-pay")
		w.breaks()
		w.ends("order", w.rewind(history.RedoUndone), history.Completed, "pay ship")

		page, err := c.HistoryLines(ctx, "order", timeline.LineQuery{Match: "kiosk.undo"})
		if err != nil || len(page.Lines) != 2 || page.Lines[0].Input != `"pay"` || !strings.Contains(page.Lines[0].Text, `completed, to undo activity "kiosk.do"`) {
			t.Errorf("lines: %+v, %v", page, err)
		}
		drawn, err := c.Timeline(ctx, "order", timeline.Query{})
		if err != nil || drawn.Failures != 2 || strings.Count(fmt.Sprint(drawn.Rows), "kiosk.undo (before the rewind)") != 2 {
			t.Errorf("timeline: %+v, %v", drawn, err)
		}
		shipments := 0
		for e, err := range c.History(ctx, "order", "") {
			note, unreadable := e.Note()
			if err != nil || unreadable != nil {
				t.Fatal(err, unreadable)
			}
			for _, s := range note.Removed {
				shipments += strings.Count(string(history.PayloadOf(s.Body)), "ship")
			}
		}
		if shipments != 2 {
			t.Errorf("the history has %d of 2 failed shipments", shipments)
		}
	})
}
