//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// floodedSaga binds the orchestrator "swamped". After one step, it gets a flood of events, or floods an entity that it
// cannot wait for. Its undo needs an event, too.
func floodedSaga(r *reprise.Registry, held *atomic.Int32, events int) {
	hold, free := reprise.NewActivity[int32, int32]("swamp.hold"), reprise.NewActivity[int32, int32]("swamp.free")
	sender := reprise.NewOrchestrator[string, reprise.None]("swamp.sender")
	reprise.Bind(r, hold, func(_ context.Context, n int32) (int32, error) { return held.Add(n), nil })
	reprise.Bind(r, free, func(_ context.Context, n int32) (int32, error) { return held.Add(-n), nil })
	reprise.Bind(r, sender, reprise.NoOutput(func(o *reprise.Orchestration, name string) (err error) {
		for i := 0; i == 0 || name == "rain" && i < events; i++ {
			err = errors.Join(err, reprise.NewEvent[int](name).Send(o, "swamped", i))
		}
		return err
	}))
	reprise.Bind(r, reprise.NewOrchestrator[bool, reprise.None]("swamped"), reprise.NoOutput(func(o *reprise.Orchestration, signals bool) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, hold, free, 1).Await(o); err != nil {
			return err
		}
		saga.OnFailure(o, "the notice", func(o *reprise.Orchestration) error {
			_, err := reprise.NewEvent[int]("dry").Await(o)
			return err
		})
		if !signals {
			return o.WaitUntilCanceled()
		}
		pour := reprise.NewOperation[int, int](reprise.NewEntity[int]("unbound"), "pour")
		return reprise.Critical(o, reprise.Lock(tally.Key("swamp")), func(*reprise.Section) (err error) {
			for err == nil {
				err = errors.Join(pour.Signal(o, reprise.NewEntity[int]("unbound").Key("k"), 1), o.Sleep(time.Second))
			}
			return err
		})
	}))
}

func TestFloodedSaga(t *testing.T) {
	const events = 50
	underEachRules(t, func(t *testing.T, rules rules) {
		for _, signals := range []bool{false, true} {
			t.Run(fmt.Sprint("signals=", signals), func(t *testing.T) {
				bubble(t, func(t *testing.T, w *testCluster) {
					var held atomic.Int32
					w.options = rules.options()
					w.configure = func(c *cluster.Config) { c.Limits.Events, c.Limits.FullEvents = 5, 10 }
					w.bind = func(r *reprise.Registry, _ string) { floodedSaga(r, &held, events) }
					n := w.start("a", 1)
					w.ready()
					ref := w.launch(n, startOf("swamped", "swamped", signals))
					if pass(time.Second); !signals {
						w.run(n, n, startOf("swamp.sender", "rain", "rain"))
					}
					pass(time.Minute)

					backup, _, _ := w.backUp(n) // under new rules, it is in the middle of its undo
					n = w.redeal(backup, cluster.RestoreConfig{Partitions: 3, Resume: true})
					w.run(n, n, startOf("swamp.sender", "dry", "dry"))
					w.end("a", ref)
					in := w.status(n, ref)
					if in.Status != history.Failed || in.Failure.Type != history.FailureFlooded {
						t.Fatalf("it is %v: %+v", in.Status, in.Failure)
					}
					stays := rules == oldRules
					shown := slices.ContainsFunc(w.troublesAt("a"), func(t history.Trouble) bool { return t.Kind == history.TroubleToCheck })
					if stays != (held.Load() != 0) || stays != (len(in.ToCheck) == 2) || stays != shown {
						t.Errorf("%d are held, and %v named; in the overview: %t", held.Load(), in.ToCheck, shown)
					}
					if !stays && !signals && (len(in.Untaken) != 11 || in.Untaken[10].More != events-10) {
						t.Errorf("of %d events, these are shown: %v", events, in.Untaken)
					}
				})
			})
		}
	})
}
