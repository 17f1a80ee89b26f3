package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// takeAll queues instances, given as "hub/name", and returns the order of their turns. A name that ends in "+"
// has begun, and one that ends in "-" is a child that has not.
func takeAll(instances ...string) (order []string) {
	tq := newTurnQueues(&base{cfg: Config{Limits: Limits{}.withDefaults()}})
	for _, text := range instances {
		hub, name, _ := strings.Cut(text, "/")
		in := &loadedInstance{ref: api.InstanceRef{Hub: history.TaskHub(hub), ID: history.InstanceID(text)}, record: &partition.Record{}}
		if in.record.Name = strings.TrimSuffix(name, "+"); in.record.Name != name {
			in.record.Episodes = 1
		} else if in.record.Name = strings.TrimSuffix(name, "-"); in.record.Name != name {
			in.record.Parent = &history.ParentInstance{}
		}
		tq.add(tq.lineOf(in), in)
	}
	for line := tq.next(0); line != nil; line = tq.next(0) {
		order = append(order, string(tq.take(line).ref.ID))
	}
	return order
}

func TestOrderOfTurns(t *testing.T) {
	for _, c := range []struct{ name, queued, want string }{
		{"task hubs take turns", "a/x a/x a/x b/x b/x", "a/x b/x a/x b/x a/x"},
		{"so do names", "a/x a/x a/x a/y a/y", "a/x a/y a/x a/y a/x"},
		{"more names get a task hub no more turns", "a/x a/y a/z b/x b/x b/x", "a/x b/x a/y b/x a/z b/x"},
		{"jobs go first", "a/x b/x reprise.jobs/j reprise.jobs/j", "reprise.jobs/j reprise.jobs/j a/x b/x"},
		{"what has begun goes first", "a/x a/x+ a/x+", "a/x+ a/x+ a/x"},
		{"but not for ever", "a/x" + strings.Repeat(" a/x+", maxOvertakers+1), strings.Repeat("a/x+ ", maxOvertakers) + "a/x a/x+"},
		{"a new child goes between them", "a/x a/x- a/x+", "a/x+ a/x- a/x"},
		{"and waits for only a few", "a/x-" + strings.Repeat(" a/x+", maxAheadOfFirsts+1), strings.Repeat("a/x+ ", maxAheadOfFirsts) + "a/x- a/x+"},
		{"children do not stop a start", "a/x" + strings.Repeat(" a/x-", maxOvertakers+1), strings.Repeat("a/x- ", maxOvertakers) + "a/x a/x-"},
		{"a round has an end, but one start for each name", strings.Repeat("a/x ", 100) + "a/x a/y", "a/x a/y" + strings.Repeat(" a/x", usualAllowance-2)},
	} {
		if got := strings.Join(takeAll(strings.Fields(c.queued)...), " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestIdleQueuesAreDropped(t *testing.T) {
	tq := newTurnQueues(&base{})
	busy := tq.queueOf("a", "busy")
	busy.countJobs(1)
	for i := range 10 * keptQueues {
		tq.queueOf(history.TaskHub(fmt.Sprint(i)), "x")
		if tq.sweepDue() == atOnce {
			if err := tq.sweep(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(tq.queues) > 2*keptQueues || len(tq.hubs) > 2*keptQueues || tq.queueOf("a", "busy") != busy || tq.queueOf("a", "new").hub != busy.hub {
		t.Errorf("%d queues and %d task hubs are left, or the busy one is not", len(tq.queues), len(tq.hubs))
	}
}

func TestPaceFollowsTheCommits(t *testing.T) {
	const quick = 70 * time.Millisecond // replicas that are far apart
	p, q := newPace(), &turnQueue{hub: &hubTurns{}}
	rounds := func(bytes int, took time.Duration) int {
		for range 100 {
			for p.allows(q, startWork) {
				p.spend(q, startWork)
			}
			p.committed(bytes, took, 0)
		}
		return p.allowance
	}
	got := []int{rounds(largeEntryBytes, quick), rounds(largeEntryBytes, 3*quick), rounds(100, 3*quick), rounds(100, 4*quick)}
	nearUsual := got[2] >= usualAllowance*3/4 && got[2] <= usualAllowance*9/8 // it swings around that
	if got[0] != mostAllowance || got[1] != leastAllowance || !nearUsual || got[3] != leastAllowance {
		t.Errorf("the allowances are %v, want %d, %d, about %d and %d", got, mostAllowance, leastAllowance, usualAllowance, leastAllowance)
	}
}

func TestRationNeedsANeighbourAndABusyLoop(t *testing.T) {
	p := newPace()
	flood, other, jobs := &turnQueue{hub: &hubTurns{}}, &turnQueue{hub: &hubTurns{}}, &turnQueue{hub: &hubTurns{urgent: true}}
	var now, busy time.Duration
	// turns returns how many turns the flood gets in a round, after many rounds with slow commits.
	turns := func(beside *turnQueue, work time.Duration) (n int) {
		for range 100 {
			p.spend(beside, startWork)
			for n = 0; p.allows(flood, turnWork); n++ {
				p.spend(flood, turnWork)
			}
			now, busy = now+time.Second, busy+work
			p.committed(largeEntryBytes, time.Second, now)
			p.ration.committed(busy)
		}
		return n
	}
	p.committed(100, time.Millisecond, now)
	alone := turns(flood, 2*rationedRound)
	if alone <= leastRation {
		t.Errorf("a task hub that is alone gets %d turns", alone)
	}
	for _, c := range []struct {
		name   string
		beside *turnQueue
		work   time.Duration
		want   int
	}{
		{"beside jobs", jobs, 2 * rationedRound, alone},
		{"beside another task hub", other, 2 * rationedRound, leastRation},
		{"after that has left", flood, 2 * rationedRound, alone},
		{"beside it, if only the disk is slow", other, rationedRound / 2, alone},
	} {
		if got := turns(c.beside, c.work); got != c.want {
			t.Errorf("%s: %d turns in a round, want %d", c.name, got, c.want)
		}
	}
}

// Queries write nothing, so no commit ends their round.
func TestRoundEndsIfARationBeginsThatIsUsedUp(t *testing.T) {
	s := newStepper(t)
	settle := func(inputs ...input) {
		for s.step(inputs...); len(s.jobs)+len(s.loop.inFlight) > 0; s.step(s.episodes()...) {
			s.log.commit(len(s.loop.inFlight))
		}
	}
	answers := func(of api.InstanceRef) int {
		q := &query{QueryRequest: api.QueryRequest{Instance: of, Name: "q"}, ctx: t.Context(), done: make(chan queryOutcome, 1)}
		settle(q)
		return len(q.done)
	}
	neighbour := s.start("n", "sleep:1h")
	neighbour.instance.Hub = "other"
	neighbour.command.(*startCommand).Instance = neighbour.instance
	settle(neighbour)
	settle(s.start("a", "sleep:1h"))
	s.now = s.now.Add(2 * sharedFor)
	s.loop.stats.Busy += time.Second
	settle(s.start("b", "sleep:1h"))

	for range s.loop.instances.runnable.pace.ration.turns {
		s.expect("answers while the task hub is alone", answers(ref("a")), 1)
	}
	s.expect("answers of the neighbour", answers(neighbour.instance), 1)
	s.expect("the leader is rationed", s.loop.instances.runnable.pace.rationed(), true)
	s.expect("answers after that", answers(ref("a")), 1)
}

// inStory runs a test with a leader in simulated time.
func inStory(t *testing.T, limits Limits, test func(*testing.T, *story)) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.limits = limits
		s.lead()
		test(t, s)
		synctest.Wait()
		if violations := s.check(t); violations != "" {
			t.Errorf("the state is inconsistent:\n%s", violations)
		}
	})
}

// slowCommits lets the log commit only now and then, until stop is called. The first commit is quick.
func (s *story) slowCommits() (stop func()) {
	s.endsSoon("quick", "echo")
	s.log.hold(true)
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			time.Sleep(smallEntrySlack + 10*time.Millisecond) // of simulated time
			s.log.commit(1)
		}
		s.log.hold(false)
	})
	return func() { cancel(); wg.Wait() }
}

// startAll starts many instances at the same time, and returns the errors.
func (s *story) startAll(id, name string, n int, at time.Time) []error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = s.startOne(fmt.Sprint(id, "-", i), name, at) })
	}
	wg.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

func (s *story) startOne(id, name string, at time.Time) error {
	_, err := s.leader.Start(s.t.Context(), api.StartRequest{
		Instance: ref(id), Name: name, Execution: "x", ScheduledStart: at, Identity: api.RequestIdentity{ID: id, Sent: s.begin},
	})
	return err
}

// mustStartAll is startAll for starts that must be admitted.
func (s *story) mustStartAll(id, name string, n int, at time.Time) {
	s.t.Helper()
	if errs := s.startAll(id, name, n, at); len(errs) > 0 {
		s.t.Fatalf("%d starts failed: %v", len(errs), errs[0])
	}
}

// statuses returns what is known about the instances of startAll.
func (s *story) statuses(id string, n int) (all []api.Instance) {
	s.t.Helper()
	for i := range n {
		in, err := s.leader.Status(s.t.Context(), api.StatusRequest{Instance: ref(fmt.Sprint(id, "-", i))})
		if err != nil {
			s.t.Fatal(err)
		}
		all = append(all, in)
	}
	return all
}

func (s *story) open(id string, n int) []api.Instance {
	return slices.DeleteFunc(s.statuses(id, n), func(in api.Instance) bool { return in.Status == history.Completed })
}

func (s *story) wantAllCompleted(id string, n int) {
	s.t.Helper()
	time.Sleep(time.Minute) // of simulated time, until the backlog has run
	if open := s.open(id, n); len(open) > 0 {
		s.t.Errorf("%d instances have not completed, such as %v, which waits for %v", len(open), open[0].Ref, open[0].Waiting)
	}
}

// wantReason checks why the last open instance of startAll waits.
func (s *story) wantReason(id string, n int, want string) {
	s.t.Helper()
	open := s.open(id, n)
	if len(open) < n/4 {
		s.t.Errorf("only %d of %d instances are still open", len(open), n)
		return
	}
	for _, in := range open[len(open)/2:] {
		if slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.State == history.TurnQueued && strings.Contains(c.String(), want) }) {
			return
		}
	}
	s.t.Errorf("an instance waits for %q, want %q", open[len(open)-1].Waiting, want)
}

func TestDueTimersHoldUpNoNeighbour(t *testing.T) {
	const flood = 600
	for _, c := range []struct {
		name  string
		later time.Duration
	}{{"echo", time.Minute}, {"sleep:1m", 0}} {
		inStory(t, Limits{Timers: 16}, func(t *testing.T, s *story) {
			s.mustStartAll("flood", c.name, flood, s.begin.Add(c.later))
			s.mustStartAll("other/flood", c.name, flood/4, s.begin.Add(c.later))
			s.mustStartAll("behind", "sleep:60100ms", 1, time.Time{})
			time.Sleep(time.Until(s.begin.Add(time.Minute - time.Millisecond)))
			stop := s.slowCommits()
			time.Sleep(time.Second) // of simulated time, in which the timers become due
			s.endsSoon("near", "sleep:1ms")
			s.endsSoon("far/near", "sleep:1ms")
			if open := s.open("behind", 1); len(open) > 0 {
				t.Errorf("the timer behind the others has not fired: %v", open[0].Waiting)
			}
			s.wantReason("flood", flood, fmt.Sprintf("many timers and retries of %q that are due", c.name))
			stop()
			s.wantAllCompleted("flood", flood)
			s.wantAllCompleted("other/flood", flood/4)
		})
	}
}

// While the leader still sets the timers of many queues aside, a short timer overtakes them.
func TestShortTimerOvertakes(t *testing.T) {
	const flood = 100
	inStory(t, Limits{Timers: 2}, func(t *testing.T, s *story) {
		for _, id := range []string{"a/flood", "b/flood"} {
			s.mustStartAll(id, "echo", 3*flood, s.begin.Add(time.Minute))
		}
		time.Sleep(time.Until(s.begin.Add(time.Minute - time.Millisecond)))
		stop := s.slowCommits()
		s.endsSoon("near", "sleep:100ms")
		if n := len(s.open("a/flood", 3*flood)); n < flood {
			t.Errorf("only %d instances are still open", n)
		}
		stop()
		s.wantAllCompleted("a/flood", 3*flood)
		s.wantAllCompleted("b/flood", 3*flood)
	})
}

func TestStartsAreRefusedByTheirOwnQueue(t *testing.T) {
	const burst = 500
	inStory(t, Limits{}, func(t *testing.T, s *story) {
		stop := s.slowCommits()
		s.mustStartAll("burst", "echo", burst, time.Time{})
		time.Sleep(time.Second) // of simulated time, in which the queue hardly moves
		refusal, ok := errors.AsType[*api.OverloadError](s.startOne("more", "echo", time.Time{}))
		if !ok || !strings.Contains(refusal.Reason, `instances of "echo" wait`) {
			t.Errorf("a start behind the burst got %v", refusal)
		}
		if _, err := s.leader.Status(t.Context(), api.StatusRequest{Instance: ref("more")}); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("the status of the refused instance: %v", err)
		}
		if err := errors.Join(s.startOne("burst-7", "echo", time.Time{}), s.startOne("tomorrow", "echo", s.begin.Add(24*time.Hour))); err != nil {
			t.Errorf("a repeated start and a scheduled one: %v", err)
		}
		s.endsSoon("near", "seq:0")
		s.endsSoon("far/near", "echo")
		s.wantReason("burst", burst, `instances of "echo" in the queue of its partition, which is busy`)
		stop()
		s.wantAllCompleted("burst", burst)
		if err := s.startOne("more", "echo", time.Time{}); err != nil {
			t.Errorf("the same start after the burst: %v", err)
		}
	})
}

func TestWaitingActivitiesAndMissingCodeRefuseNoStart(t *testing.T) {
	inStory(t, Limits{Runnable: 64}, func(t *testing.T, s *story) {
		s.nodes.setRoom(0)
		s.code("unbind", "echo")
		for round := range 10 {
			for _, name := range []string{"seq:1", "echo"} {
				s.mustStartAll(fmt.Sprint(name, round), name, 20, time.Time{})
			}
			time.Sleep(time.Second) // of simulated time, in which nothing ends
		}
	})
}

func TestChildrenCountAsWorkOfTheirParents(t *testing.T) {
	b := &base{cfg: Config{Limits: Limits{}.withDefaults()}}
	tq := newTurnQueues(b)
	for range 1000 {
		in := &loadedInstance{ref: ref("c"), record: &partition.Record{Name: "child", Parent: &history.ParentInstance{Name: "parent"}}}
		tq.add(tq.lineOf(in), in)
	}
	b.uptime = time.Second
	for name, want := range map[string]bool{"child": true, "parent": true, "other": false} {
		if err := tq.refusal(history.DefaultTaskHub, name); (err != nil) != want {
			t.Errorf("a start of %s got %v", name, err)
		}
	}
}

func TestSlowEpisodesLeavePlaces(t *testing.T) {
	const slow = 100
	inStory(t, Limits{Episodes: 16}, func(t *testing.T, s *story) {
		s.code("block", "echo")
		s.mustStartAll("slow", "echo", slow, time.Time{})
		s.endsSoon("near", "seq:0")
		s.endsSoon("far/near", "seq:0")
		if n := s.leader.Stats().Episodes; n != 16 {
			t.Errorf("%d episodes ran when the neighbours had ended, want the first 16", n)
		}
		time.Sleep(slowEpisode / 2) // of simulated time, until there is a report
		s.wantReason("slow", slow, `turns of "echo" use most of the capacity`)
		s.code("unblock", "echo")
		s.wantAllCompleted("slow", slow)
	})
}

// deliverStarts delivers starts from another partition, and returns up to which number they are recorded.
func (s *story) deliverStarts(first int, id, name string, n int) int {
	run := LaneRun{From: 8, To: 7, First: uint64(first)}
	for i := range n {
		run.Messages = append(run.Messages, s.farMessage(s.t, fmt.Sprintf("start %s-%d %s", id, i, name)).Encode())
	}
	received := make(chan uint64)
	s.leader.Deliver(run, func(a LaneAnswer, err error) {
		if err != nil {
			s.t.Error(err)
		}
		go func() { received <- a.Received }()
	})
	return int(<-received)
}

func TestRequestsOvertakeALane(t *testing.T) {
	const flood = 2000
	inStory(t, Limits{}, func(t *testing.T, s *story) {
		stop := s.slowCommits()
		var wg sync.WaitGroup
		wg.Go(func() {
			if n := s.deliverStarts(1, "flood", "echo", flood); n != flood {
				t.Errorf("the lane has recorded %d messages", n)
			}
		})
		synctest.Wait()
		s.endsSoon("near", "seq:0")
		if n := s.leader.Stats().Delivered; n == flood {
			t.Error("all messages of the lane came before the neighbour")
		}
		stop()
		wg.Wait()
		s.wantAllCompleted("flood", flood)
	})
}

// The backlog is far longer than its line. It waits in the state, and the lane behind it moves.
func TestLongLinesOverflowIntoTheReadyList(t *testing.T) {
	const backlog, runnable = 400, 16
	for _, failover := range []bool{false, true} {
		inStory(t, Limits{Runnable: runnable, Instances: runnable, LaneMessages: backlog + 100}, func(t *testing.T, s *story) {
			stop := s.slowCommits()
			if n := s.deliverStarts(1, "backlog", "echo", backlog) + s.deliverStarts(backlog+1, "near", "seq:0", 1); n != 2*backlog+1 {
				t.Errorf("the lane has stopped: its answers add up to %d", n)
			}
			time.Sleep(time.Second) // of simulated time, in which the line moves a little
			if open := s.open("near", 1); len(open) > 0 {
				t.Errorf("the neighbour waits for %v", open[0].Waiting)
			}
			s.wantReason("backlog", backlog, `instances of "echo" in the queue`)
			if n := s.leader.Stats().Instances; n > 3*runnable {
				t.Errorf("%d instances are in memory", n)
			}
			if n := s.deliverStarts(backlog+2, "excess", "echo", backlog); n > 2*backlog {
				t.Errorf("the lane has taken all %d messages, so nothing holds its senders back", n)
			}
			if stop(); failover {
				s.crash()
				s.lead()
			}
			s.wantAllCompleted("backlog", backlog)
			if n := s.leader.Stats().Runnable; n != 0 {
				t.Errorf("%d instances count as runnable in the end", n)
			}
		})
	}
}

// The list is not read again for an instance that answers a query at that moment.
func TestReadyListFindsAnInstanceDuringAQuery(t *testing.T) {
	l := New(Config{Log: newFakeLog(nil, 1)}).loop
	in := &loadedInstance{ref: ref("a"), record: &partition.Record{InboxUse: partition.InboxUse{Stored: 1}, Ready: true}, job: &job{queries: []*query{{}}}}
	l.instances.loaded[in.ref] = in
	if err := l.instances.takeReady(in.ref); err != nil {
		t.Fatal(err)
	}
	in.job = nil
	if l.episodes.afterQueries(in); !in.queued || !in.wantsTurn {
		t.Error("the instance gets no turn for its stored message")
	}
}

func TestEachQueueHasRoomForOneParkedInstance(t *testing.T) {
	tq, q := newTurnQueues(newStepper(t).loop.episodes.base), new(turnQueue)
	tq.parked = tq.limit()
	for _, want := range []int{1, 0} {
		if got := tq.parkedRoom(q); got != want {
			t.Errorf("with %d of its own, there is room for %d", q.turns.parked, got)
		}
		q.turns.parked++
	}
}
