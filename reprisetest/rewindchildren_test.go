//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// buying has a parent that says in its error whether the outcome of its child was unknown. A parent that takes an
// unknown outcome for a clear failure pays in another way, and so pays twice.
type buying struct {
	pay     func(*reprise.Orchestration) error // the code of the child
	options []reprise.ChildOption
}

var (
	buyingParent = reprise.NewOrchestrator[reprise.None, reprise.None]("buying")
	buyingChild  = reprise.NewOrchestrator[reprise.None, reprise.None]("buying.pay")
	buyingPurse  = reprise.NewEntity[int]("buying.purse")
	buyingSpend  = reprise.NewOperation[reprise.None, reprise.None](buyingPurse, "spend")
)

func (c buying) bind(r *reprise.Registry) {
	reprise.Bind(r, buyingSpend, func(_ *reprise.EntityContext, _ *int, none reprise.None) (reprise.None, error) { return none, nil })
	reprise.Bind(r, buyingChild, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) { return none, c.pay(o) })
	reprise.Bind(r, buyingParent, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
		_, err := buyingChild.Call(o, none, append([]reprise.ChildOption{reprise.ChildID("child")}, c.options...)...)
		return none, fmt.Errorf("unknown=%v: %w", errors.Is(err, reprise.ErrOutcomeUnknown), err)
	})
}

func (q queueTest) startBuying() {
	q.Helper()
	_, err := client.Run(q.Context(), q.c, buyingParent, reprise.None{}, client.WithID("parent"))
	q.must(err)
}

func (q queueTest) wantBuying(unknown bool, cause string) {
	q.Helper()
	_, err := client.Attach(q.c, buyingParent, "parent").Result(q.Context())
	if text := fmt.Sprint(err); !strings.Contains(text, fmt.Sprint("unknown=", unknown)) || !strings.Contains(text, cause) {
		q.Fatalf("the parent ends with %v; want unknown=%v and %q", err, unknown, cause)
	}
}

func (q queueTest) purgeChild() {
	q.Helper()
	_, err := q.c.Purge(q.Context(), "child")
	q.must(err)
}

func TestChildThatDoesNotGoOnKeepsItsOutcome(t *testing.T) {
	for cause, prepare := range map[string]func(queueTest){
		"critical section": func(queueTest) {},
		"newer":            func(q queueTest) { q.start(newestOnly, "new") },
		"declined":         queueTest.purgeChild,
		"that ID exists": func(q queueTest) {
			q.purgeChild()
			q.start(onePerKey, "child")
		},
	} {
		for _, unknown := range []bool{false, true} {
			var rewound atomic.Bool
			pay := func(o *reprise.Orchestration) error {
				result := errors.New("declined")
				//reprisevet:ignore it stands for a release that is deployed before the rewind
				if unknown && !rewound.Load() {
					result = reprise.ErrOutcomeUnknown
				}
				if cause != "critical section" {
					return result
				}
				return reprise.Critical(o, reprise.Lock(buyingPurse.Key("x")), func(s *reprise.Section) error {
					_, err := reprise.Do(s, buyingPurse.Key("x"), buyingSpend, reprise.None{})
					return errors.Join(err, result)
				})
			}
			t.Run(fmt.Sprint(cause, ", unknown=", unknown), func(t *testing.T) {
				withQueues(t, func(q queueTest) {
					rewound.Store(false)
					q.startBuying()
					q.wantBuying(unknown, "")
					prepare(q)
					rewound.Store(true)
					var choices client.RewindOptions
					if cause == "declined" { // the purged child starts anew
						choices.Undone = choices.Undone.AllowRepeats()
					}
					for range 2 {
						q.must(q.c.RewindWith(q.Context(), "parent", choices))
						q.wantBuying(unknown, cause)
					}
				}, buying{pay, []reprise.ChildOption{reprise.InQueue(newestOnly, "acme")}}.bind)
			})
		}
	}
}

// An undo of this child would be a false refund. The refusal of its own child is not one of itself.
func TestRewoundChildClearsUpItsOutcome(t *testing.T) {
	var rewound atomic.Bool
	withQueues(t, func(q queueTest) {
		rewound.Store(false)
		q.start(onePerKey, "taken")
		q.startBuying()
		for range 2 {
			q.wantBuying(true, "")
			q.must(q.c.Rewind(q.Context(), "parent", ""))
		}
		q.wantBuying(true, "")
		rewound.Store(true)
		q.must(q.c.Rewind(q.Context(), "parent", ""))
		q.wantBuying(false, "that ID exists")
	}, buying{pay: func(o *reprise.Orchestration) error {
		//reprisevet:ignore it stands for a release that is deployed before the rewind
		if !rewound.Load() {
			return reprise.ErrOutcomeUnknown
		}
		_, err := obedient.Call(o, reprise.None{}, reprise.ChildID("taken"))
		return err
	}}.bind)
}

// bindTwoTries binds a parent that tries its child twice under one ID. One charge has an unknown outcome; the others
// are declined.
func bindTwoTries(charges *atomic.Int32, unknown int32) func(*reprise.Registry) {
	charge := reprise.NewActivity[reprise.None, reprise.None]("buying.charge", reprise.Retry(1, 0))
	return func(r *reprise.Registry) {
		reprise.Bind(r, charge, func(_ context.Context, none reprise.None) (reprise.None, error) {
			if charges.Add(1) == unknown {
				return none, reprise.ErrOutcomeUnknown
			}
			return none, reprise.NewError("refused", "declined")
		})
		reprise.Bind(r, buyingChild, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) { return charge.Call(o, none) })
		reprise.Bind(r, buyingParent, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
			obedient.Start(o, none) // while it runs, no failure is settled
			again := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Second, c.Attempt < 2 })
			_, err := buyingChild.Call(o, none, reprise.ChildID("child"), reprise.InQueue(newestOnly, "acme"), again)
			return none, fmt.Errorf("unknown=%v: %w", errors.Is(err, reprise.ErrOutcomeUnknown), err)
		})
	}
}

// The second try has replaced the first one, and so is what the first gets back.
func TestRewoundRetryKeepsTheOutcomeOfAReplacedChild(t *testing.T) {
	var charges atomic.Int32
	withQueues(t, func(q queueTest) {
		charges.Store(0)
		q.startBuying()
		q.wantBuying(true, "declined")
		for range 2 {
			q.must(q.c.RewindWith(q.Context(), "parent", decide(history.RunAgain, buyingChild.Name(), obedient.Name())))
			q.wantBuying(true, "declined")
		}
	}, bindTwoTries(&charges, 1))
}

// The parent wants the child for its first try, which has failed clearly.
func TestDisplacedRetryKeepsTheOutcomeOfItsLastTry(t *testing.T) {
	var charges atomic.Int32
	withQueues(t, func(q queueTest) {
		charges.Store(0)
		q.startBuying()
		q.wantBuying(true, "")
		q.start(newestOnly, "new")
		opts := decide(history.Ignore, buyingChild.Name()) // it makes no second try
		opts.Guard = opts.Guard.With(history.Decision{Choice: history.RunAgain, Step: obedient.Name()})
		q.must(q.c.RewindWith(q.Context(), "parent", opts))
		q.wantBuying(true, "newer")
	}, bindTwoTries(&charges, 2))
}

// The termination drops a part of what the first rewind has prepared. Its event must stay: only that says which ID
// the receipt has had.
func TestRewindThatNeverRanKeepsItsChildren(t *testing.T) {
	var (
		charge   = reprise.NewActivity[reprise.None, reprise.None]("buying.charge", reprise.Retry(1, 0))
		receipt  = reprise.NewOrchestrator[reprise.None, reprise.None]("buying.receipt")
		mail     = reprise.NewActivity[reprise.None, reprise.None]("buying.mail")
		repaired atomic.Bool
		mails    atomic.Int32
	)
	pay := func(o *reprise.Orchestration) error {
		_, err := charge.Call(o, reprise.None{})
		if err != nil {
			err = errors.Join(err, o.Sleep(time.Second))
		}
		_, mailed := receipt.Call(o, reprise.None{})
		return errors.Join(err, mailed, errors.New("the end"))
	}
	withQueues(t, func(q queueTest) {
		repaired.Store(false)
		mails.Store(0)
		q.startBuying()
		q.wantBuying(false, "declined")
		repaired.Store(true)
		q.start(onePerKey, "other")
		q.want("other=working")
		again := decide(history.RunAgain, charge.Name())
		q.must(q.c.RewindWith(q.Context(), "parent", again))
		q.want("child=queued")
		q.must(q.c.Terminate(q.Context(), "child", nil))
		q.wantBuying(true, "terminated")
		q.tell("other", "end")
		if err := q.c.Rewind(q.Context(), "parent", ""); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "before its code went on") {
			q.Fatalf("the second rewind: %v", err)
		}
		again.Undone = again.Undone.AllowRepeats()
		q.must(q.c.RewindWith(q.Context(), "parent", again))
		q.wantBuying(false, "unknown=false: the end")
		if n := mails.Load(); n != 1 {
			q.Errorf("%d mails were sent", n)
		}
	}, func(r *reprise.Registry) {
		buying{pay, []reprise.ChildOption{reprise.InQueue(onePerKey, "acme")}}.bind(r)
		reprise.Bind(r, charge, func(_ context.Context, none reprise.None) (reprise.None, error) {
			if !repaired.Load() {
				return none, reprise.NewError("refused", "declined")
			}
			return none, nil
		})
		reprise.Bind(r, receipt, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) { return mail.Call(o, none) })
		reprise.Bind(r, mail, func(_ context.Context, none reprise.None) (reprise.None, error) {
			mails.Add(1)
			return none, nil
		})
	})
}
