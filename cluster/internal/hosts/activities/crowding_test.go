package activities

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/partition/leader"
)

// hangingCode binds all activities, and ends none.
type hangingCode struct{ Code }

func (hangingCode) Binds(string) bool                    { return true }
func (hangingCode) Limits(string) reprise.ActivityLimits { return reprise.ActivityLimits{} }
func (hangingCode) Start(context.Context, contract.ActivityTask, func(history.Payload), func(contract.ActivityResult, <-chan struct{})) {
}

// noLeaders is a node that leads nothing.
type noLeaders struct{ Leaders }

func (noLeaders) AllHere() []*leader.Leader { return nil }

// crowdedNode is a node whose results stay until the test records them.
type crowdedNode struct {
	*Runner
	pool  *memory.Pool
	tasks int32
}

func newCrowdedNode(t *testing.T, capacity int, poolBytes int64) *crowdedNode {
	pool := memory.NewPool(poolBytes)
	_, w := New(Config{
		Self: "a", Capacity: capacity, Code: hangingCode{}, Leaders: noLeaders{}, Own: []string{"job"}, Memory: memory.Budget{Attempts: pool},
		Ctx: t.Context(), Tasks: new(sync.WaitGroup), Log: slog.New(slog.DiscardHandler),
	})
	w.see(1, 4, "a").resend = true
	return &crowdedNode{Runner: w, pool: pool}
}

func (n *crowdedNode) task(name string, inputBytes int) contract.ActivityTask {
	n.tasks++
	return contract.ActivityTask{Attempt: attemptOf(n.tasks, 4), Name: name, Input: make(history.Payload, inputBytes)}
}

// fill starts attempts until one is refused, and returns how many were taken.
func (n *crowdedNode) fill(name string, inputBytes int) (taken int) {
	for n.take("a", []contract.ActivityTask{n.task(name, inputBytes)})[0] == verdictTaken {
		taken++
	}
	return taken
}

func (n *crowdedNode) endAll(resultBytes int) {
	for _, a := range n.attempts {
		n.ended(a, contract.ActivityResult{Result: make(history.Payload, resultBytes)}, nil)
	}
}

func (n *crowdedNode) recordAll() {
	for _, a := range n.attempts {
		n.delivered(1, []*attempt{a}, 4, []rpc.Code{rpc.CodeOK})
	}
}

func TestSharesOfTheReserve(t *testing.T) {
	n := newCrowdedNode(t, 128, 1<<20)
	var got []int
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "job"} {
		got = append(got, n.fill(name, 0))
	}
	if want := []int{112, 3, 2, 2, 2, 1, 1, 0, 5 + ownRoom}; !slices.Equal(got, want) {
		t.Errorf("the activities got %v slots, want %v", got, want)
	}
}

func TestSharesOfTheMemory(t *testing.T) {
	const kib = 1 << 10
	n := newCrowdedNode(t, 128, 1000*kib)
	got := []int{n.fill("large", 100*kib), n.fill("huge", 2000*kib), n.fill("also huge", 2000*kib), n.fill("medium", 20*kib), n.fill("small", kib)}
	if want := []int{7, 1, 0, 5, 99}; !slices.Equal(got, want) {
		t.Errorf("the activities got %v attempts, want %v", got, want)
	}
	n.endAll(2 * kib)
	if used := n.pool.Used(); used != 112*2*kib {
		t.Errorf("the results count as %d bytes", used)
	}
	if n.recordAll(); n.pool.Used() != 0 || len(n.memory.large) > 0 || n.memory.beyond != nil {
		t.Errorf("%d bytes are left: %+v", n.pool.Used(), n.memory)
	}
}

func TestRoomIsReservedForLargeResults(t *testing.T) {
	n := newCrowdedNode(t, 128, 1000<<10)
	n.take("a", []contract.ActivityTask{n.task("download", 1)})
	n.endAll(100 << 10)
	n.recordAll()
	if taken := n.fill("download", 1); taken != 7 {
		t.Errorf("%d attempts run", taken)
	}
}

func TestAnswerHasTheExactVerdictsApart(t *testing.T) {
	n := newCrowdedNode(t, 16, 1<<20)
	n.fill("hang", 0)
	n.fill("large", 2<<20)
	tasks := []contract.ActivityTask{n.task("hang", 0), n.task("other", 2<<20), n.task("hang", 0)}
	body, err := encodeRun(tasks, runStamp{From: 1, Number: 1})
	if err == nil {
		body, err = n.handleRun(t.Context(), "b", body)
	}
	var answer runAnswer
	if err := errors.Join(err, msgpack.Unmarshal(body, &answer)); err != nil {
		t.Fatal(err)
	}
	for i, want := range []verdict{verdictNoSlot, verdictNoMemory, verdictNoSlot} {
		if c := answer.crowding(&tasks[i], answer.Verdicts[i]); answer.Verdicts[i] != verdictLimited || c.Verdict != want || c.Reason == "" {
			t.Errorf("attempt %d: the verdict is %d, and the exact one %+v", i, answer.Verdicts[i], c)
		}
	}
}

func TestDispatcherKeepsTheReserveBeforeTheNodeAnswers(t *testing.T) {
	d, _ := New(Config{Self: "a", Ctx: t.Context(), Leaders: noLeaders{}})
	d.SetTarget("b", Offer{Activities: []string{"hang", "quick"}, Capacity: 64})
	d.targets["b"].sending = true // the attempts stay in the queue
	taken := int32(0)
	for d.Dispatch(contract.ActivityTask{Attempt: attemptOf(taken, 4), Name: "hang"}) {
		taken++
		d.Nudge()
	}
	if taken != 56 || !d.Dispatch(contract.ActivityTask{Attempt: attemptOf(taken, 4), Name: "quick"}) {
		t.Errorf("after %d attempts that hang, there is no room for another activity", taken)
	}
}
