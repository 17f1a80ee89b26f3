//go:build long

package languages

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
)

func twoSteps(o orchestration, name string) (string, error) {
	if _, err := work.Call(o, name+"1"); err != nil {
		return "", err
	}
	return work.Call(o, name+"2")
}

func twoBranches(o orchestration) error { return inBranches(o, twoSteps) }

// inBranches runs the branches a and b. It returns at the first error, as Promise.all and asyncio.gather do.
func inBranches(o orchestration, branch func(o orchestration, name string) (string, error)) (failure error) {
	open := 2
	for _, name := range []string{"a", "b"} {
		o.Go(func(o orchestration) {
			_, err := branch(o, name)
			failure, open = cmp.Or(failure, err), open-1
		})
	}
	// A cancellation comes as the error of a branch.
	err := o.Shielded(func(o orchestration) error { return o.WaitUntil(func() bool { return open == 0 || failure != nil }) })
	return cmp.Or(err, failure)
}

// bindRules binds the scenarios of the four rules.
func bindRules(r *reprise.Registry) {
	bindBlocks(r)
	bindBranches(r)
	bindCancellations(r)
	bindMessages(r)
}

func bindBlocks(r *reprise.Registry) {
	bindScenario(r, "early-return", func(o orchestration) (string, error) {
		work.Start(o, "a")
		return "early", nil
	})
	bindScenario(r, "one-of-two", func(o orchestration) (string, error) {
		work.Start(o, "a")
		return work.Call(o, "b")
	})
	bindScenario(r, "idle-branch", func(o orchestration) (string, error) {
		o.Go(func(o orchestration) {
			if _, err := yes.Await(o); err == nil {
				_, _ = work.Call(o, "b")
			}
		})
		return work.Call(o, "a")
	})
	bindScenario(r, "busy-branch", func(o orchestration) (string, error) {
		o.Go(func(o orchestration) { _, _ = twoSteps(o, "a") })
		return yes.Await(o)
	})
	bindScenario(r, "branches", func(o orchestration) (string, error) {
		if err := twoBranches(o); err != nil {
			return "", err
		}
		return work.Call(o, "c")
	})
	bindScenario(r, "caught-branches", func(o orchestration) (string, error) {
		if err := o.Scope(twoBranches); err != nil && !errors.Is(err, errDeclined) {
			return "", err
		}
		return work.Call(o, "c")
	})
	bindScenario(r, "scope", func(o orchestration) (string, error) {
		if err := o.Scope(func(o orchestration) error { work.Start(o, "a"); return nil }); err != nil {
			return "", err
		}
		return work.Call(o, "b")
	})
	bindScenario(r, "competing-branches", func(o orchestration) (winner string, _ error) {
		err := o.Scope(func(scope orchestration) error {
			var group reprise.WaitGroup
			for _, name := range []string{"a", "b"} {
				group.Go(scope, func(o orchestration) {
					if last, err := twoSteps(o, name); err == nil {
						winner = last
						scope.Cancel(nil)
					}
				})
			}
			_ = group.Wait(scope) // the winner cancels it
			return nil
		})
		return winner, err
	})
	bindScenario(r, "background", func(o orchestration) (string, error) {
		err := o.Scope(func(o orchestration) error {
			o.Background(func(o orchestration) {
				if _, err := twoSteps(o, "lease"); errors.Is(err, errDeclined) {
					o.Cancel(nil)
				}
			})
			_, err := work.Call(o, "a")
			return err
		})
		if err != nil {
			return "", err
		}
		return work.Call(o, "b")
	})
}

// bindBranches binds scenarios with two branches that have more than plain calls.
func bindBranches(r *reprise.Registry) {
	bind := func(name string, branch func(o orchestration, name string) (string, error)) {
		bindScenario(r, name, func(o orchestration) (string, error) { return "both", inBranches(o, branch) })
	}
	sagaSteps := func(o orchestration, saga *reprise.Saga, name string) (string, error) {
		if _, err := reprise.Step(o, saga, work, undo, name+"1").Await(o); err != nil {
			return "", err
		}
		return reprise.Step(o, saga, work, undo, name+"2").Await(o)
	}
	bind("sagas-in-branches", func(o orchestration, name string) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return sagaSteps(o, &saga, name)
	})
	bindScenario(r, "branches-in-saga", func(o orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return "both", inBranches(o, func(o orchestration, name string) (string, error) { return sagaSteps(o, &saga, name) })
	})
	bind("cleanups-in-branches", withCleanup)
	bind("shields-in-branches", withShieldedCleanup)
	bind("events-in-branches", func(o orchestration, name string) (string, error) {
		if _, err := yes.Await(o); err != nil {
			return "", err
		}
		return work.Call(o, name)
	})
	bind("section-in-branch", func(o orchestration, name string) (string, error) {
		if name == "a" {
			return twoSteps(o, name)
		}
		return "", reprise.Critical(o, reprise.Lock(account.Key(string(o.InstanceID()))), func(*reprise.Section) error {
			return errorOf(twoSteps(o, name))
		})
	})
	bind("children-in-branches", func(o orchestration, name string) (string, error) {
		return child.Call(o, name, reprise.ChildID(o.InstanceID()+reprise.InstanceID(name)))
	})
}

func withCleanup(o orchestration, step string) (string, error) {
	result, err := work.Call(o, step)
	_, _ = undo.Call(o, step)
	return result, err
}

func withShieldedCleanup(o orchestration, step string) (string, error) {
	result, err := work.Call(o, step)
	return result, cmp.Or(o.Shielded(func(o orchestration) error { return errorOf(undo.Call(o, step)) }), err)
}

func bindCancellations(r *reprise.Registry) {
	bindScenario(r, "two-steps", func(o orchestration) (string, error) { return twoSteps(o, "a") })
	bindScenario(r, "stubborn", func(o orchestration) (string, error) { return stubborn.Call(o, "a") })
	bindScenario(r, "cleanup", func(o orchestration) (string, error) { return withCleanup(o, "a") })
	bindScenario(r, "cleanup-after-wait", func(o orchestration) (string, error) { return "", waitWithCleanup(o) })
	bindScenario(r, "cleanup-in-catch", func(o orchestration) (string, error) {
		_, err := yes.Await(o)
		if err != nil {
			_, _ = undo.Call(o, "a")
		}
		return "", err
	})
	bindScenario(r, "cleanup-within", func(o orchestration) (string, error) {
		if err := o.Within(time.Second, waitWithCleanup); !errors.Is(err, reprise.ErrTimeout) {
			return "", err
		}
		return "late", nil
	})
	bindScenario(r, "shielded-cleanup", func(o orchestration) (string, error) { return withShieldedCleanup(o, "a") })
	bindScenario(r, "ignored-cancellation", func(o orchestration) (string, error) {
		if _, err := yes.Await(o); !errors.Is(err, reprise.ErrCanceled) {
			return "", err
		}
		return "ignored", nil
	})
	bindScenario(r, "own-error", func(o orchestration) (string, error) {
		work.Start(o, "a")
		if _, err := yes.Await(o); err != nil {
			return "", err
		}
		return "", errDeclined
	})
	bindScenario(r, "wrapped-error", func(o orchestration) (string, error) {
		result, err := work.Call(o, "a")
		if err != nil {
			return "", fmt.Errorf("charge the card: %w", err)
		}
		return result, nil
	})
	bindScenario(r, "within", func(o orchestration) (inside string, _ error) {
		err := o.Within(10*time.Millisecond, func(o orchestration) (err error) {
			switch inside, err = reprise.WithTimeout(o, 14*24*time.Hour, yes.Receive(o)); {
			case errors.Is(err, reprise.ErrTimeout):
				inside, err = "timeout", nil
			case errors.Is(err, reprise.ErrCanceled):
				inside = "canceled"
			}
			return err
		})
		if errors.Is(err, reprise.ErrTimeout) {
			return inside + " inside, timeout outside", nil
		}
		return inside, err
	})
	bindScenario(r, "long-limit", func(o orchestration) (vote string, _ error) {
		err := o.Within(time.Hour, func(o orchestration) (err error) {
			vote, err = yes.Await(o)
			return err
		})
		return vote, err
	})
}

// winnerOf returns the result of the future that wins a race.
func winnerOf(o orchestration, a, b reprise.Future[string]) (string, error) {
	winner, err := reprise.Race(o, a, b)
	if err != nil {
		return "", err
	}
	return []reprise.Future[string]{a, b}[winner].Await(o)
}

func bindMessages(r *reprise.Registry) {
	bindScenario(r, "first-message", func(o orchestration) (string, error) {
		if _, err := work.Call(o, "a"); err != nil {
			return "", err
		}
		return winnerOf(o, yes.Receive(o), no.Receive(o))
	})
	bindScenario(r, "deadline", func(o orchestration) (string, error) {
		deadline := o.Timer(10 * time.Millisecond)
		if _, err := work.Call(o, "a"); err != nil {
			return "", err
		}
		vote := yes.Receive(o)
		if winner, err := reprise.Race(o, vote, deadline); err != nil || winner == 1 {
			return "too late", err
		}
		return vote.Await(o)
	})
	bindScenario(r, "loser", func(o orchestration) (string, error) {
		no.Receive(o)
		if _, err := reprise.Race(o, yes.Receive(o), o.Timer(time.Millisecond)); err != nil {
			return "", err
		}
		if _, err := work.Call(o, "a"); err != nil {
			return "", err
		}
		first, err := yes.Await(o)
		if err != nil {
			return "", err
		}
		second, _, err := no.TryReceive(o)
		return first + " " + second, err
	})
}

func waitWithCleanup(o orchestration) error {
	defer func() { _, _ = undo.Call(o, "a") }()
	_, err := yes.Await(o)
	return err
}
