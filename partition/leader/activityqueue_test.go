package leader

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// naiveQueue is a second opinion on the order: a line of fairness keys, each with its attempts.
type naiveQueue struct {
	line    []rank
	waiting map[rank][]string
}

func (q *naiveQueue) push(r rank, attempt string) {
	if len(q.waiting[r]) == 0 {
		q.line = append(q.line, r)
	}
	q.waiting[r] = append(q.waiting[r], attempt)
}

func (q *naiveQueue) pop() string {
	next := 0
	for i, r := range q.line {
		if r.priority > q.line[next].priority {
			next = i
		}
	}
	r := q.line[next]
	attempt := q.waiting[r][0]
	q.line = slices.Delete(q.line, next, next+1)
	if q.waiting[r] = q.waiting[r][1:]; len(q.waiting[r]) > 0 {
		q.line = append(q.line, r)
	}
	return attempt
}

func TestOrderIsTheSameInMemoryAndOnDisk(t *testing.T) {
	for _, inMemory := range []int{1, 30, 4096} {
		for seed := range uint64(dose.Of(2, 10)) {
			withQueueRig(t, Config{Limits: Limits{Attempts: inMemory}}, func(b *queueRig) {
				random, naive := rand.New(rand.NewPCG(seed, 1)), naiveQueue{waiting: map[rank][]string{}}
				serve := func(n int) {
					var want []string
					for len(want) < n && len(naive.line) > 0 {
						want = append(want, naive.pop())
					}
					b.expect(strings.Join(want, " "))
				}
				for i := range 60 {
					var tasks []*history.TaskScheduled
					for task := range 1 + random.IntN(12) {
						r := rank{[]int32{0, 0, 0, 1, math.MaxInt32, math.MinInt32}[random.IntN(6)], strings.Repeat("k", random.IntN(1+i))}
						tasks = append(tasks, steps(1, r.priority, r.fairnessKey)...)
						naive.push(r, fmt.Sprintf("i%d#%d", i, task))
					}
					b.start(fmt.Sprint("i", i), tasks...)
					serve(random.IntN(1 + i%20))
				}
				serve(math.MaxInt)
				if n := b.scratchRows(); n > 0 {
					t.Errorf("an empty queue has %d rows", n)
				}
			})
		}
	}
}

// inOrder returns the activities from ≤ task < to of an instance.
func inOrder(instance string, from, to int) string {
	var all []string
	for task := from; task < to; task++ {
		all = append(all, fmt.Sprintf("%s#%d", instance, task))
	}
	return strings.Join(all, " ")
}

// A new leader finds the order in the rows of the activities, which every release writes.
func TestOrderOfALongQueue(t *testing.T) {
	instances, each := dose.Of(20, 60), dose.Of(50, 1000)
	for name, disturb := range map[string]func(*queueRig){
		"one leader": func(*queueRig) {},
		"new leader": (*queueRig).lead,
		"resumed": func(b *queueRig) {
			b.must(b.leader.Suspend(b.t.Context(), api.SuspendRequest{Instance: ref("big1")}))
			b.must(b.leader.Resume(b.t.Context(), api.ResumeRequest{Instance: ref("big1")}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withQueueRig(t, Config{Limits: Limits{Attempts: dose.Of(100, 0)}}, func(b *queueRig) {
				for i := range instances {
					b.start(fmt.Sprint("big", i), steps(each, 0, "big")...)
				}
				b.start("small", steps(3, 0, "small")...)
				b.start("urgent", steps(1, 1, "big")...)
				disturb(b)
				if s := b.leader.Stats(); s.QueuedAttempts != instances*each+4 {
					t.Errorf("%d attempts wait, want %d", s.QueuedAttempts, instances*each+4)
				}
				b.expect("urgent#0 big0#0 small#0 big0#1 small#1 big0#2 small#2")
				b.expect(inOrder("big0", 3, each))
				for i := 1; i < 4; i++ {
					b.expect(inOrder(fmt.Sprint("big", i), 0, each))
				}
			})
		})
	}
}

func TestNewLeaderWithRoomKeepsTheOrder(t *testing.T) {
	withQueueRig(t, Config{Limits: Limits{Attempts: 10}}, func(b *queueRig) {
		for i := range 30 {
			b.start(fmt.Sprint("i", i), steps(20, 0, "")...)
		}
		b.locked(func() { b.room["step"] = 25 })
		b.lead()
		if got, want := strings.Join(b.begun(), " "), inOrder("i0", 0, 20)+" "+inOrder("i1", 0, 5); got != want {
			t.Errorf("began %s, want %s", got, want)
		}
	})
}

func TestManyFairnessKeysTakeTurns(t *testing.T) {
	instances, each := dose.Of(10, 100), dose.Of(50, 1000)
	withQueueRig(t, Config{Limits: Limits{Attempts: dose.Of(100, 0)}}, func(b *queueRig) {
		for i := range instances {
			var tasks []*history.TaskScheduled
			for task := range each {
				tasks = append(tasks, steps(1, 0, fmt.Sprint(i, "-", task))...)
			}
			b.start(fmt.Sprint("i", i), append(tasks, tasks[0])...) // the first key has two
		}
		b.lead()
		for i := range instances {
			b.expect(inOrder(fmt.Sprint("i", i), 0, each))
		}
		b.expect(fmt.Sprintf("i0#%d i1#%[1]d", each))
	})
}

func TestPlacesInAQueueOnDisk(t *testing.T) {
	withQueueRig(t, Config{Limits: Limits{Attempts: 1}}, func(b *queueRig) {
		b.start("retried", &history.TaskScheduled{Name: "step", Retry: &history.RetryPolicy{MaxAttempts: 2, First: time.Second, Backoff: 1}})
		b.start("a", steps(4, 0, "")...)
		b.start("suspended", steps(2, 0, "")...)
		b.start("terminated", steps(2, 0, "")...)
		b.start("late", &history.TaskScheduled{Name: "step", Options: &history.TaskOptions{ScheduleToStart: time.Second}})
		b.start("once", &history.TaskScheduled{Name: "step", Options: &history.TaskOptions{AtMostOnce: true}})
		b.must(b.leader.Suspend(b.t.Context(), api.SuspendRequest{Instance: ref("suspended")}))
		b.terminate(ref("terminated"))

		b.expect("retried#0 a#0 a#1")
		b.leader.Complete(contract.ActivityResult{Attempt: b.given[0].Attempt, Failure: &history.Failure{Message: "no"}}, func(error) {})
		b.leader.AttemptsLost("n1", []contract.AttemptID{b.given[1].Attempt})
		b.leader.AttemptsRefused([]contract.AttemptID{b.given[2].Attempt})
		b.pass(2 * time.Second)
		b.start("new", steps(1, 0, "")...)
		b.expect("a#0 a#1 a#2 a#3")
		b.expect("once#0")
		b.must(b.leader.Resume(b.t.Context(), api.ResumeRequest{Instance: ref("suspended")}))
		b.expect("suspended#0 suspended#1")
		b.expect("retried#0")
		b.expect("new#0")
		if n := b.scratchRows(); n > 0 {
			t.Errorf("an empty queue has %d rows", n)
		}
	})
}

// A node with a limit takes the first attempt that it is offered, and refuses the others.
func TestRefusedAttemptsKeepTheirTurns(t *testing.T) {
	for _, inMemory := range []int{1, 100} {
		withQueueRig(t, Config{Limits: Limits{Attempts: inMemory}}, func(b *queueRig) {
			b.start("big", steps(10, 0, "big")...)
			b.start("small", steps(2, 0, "small")...)
			for _, want := range strings.Fields("big#0 small#0 big#1 small#1 big#2 big#3") {
				if got := b.free("step", 5)[0]; got != want {
					b.t.Fatalf("%s was offered first, want %s", got, want)
				}
				for _, task := range b.given[1:] {
					b.leader.AttemptsRefused([]contract.AttemptID{task.Attempt})
				}
				b.pass(time.Millisecond)
			}
		})
	}
}

// Purges and deletions of task hubs delete activities in the same way.
func TestDeletedActivitiesLeaveNoRows(t *testing.T) {
	withQueueRig(t, Config{Limits: Limits{Attempts: 1}}, func(b *queueRig) {
		b.start("a", slices.Concat(steps(5, 0, "x"), steps(5, 1, "y"))...)
		if b.scratchRows() == 0 {
			t.Fatal("the queue is not on the disk")
		}
		b.terminate(ref("a"))
		if n := b.scratchRows(); n > 0 {
			t.Errorf("%d rows are left", n)
		}
		b.start("b", steps(1, 0, "x")...)
		b.expect("b#0")
	})
}

// askedPerSlot frees slots of "step" one by one, and returns how often the dispatcher was asked for each.
func (b *queueRig) askedPerSlot() int {
	const slots = 50
	b.start("neighbour", steps(slots, 0, "")...)
	b.locked(func() { b.asked = 0 })
	for task := range slots {
		b.expect(inOrder("neighbour", task, task+1))
	}
	return b.asked / slots
}

func TestNamesThatNobodyRunsCostNothing(t *testing.T) {
	const names = 1500
	withQueueRig(t, Config{}, func(b *queueRig) {
		var tasks []*history.TaskScheduled
		for i := range names {
			tasks = append(tasks, &history.TaskScheduled{Name: fmt.Sprint("name", i)})
		}
		b.start("a", tasks...)
		b.lead()
		if n := b.askedPerSlot(); n > 2*alwaysAwake {
			t.Errorf("the dispatcher was asked %d times for each slot", n)
		}
		if n := len(b.leader.loop.activities.waiting.queues.byKey); n > names/3 {
			t.Errorf("%d queues are in memory", n)
		}
		b.locked(func() { b.given, b.room["name7"], b.room["name1400"] = nil, 1, 1 })
		b.leader.BindingsChanged()
		b.pass(time.Second)
		if got := slices.Sorted(slices.Values(b.begun())); !slices.Equal(got, []string{"a#1400", "a#7"}) {
			t.Errorf("began %v after two names were bound", got)
		}
	})
}

// All activities of a sleeping queue are deleted, so no sweep finds it when a node binds its name.
func TestEmptiedQueueWakesUp(t *testing.T) {
	withQueueRig(t, Config{}, func(b *queueRig) {
		var tasks []*history.TaskScheduled
		for i := range 2 * fewQueues {
			tasks = append(tasks, &history.TaskScheduled{Name: fmt.Sprint("name", i)})
		}
		last := tasks[len(tasks)-1]
		b.start("a", tasks...)
		b.terminate(ref("a"))
		b.locked(func() { b.room[last.Name] = 1 })
		b.leader.BindingsChanged()
		b.start("b", last)
		if got := b.begun(); !slices.Equal(got, []string{"b#0"}) {
			t.Errorf("began %v, want b#0", got)
		}
	})
}

func TestManyTaskHubsWaitForOneActivity(t *testing.T) {
	for _, hubs := range []int{300, maxAwakeQueues + 200} {
		withQueueRig(t, Config{}, func(b *queueRig) {
			b.locked(func() { b.room["busy"] = 0 })
			for i := range hubs {
				b.start(fmt.Sprintf("hub%d/i%[1]d", i), &history.TaskScheduled{Name: "busy"}, &history.TaskScheduled{Name: "busy"})
			}
			if n := len(b.leader.loop.activities.waiting.queues.awake); n > maxAwakeQueues {
				t.Errorf("%d queues are awake", n)
			}
			if hubs < maxAwakeQueues {
				if n := b.askedPerSlot(); n > 3*fewQueues {
					t.Errorf("the dispatcher was asked %d times for each slot", n)
				}
				for _, attempt := range b.free("busy", hubs) {
					if !strings.HasSuffix(attempt, "#0") {
						t.Fatalf("%s began before every task hub had its turn", attempt)
					}
				}
			} else { // the neighbour's queue sleeps
				b.start("neighbour", steps(1, 0, "")...)
				b.locked(func() { b.room["step"] = 1 })
				b.leader.CapacityFreed()
				b.pass(time.Second)
				if got := b.begun(); !slices.Equal(got, []string{"neighbour#0"}) {
					t.Errorf("began %v, want the neighbour", got)
				}
			}
			b.locked(func() { b.room["busy"] = 2 * hubs })
			b.leader.CapacityFreed()
			b.pass(time.Second)
			if s := b.leader.Stats(); s.QueuedAttempts > 0 {
				t.Errorf("%d attempts of %d task hubs wait although there is room", s.QueuedAttempts, hubs)
			}
		})
	}
}

func TestWaitingAttemptsKeepNoLargeInput(t *testing.T) {
	pool := memory.NewPool(waitingShare * 20 * attemptBytes)
	input := history.Payload(`"` + strings.Repeat("x", 300<<10) + `"`)
	withQueueRig(t, Config{Memory: memory.Budget{Attempts: pool}}, func(b *queueRig) {
		b.start("large", &history.TaskScheduled{Name: "step", Input: input}, &history.TaskScheduled{Name: "step", Input: input})
		for _, a := range b.leader.loop.instances.loaded[ref("large")].attempts {
			if a.scheduled != nil {
				t.Error("a waiting attempt has its input")
			}
		}
		b.locked(func() { b.offered = 0 })
		if b.free("step", 0); b.offered > 0 {
			t.Error("an input was read although there was no room")
		}
		b.locked(func() { b.refuses = true })
		for range 3 {
			b.free("step", 1)
		}
		if b.offered != 1 {
			t.Errorf("an input that the nodes refuse was read %d times, want once", b.offered)
		}
		b.locked(func() { b.refuses = false })
		b.pass(time.Second)
		b.expect("large#0")
		if !bytes.Equal(b.given[0].Input, input) {
			t.Error("the attempt has got another input")
		}
		for i := range 40 {
			b.start(fmt.Sprint("small", i), steps(1, 0, "")...)
			if used := pool.Used(); used > pool.Size()/waitingShare {
				t.Fatalf("waiting attempts take %d of %d bytes", used, pool.Size())
			}
		}
		b.expect("large#1 small0#0")
		b.start("other", &history.TaskScheduled{Name: "other"})
		if pool.Used() == 0 {
			t.Error("an attempt in memory is not counted")
		}
	})
	if used := pool.Used(); used != 0 {
		t.Errorf("%d bytes are taken after the leadership", used)
	}
}

func TestBytesDecideHowManyAttemptsWaitInMemory(t *testing.T) {
	const attempts = 5000
	for poolBytes, onDisk := range map[int64]bool{1 << 30: false, waitingShare * attemptBytes * attempts / 2: true} {
		withQueueRig(t, Config{Memory: memory.Budget{Attempts: memory.NewPool(poolBytes)}}, func(b *queueRig) {
			b.start("big", steps(attempts, 0, "")...)
			if rows := b.scratchRows(); rows > 0 != onDisk {
				t.Errorf("with a pool of %d bytes, the queue has %d rows on the disk", poolBytes, rows)
			}
			b.expect(inOrder("big", 0, 3))
		})
	}
}
