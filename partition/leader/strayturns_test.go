package leader

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// localTurns runs a local activity in each turn of the instance "old", until the channel that it sends to ends has a value.
type localTurns struct {
	instantExecutor
	ends      chan chan *history.ExecutionCompleted
	nextBegan atomic.Bool
}

func (x *localTurns) Episode(ctx context.Context, req contract.EpisodeRequest) (ep history.Episode, _ error) {
	if req.Key.Instance != "old" {
		x.nextBegan.Store(true)
		return ep, nil
	}
	end := make(chan *history.ExecutionCompleted, 1)
	x.ends <- end
	select {
	case <-ctx.Done():
		return ep, ctx.Err()
	case completed, open := <-end:
		if !open {
			return ep, hostLost{context.Canceled}
		}
		if ep.Decided = []history.Event{{Body: &history.LocalTaskRun{Name: "local"}}}; completed != nil {
			ep.Decided = append(ep.Decided, history.Event{ID: 1, Body: completed})
		}
		return ep, nil
	}
}

type hostLost struct{ error }

func (hostLost) HostLost()        {}
func (hostLost) MaxMessages() int { return 0 }

// Each step takes a second. "return", "fail" and "lose" end the newest turn that runs. "restart" makes the nodes forget.
func TestNextRunWaitsForStrayTurns(t *testing.T) {
	for _, story := range []string{
		"terminate waits return begins",
		"return elect terminate begins",
		"elect grace terminate return begins",
		"elect terminate return waits grace begins",
		"elect return terminate waits grace begins",
		"suspend elect terminate waits grace begins",
		"elect suspend return terminate waits grace begins",
		"terminate elect waits grace begins",
		"terminate restart waits grace begins",
		"terminate lose waits grace begins",
		"lose terminate return waits grace begins",
		"lose fail waits grace begins",
		"suspend lose terminate waits grace begins",
		"suspend lose grace terminate begins",
		"suspend return terminate begins",
		"suspend resume suspend return terminate waits return begins",
		"suspend resume fail waits return begins",
	} {
		t.Run(story, func(t *testing.T) {
			var turns atomic.Int32
			x := &localTurns{ends: make(chan chan *history.ExecutionCompleted, 1)}
			cfg := Config{
				Executor:   x,
				TurnRunsOn: func(api.InstanceRef) func() { turns.Add(1); return func() { turns.Add(-1) } },
				TraceFunctions: func(ids []contract.AttemptID, done func([]FunctionTrace)) {
					done(slices.Repeat([]FunctionTrace{{Runs: turns.Load() > 0}}, len(ids)))
				},
			}
			withQueueRig(t, cfg, func(b *queueRig) {
				ctx, old := b.t.Context(), ref("old")
				for _, in := range []api.InstanceRef{old, ref("next")} {
					_, err := b.leader.Start(ctx, api.StartRequest{Instance: in, Name: "o", Execution: "ff", Queue: &history.QueueEntry{Queue: "q", Limits: &history.QueueLimits{PerKey: 1}}})
					b.must(err)
				}
				var running []chan *history.ExecutionCompleted
				for step := range strings.FieldsSeq(story) {
					if b.pass(time.Second); len(x.ends) > 0 {
						running = append(running, <-x.ends)
					}
					switch step {
					case "elect":
						b.lead()
					case "restart":
						b.lead()
						turns.Store(0)
					case "lose":
						close(running[len(running)-1])
					case "grace":
						b.pass(history.QueueGrace)
					case "suspend":
						b.must(b.leader.Suspend(ctx, api.SuspendRequest{Instance: old}))
					case "resume":
						b.must(b.leader.Resume(ctx, api.ResumeRequest{Instance: old}))
					case "terminate":
						b.terminate(old)
					case "return", "fail":
						var end *history.ExecutionCompleted
						if step == "fail" {
							end = &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "no"}}
						}
						running[len(running)-1] <- end
						running = running[:len(running)-1]
					default:
						if began := x.nextBegan.Load(); began != (step == "begins") {
							b.t.Fatalf("at %q, the next run has begun: %v", step, began)
						}
					}
				}
			})
		})
	}
}

func TestChildOfAQueuedRunMayRunForAnEarlierLeader(t *testing.T) {
	s := newStepper(t)
	s.loop.clock = partition.NewClock(s.now)
	turn := partition.Turn{ByServer: true, Waiting: []*partition.InboxMessage{{Event: history.Event{Body: &history.ExecutionStarted{}}}}}
	for places, want := range map[string]int{"": 0, "q\x00": 1} {
		child := &loadedInstance{record: &partition.Record{Parent: &history.ParentInstance{Places: places}}}
		if got := s.loop.episodes.strayTurns(child, turn); len(got) != want {
			t.Errorf("below the queues %q, the strays are %v", places, got)
		}
	}
}

func TestReleaseFromBeforeTheLeadershipTakesTheFullGrace(t *testing.T) {
	for age, watched := range map[time.Duration]int{time.Second: 1, 3 * time.Second: 0} {
		ts := newStepper(t).loop.episodes.timers
		ts.uptime, ts.cfg.TraceFunctions = 2*time.Second, func([]contract.AttemptID, func([]FunctionTrace)) {}
		timer := partition.Timer{Due: ts.now.Add(history.QueueGrace), Kind: partition.QueueTimer, Step: &history.AwaitedStep{Child: "old"}}
		if ts.addQueueGraces([]partition.Timer{timer}, ts.now.Add(-age)); len(ts.graces.line) != watched {
			t.Errorf("%v after the end of the run, %d graces are watched, want %d", age, len(ts.graces.line), watched)
		}
	}
}
