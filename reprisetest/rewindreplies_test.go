package reprisetest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	stayTrip    = reprise.NewOrchestrator[int, int]("stay.trip")
	stayBook    = reprise.NewActivity[int, int]("stay.book")
	stayUnbook  = reprise.NewActivity[int, int]("stay.unbook")
	stayCharge  = reprise.NewActivity[int, int]("stay.charge")
	stayChange  = reprise.NewUpdate[int, int]("stay.change")
	stayConfirm = reprise.NewEvent[bool]("stay.confirm")
)

// nonceCodec encodes no value twice in the same way.
type nonceCodec struct{}

func (nonceCodec) Encode(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	return append([]byte(rand.Text()[:8]), data...), err
}

func (nonceCodec) Decode(data []byte, v any) error {
	return json.Unmarshal(data[min(8, len(data)):], v)
}

// inn books days, and has a bank that is down until the first rewind.
type inn struct {
	t *testing.T
	c *client.Client
	// id is "stay" unless a test forks it.
	id history.InstanceID

	soldOut, bookings atomic.Int32
	down              atomic.Pointer[error]
	mu                sync.Mutex // guards charged
	charged           []int
}

// openInn starts a trip for day 1.
func openInn(t *testing.T, start starter, trip func(*reprise.Orchestration, int) (int, error)) *inn {
	w, r := &inn{t: t, id: "stay"}, reprise.NewRegistry(reprise.WithCodec(nonceCodec{}))
	w.down.Store(new(reprise.NonRetryable(errors.New("the bank is down"))))
	reprise.Bind(r, stayTrip, trip)
	reprise.Bind(r, stayBook, func(ctx context.Context, day int) (int, error) {
		_ = reprise.Attempt(ctx).Key // so a redo needs no decision
		if day == int(w.soldOut.Load()) {
			return 0, reprise.NonRetryable(errors.New("sold out"))
		}
		return int(w.bookings.Add(1)), nil
	})
	reprise.Bind(r, stayUnbook, func(context.Context, int) (int, error) { return 0, nil })
	reprise.Bind(r, stayCharge, func(_ context.Context, day int) (int, error) {
		if err := w.down.Load(); err != nil {
			return 0, *err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.charged = append(w.charged, day)
		return day, nil
	})
	w.c = start(t, r).Client()
	_, err := client.Run(t.Context(), w.c, stayTrip, 1, client.WithID(w.id))
	w.settle(err)
	return w
}

// settle lets the run get as far as it can, in simulated time.
func (w *inn) settle(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(5 * time.Minute) // simulated; longer than any step and its retries
}

// changeDay asks for day 7, and confirms whatever the reply is. The run then fails.
func (w *inn) changeDay() (told int, refusal error) {
	w.t.Helper()
	told, refusal = client.Update(w.t.Context(), w.c, w.id, stayChange, 7)
	if w.settle(nil); !w.status().Status.Ended() {
		w.settle(client.Raise(w.t.Context(), w.c, w.id, stayConfirm, true))
	}
	w.want(history.Failed)
	return told, refusal
}

func (w *inn) rewind(undone history.Undone, ignored ...string) {
	w.t.Helper()
	w.down.Store(nil)
	g := &history.Guard{}
	for _, name := range ignored {
		g = g.With(history.Decision{Choice: history.Ignore, Step: name})
	}
	if undone == history.RedoUndone {
		g = g.With(history.Decision{Choice: history.Deliver, Step: "stay.change"}, history.Decision{Choice: history.Deliver, Step: "stay.confirm"})
	}
	w.settle(w.c.RewindWith(w.t.Context(), w.id, client.RewindOptions{Undone: undone, Guard: g}))
}

func (w *inn) status() client.Instance {
	w.t.Helper()
	in, err := w.c.Status(w.t.Context(), w.id)
	if err != nil {
		w.t.Fatal(err)
	}
	return in
}

func (w *inn) want(status history.Status, charged ...int) {
	w.t.Helper()
	in := w.status()
	w.mu.Lock()
	defer w.mu.Unlock()
	if in.Status != status || !slices.Equal(w.charged, charged) {
		w.t.Fatalf("%v (%s) after the charges %v; want %v after %v", in.Status, in.Parked, w.charged, status, charged)
	}
}

// wantParked checks that the run waits for a decision on the reply, and has charged nothing.
func (w *inn) wantParked(reason history.StepReason) {
	w.t.Helper()
	w.want(history.Running)
	why, err := w.c.Why(w.t.Context(), w.id)
	if err != nil || why.Plan == nil || why.Plan.Stage != history.PlanParked || !strings.Contains(why.String(), `update "stay.change"`) ||
		!strings.Contains(fmt.Sprint(why.Advice), "--ignore stay.change") ||
		!slices.ContainsFunc(why.Plan.Steps, func(s history.PlannedStep) bool { return s.Kind == history.StepReply && s.Reason == reason }) {
		w.t.Fatalf("why says %+v with the plan %+v; %v", why, why.Plan, err)
	}
}

// rebooking moves the booking to the day of the update. It accepts the update only after its first step. It replies
// with the day, or with the number of the booking.
func rebooking(tellsNumber bool) func(*reprise.Orchestration, int) (int, error) {
	return func(o *reprise.Orchestration, day int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		old := reprise.Step(o, &saga, stayBook, stayUnbook, day)
		if _, err = old.Await(o); err != nil {
			return 0, err
		}
		ask, err := stayChange.Receive(o).Await(o)
		if err != nil {
			return 0, err
		}
		told, refusal := reprise.Step(o, &saga, stayBook, stayUnbook, ask.In).Await(o)
		if refusal == nil {
			if day, err = ask.In, saga.Undo(o, old); err != nil {
				return 0, err
			}
		}
		if !tellsNumber {
			told = day
		}
		ask.Reply(told, refusal)
		if _, err = stayConfirm.Await(o); err != nil {
			return 0, err
		}
		return stayCharge.Call(o, day)
	}
}

func TestRedoMustGiveTheSameReply(t *testing.T) {
	for name, c := range map[string]struct {
		before, after int32 // the day that is sold out
		tellsNumber   bool
		parks         bool
		day           int
	}{
		"same result":    {day: 7},
		"failure again":  {before: 7, after: 7, day: 1},
		"now a failure":  {after: 7, parks: true, day: 1},
		"another result": {tellsNumber: true, parks: true, day: 7},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				w := openInn(t, start, rebooking(c.tellsNumber))
				w.soldOut.Store(c.before)
				if _, err := w.changeDay(); (err != nil) != (c.before == 7) {
					t.Fatal(err)
				}
				w.soldOut.Store(c.after)
				if w.rewind(history.RedoUndone); c.parks {
					w.wantParked(history.ReasonOtherInput)
					w.rewind("")
					w.wantParked(history.ReasonOtherInput)
					w.rewind("", "stay.change")
				}
				if c.before != c.after { // the code now relies on the booking that it had released
					w.want(history.Running)
					w.rewind("", "stay.unbook")
				}
				w.want(history.Completed, c.day)
			})
		})
	}
}

// The caller has heard of the failure that the rewind repairs.
func TestRewindMustNotTurnAFailedUpdateIntoASuccess(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := openInn(t, start, func(o *reprise.Orchestration, _ int) (int, error) {
			ask, err := stayChange.Receive(o).Await(o)
			if err != nil {
				return 0, err
			}
			_, err = stayBook.Call(o, ask.In)
			if ask.Reply(ask.In, err); err != nil {
				return 0, err
			}
			return stayCharge.Call(o, ask.In)
		})
		w.soldOut.Store(7)
		if _, err := w.changeDay(); err == nil {
			t.Fatal("the update has succeeded")
		}
		w.soldOut.Store(0)
		w.rewind("")
		w.wantParked(history.ReasonOtherInput)
		w.rewind("", "stay.change")
		w.want(history.Completed, 7)
	})
}

// The code gets another number in a redo, and so takes another path. The charge is the same call as before.
func TestStepsBehindAReplyWaitForIt(t *testing.T) {
	type code = func(o *reprise.Orchestration, redone bool)
	handle := func(o *reprise.Orchestration) { stayChange.Handle(o, func(day int) (int, error) { return day, nil }) }
	for name, c := range map[string]struct {
		code   code
		reason history.StepReason
	}{
		"same": {func(o *reprise.Orchestration, _ bool) { handle(o) }, ""},
		"never taken": {func(o *reprise.Orchestration, redone bool) {
			if !redone {
				handle(o)
			}
		}, history.ReasonUnclaimed},
		"refused when taken": {func(o *reprise.Orchestration, redone bool) {
			stayChange.Check(o, func(int) error {
				if redone {
					return errors.New("too late")
				}
				return nil
			})
			handle(o)
		}, history.ReasonOtherInput},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				w := openInn(t, start, func(o *reprise.Orchestration, day int) (_ int, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					number, err := reprise.Step(o, &saga, stayBook, stayUnbook, day).Await(o)
					if err != nil {
						return 0, err
					}
					c.code(o, number > 1)
					if _, err = stayConfirm.Await(o); err != nil {
						return 0, err
					}
					return stayCharge.Call(o, day)
				})
				if _, err := w.changeDay(); err != nil {
					t.Fatal(err)
				}
				if w.rewind(history.RedoUndone); c.reason != "" {
					w.wantParked(c.reason)
					w.rewind("", "stay.change")
				}
				w.want(history.Completed, 1)
			})
		})
	}
}

// A rewind delivers the update before the redone step has ended, so the check refuses what it had accepted.
func TestRefusalAfterARewindIsAnotherReply(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := openInn(t, start, func(o *reprise.Orchestration, day int) (_ int, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			booked := false
			stayChange.Check(o, func(int) error {
				if !booked {
					return errors.New("not booked yet")
				}
				return nil
			})
			stayChange.Handle(o, func(to int) (int, error) { day = to; return to, nil })
			if _, err = reprise.Step(o, &saga, stayBook, stayUnbook, day).Await(o); err != nil {
				return 0, err
			}
			booked = true
			if _, err = stayConfirm.Await(o); err != nil {
				return 0, err
			}
			return stayCharge.Call(o, day)
		})
		if _, err := w.changeDay(); err != nil {
			t.Fatal(err)
		}
		w.rewind(history.RedoUndone)
		w.wantParked(history.ReasonOtherInput)
		w.rewind("", "stay.change")
		w.want(history.Completed, 1)
	})
}

// The caller of the original does not hear what the fork replies.
func TestForkOwesNoReplyOfItsOriginal(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := openInn(t, start, func(o *reprise.Orchestration, _ int) (int, error) {
			ask, err := stayChange.Receive(o).Await(o)
			if err != nil {
				return 0, err
			}
			day, err := stayCharge.Call(o, ask.In)
			ask.Reply(day, err)
			return day, err
		})
		if _, err := w.changeDay(); err == nil {
			t.Fatal("the update has succeeded")
		}
		charge := 0
		for e, err := range w.c.History(t.Context(), w.id, "") {
			if err != nil {
				t.Fatal(err)
			}
			if charge++; e.Body.Kind() == history.KindTaskScheduled {
				break
			}
		}
		_, err := w.c.ForkWith(t.Context(), w.id, charge, client.ForkOptions{ID: "fork", Undone: history.Undone("").AllowRepeats()})
		w.id = "fork"
		w.settle(err)
		w.want(history.Failed)
		w.rewind("")
		w.want(history.Completed, 7)
	})
}

func TestUnknownStepStaysListedThroughARewind(t *testing.T) {
	byNumber := func(o *reprise.Orchestration, day int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		number, err := reprise.Step(o, &saga, stayBook, stayUnbook, day).Await(o)
		if err != nil {
			return 0, err
		}
		return stayCharge.Call(o, number)
	}
	byDay := func(o *reprise.Orchestration, day int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err = reprise.Step(o, &saga, stayBook, stayUnbook, day).Await(o); err != nil {
			return 0, err
		}
		return stayCharge.Call(o, day)
	}
	// The redo gives the first step another number, so the code does not claim the second, and the charge is held.
	held := func(o *reprise.Orchestration, day int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		number, err := reprise.Step(o, &saga, stayBook, stayUnbook, day).Await(o)
		if err != nil {
			return 0, err
		}
		_, charged := reprise.All(o, stayBook.Start(o, 100+number), stayCharge.Start(o, day))
		return day, charged
	}
	terminate := func(w *inn) { w.settle(w.c.Terminate(w.t.Context(), w.id, nil)) }
	dismiss := func(w *inn) {
		w.settle(w.c.DismissChecks(w.t.Context(), w.id, history.LastListed(w.status().ToCheck)))
		terminate(w)
	}
	for name, c := range map[string]struct {
		trip   func(*reprise.Orchestration, int) (int, error)
		then   func(*inn) // nil: the run does not park
		listed int
	}{
		"claimed":               {byDay, nil, 0},
		"unclaimed, terminated": {byNumber, terminate, 1},
		"unclaimed, ignored":    {byNumber, func(w *inn) { w.rewind("", "stay.charge") }, 1},
		"unclaimed, dismissed":  {byNumber, dismiss, 0},
		"held, dismissed":       {held, dismiss, 0},
		"held, terminated":      {held, terminate, 1},
		"held, run again":       {held, func(w *inn) { w.rewind("", "stay.book") }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				w := openInn(t, start, func(o *reprise.Orchestration, day int) (int, error) {
					if _, err := stayConfirm.Await(o); err != nil {
						return 0, err
					}
					return c.trip(o, day)
				})
				want := func(ended bool, n int) {
					t.Helper()
					in := w.status()
					unknown := slices.DeleteFunc(slices.Clone(in.ToCheck), func(s history.StepToCheck) bool { return s.Cause != history.OutcomeUnknown })
					if in.Status.Ended() != ended || len(unknown) != n || n > 0 && unknown[0].Step != `activity "stay.charge"` {
						t.Fatalf("%v, and lists %v; want %d", in.Status, in.ToCheck, n)
					}
				}
				w.down.Store(new(reprise.NonRetryable(reprise.ErrOutcomeUnknown)))
				w.settle(client.Raise(t.Context(), w.c, w.id, stayConfirm, true))
				want(true, 1)
				if w.rewind(history.RedoUndone); c.then != nil {
					want(false, 1)
					c.then(w)
				}
				want(true, c.listed)
			})
		})
	}
}

// The error hides the undo that has failed. So the rewind takes the cancellation back, and that undo does not run.
func TestPlanOfACanceledRunWhoseUndoFailed(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := openInn(t, start, func(o *reprise.Orchestration, day int) (_ int, err error) {
			defer func() {
				if err != nil {
					err = reprise.NewError("refused", "no trip")
				}
			}()
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err = reprise.Step(o, &saga, stayBook, stayCharge, day).Await(o); err == nil {
				_, err = stayConfirm.Await(o)
			}
			return day, err
		})
		w.settle(client.Cancel(t.Context(), w.c, w.id))
		w.want(history.Failed)
		overruled := history.Undone("").AllowRepeats()
		p, err := w.c.Preview(t.Context(), w.id, client.Change{Action: history.Rewind, Undone: overruled})
		if err != nil || !strings.Contains(fmt.Sprint(p.Consequences), "takes the cancellation back") ||
			!slices.ContainsFunc(p.Plan.Steps, func(s history.PlannedStep) bool {
				return s.Name == "stay.charge" && s.Fate == history.FateKeep && s.Reason == history.ReasonUndoForgotten
			}) {
			t.Fatalf("got %+v with the plan %+v; %v", p, p.Plan, err)
		}
		w.rewind(overruled)
		w.settle(client.Raise(t.Context(), w.c, w.id, stayConfirm, true))
		w.want(history.Completed)
	})
}

func TestEndBeforeTheUpdateIsAMissingReply(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := openInn(t, start, func(o *reprise.Orchestration, day int) (int, error) {
			stayChange.Check(o, func(int) error { return nil })
			_, failed := stayCharge.Call(o, day)
			if failed == nil {
				return 0, errors.New("bug")
			}
			ask, err := stayChange.Receive(o).Await(o)
			if err != nil {
				return 0, err
			}
			ask.Reply(ask.In, nil)
			return 0, failed
		})
		_, err := w.changeDay()
		w.settle(err)
		w.rewind("")
		if parked := w.status().Parked; !strings.Contains(parked, `goes on without the reply to update "stay.change"`) {
			t.Errorf("it is parked for %q", parked)
		}
	})
}
