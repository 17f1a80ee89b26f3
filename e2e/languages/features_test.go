//go:build long

package languages

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
)

var (
	getTotal = reprise.NewQuery[reprise.None, int]("total")
	raiseBy  = reprise.NewUpdate[int, int]("raise")
	order    = reprise.NewUpdate[string, string]("order")
)

// bindFeatures binds the scenarios of all other features.
func bindFeatures(r *reprise.Registry, release int) {
	bindRuns(r)
	bindWaits(r)
	bindSagas(r)
	bindEntities(r)
	bindCalls(r)
	bindReplay(r, release)
}

func bindRuns(r *reprise.Registry) {
	callWork := func(o orchestration, step string) (string, error) { return work.Call(o, step) }
	reprise.Bind(r, child, callWork)
	bindScenario(r, "parent", func(o orchestration) (string, error) {
		return child.Call(o, "a", reprise.ChildID(o.InstanceID()+"child"), reprise.ChildTags(map[string]string{"team": "red"}))
	})
	listener := bindScenario(r, "listener", yes.Await)
	bindScenario(r, "detach", func(o orchestration) (string, error) {
		id, err := listener.StartDetached(o, reprise.None{}, reprise.ChildID(o.InstanceID()+"child"))
		if err != nil {
			return "", err
		}
		return string(id), yes.Send(o, id, "hello")
	})

	versioned := reprise.NewOrchestrator[reprise.None, string]("versioned")
	for _, version := range []string{"1", "2"} {
		reprise.Bind(r, versioned.Version(version), func(o orchestration, _ reprise.None) (string, error) {
			return work.Call(o, "v"+version+"-as-"+o.Version())
		})
	}
	reprise.DefaultVersion(r, versioned.Version("1"))

	rounds := reprise.NewOrchestrator[int, string]("rounds")
	reprise.Bind(r, rounds, func(o orchestration, left int) (string, error) {
		if left == 0 {
			return yes.Await(o)
		}
		work.Start(o, fmt.Sprint("round", left))
		return "", rounds.ContinueAsNew(o, left-1)
	})

	place := func(step string) reprise.Place { return reprise.Place{Key: step[:1]} }
	reprise.Bind(r, reprise.NewOrchestrator[string, string]("queued").InQueue(reprise.NewQueue("line", reprise.PerKey(1)), place), callWork)

	doubling := reprise.NewOrchestrator[string, string]("double")
	reprise.Bind(r, doubling, func(o orchestration, text string) (string, error) { return double.Call(o, text) })
	reprise.Schedule(r, "yearly", doubling, "tick", reprise.Cron("0 0 1 1 *"))
}

func joined(results []string, err error) (string, error) { return strings.Join(results, " "), err }

func bindWaits(r *reprise.Registry) {
	bindScenario(r, "timers", func(o orchestration) (string, error) {
		began := o.Now()
		if err := o.Sleep(20 * time.Millisecond); err != nil {
			return "", err
		}
		vote, err := reprise.WithTimeout(o, 10*time.Millisecond, yes.Receive(o))
		if errors.Is(err, reprise.ErrTimeout) {
			vote, err = "no vote", nil
		}
		return fmt.Sprintf("%s, slept: %t", vote, o.Now().Sub(began) >= 30*time.Millisecond), err
	})
	bindScenario(r, "handlers", func(o orchestration) (string, error) {
		total := 0
		getTotal.Handle(o, func(reprise.None) (int, error) { return total, nil })
		raiseBy.Check(o, func(amount int) error {
			if amount < 0 {
				return errDeclined
			}
			return nil
		})
		raiseBy.Handle(o, func(amount int) (int, error) {
			total += amount
			return total, nil
		})
		if err := o.WaitUntil(func() bool { return total >= 10 }); err != nil {
			return "", err
		}
		return "enough", errors.Join(o.SetCustomStatus(total), o.SetTag("total", fmt.Sprint(total)))
	})
	bindScenario(r, "received-update", func(o orchestration) (string, error) {
		asked, err := order.Receive(o).Await(o)
		if err != nil {
			return "", err
		}
		asked.Reply(work.Call(o, asked.In))
		return yes.Await(o)
	})
	bindScenario(r, "race", func(o orchestration) (string, error) { return winnerOf(o, work.Start(o, "a"), work.Start(o, "b")) })
	bindScenario(r, "all", func(o orchestration) (string, error) {
		return joined(reprise.All(o, work.Start(o, "a"), work.Start(o, "b")))
	})
	bindScenario(r, "map", func(o orchestration) (string, error) {
		return joined(reprise.Map(o, []string{"a", "b", "c"}, 2, func(o orchestration, step string) reprise.Future[string] { return work.Start(o, step) }))
	})
	bindScenario(r, "batch", func(o orchestration) (string, error) {
		report, err := reprise.Batch(o, pages, work, 1, reprise.From(0), reprise.Tolerate(1))
		return fmt.Sprintf("%d done, %d failed", report.Done, report.Failed), err
	})
}

func bindSagas(r *reprise.Registry) {
	bindScenario(r, "saga", func(o orchestration) (last string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		for _, step := range []string{"a", "b", "c"} {
			if last, err = reprise.Step(o, &saga, work, undo, step).Await(o); err != nil {
				return "", err
			}
		}
		return last, nil
	})
	bindScenario(r, "parallel-saga", func(o orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.StepWithOutput(o, &saga, work, refund, "a").Await(o); err != nil {
			return "", err
		}
		saga.OnFailure(o, "the gift", func(o orchestration) error {
			_, err := undo.Call(o, "gift")
			return err
		})
		for _, result := range reprise.AsCompleted(o, reprise.Step(o, &saga, work, undo, "b"), reprise.Step(o, &saga, work, undo, "c")) {
			if result.Err != nil {
				return "", result.Err
			}
		}
		return "b c", nil
	})
	bindScenario(r, "saga-alternative", func(o orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		first := reprise.Step(o, &saga, work, undo, "a")
		if _, err := yes.Await(o); err != nil {
			return "", err
		}
		if err := saga.Undo(o, first); err != nil {
			return "", err
		}
		return reprise.Step(o, &saga, work, undo, "b").Await(o)
	})
	bindScenario(r, "bug", func(o orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, work, undo, "a").Await(o); err != nil {
			return "", err
		}
		panic("a bug")
	})
}

func bindEntities(r *reprise.Registry) {
	bindScenario(r, "transfer", func(o orchestration) (string, error) {
		from, to := account.Key(string(o.InstanceID())+"from"), account.Key(string(o.InstanceID())+"to")
		var balance int
		err := reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) (err error) {
			if _, err := reprise.Do(s, from, add, 5); err != nil {
				return err
			}
			if _, err := work.Call(o, "a"); err != nil {
				return err
			}
			balance, err = reprise.Do(s, to, add, 7)
			return err
		})
		return fmt.Sprint(balance), err
	})
	bindScenario(r, "entity", func(o orchestration) (string, error) {
		own := account.Key(string(o.InstanceID()))
		if err := add.Signal(o, own, 5); err != nil {
			return "", err
		}
		_, err := add.Call(o, own, -6)
		if errors.Is(err, errDeclined) {
			err = tell.Signal(o, own, string(o.InstanceID()))
		}
		if err != nil {
			return "", err
		}
		return yes.Await(o)
	})
}

func bindCalls(r *reprise.Registry) {
	bindScenario(r, "stream", func(o orchestration) (string, error) {
		if err := words.Publish(o, "first"); err != nil {
			return "", err
		}
		result, err := speak.Call(o, reprise.None{})
		if err != nil {
			return "", err
		}
		return result, words.Publish(o, "last")
	})
	bindScenario(r, "progress", func(o orchestration) (string, error) { return resume.Call(o, reprise.None{}) })
	bindScenario(r, "options", func(o orchestration) (last string, err error) {
		for i, options := range [][]reprise.ActivityOption{
			{reprise.Uses(reprise.NewLimiter("provider", reprise.AtMost(100, time.Second))), reprise.LimiterKey("tenant")},
			{reprise.Retry(3, 10*time.Millisecond, reprise.Backoff(3)), reprise.Timeout(time.Minute), reprise.Priority(2), reprise.FairnessKey("tenant")},
			{reprise.AtMostOnce(), reprise.ScheduleToClose(time.Hour)},
			{reprise.Local()},
		} {
			if last, err = work.Call(o, "abcd"[i:i+1], options...); err != nil {
				return "", err
			}
		}
		return last, nil
	})
	bindScenario(r, "large", func(o orchestration) (string, error) {
		text, err := double.Call(o, strings.Repeat("x", 2_500_000))
		return fmt.Sprint(len(text)), err
	})
	bindScenario(r, "unfit-result", func(o orchestration) (string, error) {
		if approved, err := reprise.NewActivity[string, bool]("work").Call(o, "false"); err != nil || !approved {
			return "refused", err
		}
		return work.Call(o, "ship")
	})
}

func errorOf[T any](_ T, err error) error { return err }

func bindReplay(r *reprise.Registry, release int) {
	// Only the second release has the patches.
	patch := func(o orchestration, name string) error {
		if release == 2 && o.Patched(name) {
			return errorOf(work.Call(o, name))
		}
		return nil
	}
	bindScenario(r, "replay", func(o orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		id := o.NewID()
		err = cmp.Or(
			patch(o, "early"),
			errorOf(reprise.Step(o, &saga, work, undo, "a").Await(o)),
			errorOf(double.Call(o, id)),
			errorOf(reprise.Race(o, yes.Receive(o), o.Timer(time.Millisecond))),
			errorOf(add.Call(o, account.Key(string(o.InstanceID())), 1)),
			errorOf(reprise.Step(o, &saga, work, undo, "b").Await(o)),
			errorOf(yes.Await(o)),
			patch(o, "late"),
		)
		if err != nil {
			return "", err
		}
		return reprise.Step(o, &saga, work, undo, "c").Await(o)
	})
}
