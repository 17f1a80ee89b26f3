package queues

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// orderedQueue returns a function that sends a message at a time, compares the answers, and returns the last one's age.
func orderedQueue(t *testing.T, now *time.Time, limits history.QueueLimits) func(from history.InstanceID, m history.QueueMessage, want string) history.QueueAge {
	q := newTestQueue(t)
	return func(from history.InstanceID, m history.QueueMessage, want string) (age history.QueueAge) {
		t.Helper()
		m.Ordered, m.Entry = true, history.QueueEntry{Queue: q.addr.Name, Limits: &limits}
		var got []string
		for _, sent := range q.result(Apply(nil, q.store, q.addr, from, &m, *now)) {
			body := sent.Event.Body.(*history.QueueMessage)
			got, age = append(got, fmt.Sprint(body.Op, " ", sent.To)), body.Age
		}
		if bad, err := q.store.violations(); strings.Join(got, ", ") != want || len(bad) > 0 || err != nil {
			t.Fatalf("%v of %s: got %q, want %q; %v, %v", m.Op, from, got, want, bad, err)
		}
		return age
	}
}

var (
	tentativeAsk = history.QueueMessage{Op: history.QueueAsk, Tentative: true, MayRefuse: true}
	confirmation = history.QueueMessage{Op: history.QueueConfirm}
	plainRelease = history.QueueMessage{Op: history.QueueRelease}
)

func TestOnlyConfirmedStartsDisplace(t *testing.T) {
	now := at(1)
	send := orderedQueue(t, &now, history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("a", tentativeAsk, "grant a")}
	send("a", confirmation, "")
	for _, id := range []history.InstanceID{"b", "c", "fails"} {
		send(id, tentativeAsk, "accept "+string(id))
	}
	send("c", confirmation, "evict a, evict b")
	send("b", confirmation, "")
	for _, id := range []history.InstanceID{"fails", "b", "c", "a"} {
		send(id, plainRelease, "")
	}
	now = now.Add(time.Duration(floorPeriod))
	send("a", again, "refuse a")
	now = now.Add(time.Duration(floorPeriod))
	send("a", again, "grant a")
}

// The two messages come from different partitions, so the release of one run can overtake the confirmation of another.
func TestKeyWasFullBeforeAConfirmation(t *testing.T) {
	for want, outcome := range map[string]history.QueueMessage{"refuse old": confirmation, "grant old": plainRelease} {
		send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: history.FullCancelsOldest})
		again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
		send("old", confirmation, "")
		send("old", plainRelease, "")
		send("a", tentativeAsk, "grant a")
		send("a", confirmation, "")
		send("b", tentativeAsk, "grant b")
		send("a", plainRelease, "")
		send("c", tentativeAsk, "grant c")
		send("b", outcome, "")
		send("b", plainRelease, "")
		send("c", confirmation, "")
		send("old", again, want)
	}
}

func TestReturningRunFillsItsKey(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
	send("old", confirmation, "")
	send("old", plainRelease, "")
	age := send("a", tentativeAsk, "grant a")
	send("a", confirmation, "")
	send("a", plainRelease, "") // it enters WithoutPlace
	send("b", tentativeAsk, "grant b")
	send("b", confirmation, "")
	send("a", history.QueueMessage{Op: history.QueueAsk, Returning: true, Age: age}, "grant a")
	send("a", plainRelease, "")
	send("b", plainRelease, "")
	send("old", again, "refuse old")
	send("a", history.QueueMessage{Op: history.QueueAsk, Again: true, Age: age}, "grant a")
}

func TestStraysKeepThePlaceOfARunThatIsAway(t *testing.T) {
	for _, policy := range []history.WhenFull{history.FullWaits, history.FullCancelsWithoutPlace} {
		send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 3, InAll: 1, WhenFull: policy})
		send("a", tentativeAsk, "grant a")
		send("a", confirmation, "")
		send("a", history.QueueMessage{Op: history.QueueRelease, Away: true, Strays: &history.Strays{All: []history.Stray{{Instance: "a"}}}}, "")
		send("b", tentativeAsk, "accept b")
	}
}

func TestLaterStartFailsBeforeAConfirmation(t *testing.T) {
	for _, failsFirst := range []bool{true, false} {
		send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: history.FullCancelsOldest})
		again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
		send("old", confirmation, "")
		send("old", plainRelease, "")
		send("a", tentativeAsk, "grant a")
		send("a", confirmation, "")
		send("b", tentativeAsk, "grant b")
		send("a", plainRelease, "")
		send("fails", tentativeAsk, "grant fails")
		if failsFirst {
			send("fails", plainRelease, "")
		}
		send("b", confirmation, "")
		send("fails", plainRelease, "")
		send("old", again, "refuse old")
	}
}

func TestUndecidedStartFillsNoKey(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
	send("old", confirmation, "")
	send("old", plainRelease, "")
	send("a", tentativeAsk, "grant a")
	send("a", confirmation, "")
	send("fails", tentativeAsk, "grant fails")
	send("b", tentativeAsk, "probe a, probe fails")
	send("a", plainRelease, "grant b")
	send("fails", plainRelease, "")
	send("b", confirmation, "")
	send("b", plainRelease, "")
	send("old", again, "grant old")
}

func TestLateBookingLeavesAFullKeyFull(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
	send("old", confirmation, "")
	send("old", plainRelease, "")
	send("a", tentativeAsk, "grant a")
	send("a", confirmation, "")
	send("b", tentativeAsk, "grant b")
	send("a", plainRelease, "")
	send("late", history.QueueMessage{Op: history.QueueAsk, Tentative: true, Age: again.Age - 1}, "grant late")
	send("late", plainRelease, "")
	send("b", confirmation, "")
	send("old", again, "refuse old")
}

// Runs end while starts are under way, and the outcomes of these arrive in any order. An old run is refused afterwards
// if, and only if, the key was ever full with newer runs that exist.
func TestKeyWasFullWithTheStartsThatSucceed(t *testing.T) {
	type run struct {
		id                history.InstanceID
		exists, confirmed bool
	}
	refusals := 0
	seeds := dose.Of(200, 2000)
	for seed := range uint64(seeds) {
		rng, q := rand.New(rand.NewPCG(seed, 3)), newTestQueue(t)
		limits := &history.QueueLimits{PerKey: 2 + rng.IntN(2), WhenFull: history.FullCancelsOldest}
		var send func(history.InstanceID, history.QueueMessage) history.QueueMessage
		send = func(from history.InstanceID, m history.QueueMessage) (answer history.QueueMessage) {
			m.Ordered, m.Entry = true, history.QueueEntry{Queue: q.addr.Name, Limits: limits}
			for _, sent := range q.result(Apply(nil, q.store, q.addr, from, &m, at(1))) {
				if answer = *sent.Event.Body.(*history.QueueMessage); answer.Op == history.QueueProbe || answer.Op == history.QueueEcho {
					answer.Op = history.QueueEcho
					answer = send(sent.To, answer)
				}
			}
			return answer
		}
		again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk).Age}
		send("old", confirmation)
		send("old", plainRelease)
		var runs []run
		want, existing := history.QueueGrant, 0
		for starts := 6; starts > 0 || len(runs) > 0; {
			i := rng.IntN(len(runs) + 1)
			switch {
			case i == len(runs) && starts > 0:
				starts--
				runs = append(runs, run{id: history.InstanceID(fmt.Sprint("r", starts)), exists: rng.IntN(2) == 0})
				if send(runs[i].id, tentativeAsk); runs[i].exists {
					existing++
				}
			case i == len(runs):
			case runs[i].exists && !runs[i].confirmed:
				runs[i].confirmed = true
				send(runs[i].id, confirmation)
			default:
				if send(runs[i].id, plainRelease); runs[i].exists {
					existing--
				}
				runs = slices.Delete(runs, i, i+1)
			}
			if existing >= limits.PerKey {
				want = history.QueueRefuse
			}
		}
		if got := send("old", again).Op; got != want {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		} else if got == history.QueueRefuse {
			refusals++
		}
	}
	if refusals < seeds/4 || refusals > seeds*3/4 {
		t.Errorf("%d of %d seeds end in a refusal", refusals, seeds)
	}
}

// It would get its place after the newer run, and could take a step before it sees the cancellation.
func TestOldRunBehindAnUnconfirmedStartIsRefused(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
	send("old", confirmation, "")
	send("old", plainRelease, "")
	send("new", tentativeAsk, "grant new")
	send("old", again, "")
	send("new", confirmation, "refuse old")
	send("old", plainRelease, "")
	send("new", plainRelease, "")
}

func TestOldRunBetweenTwoUnconfirmedStartsIsRefused(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("old", tentativeAsk, "grant old")}
	send("old", confirmation, "")
	send("old", plainRelease, "")
	send("new", tentativeAsk, "grant new")
	send("old", again, "")
	send("newest", tentativeAsk, "accept newest")
	send("newest", confirmation, "refuse old, evict new")
}

// It was rewound to where it has no place, so the owner first hears of it when it returns.
func TestOldRunThatReturnsBehindAnUnconfirmedStartIsEvicted(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsWithoutPlace})
	returns := history.QueueMessage{Op: history.QueueAsk, Returning: true, Age: send("old", tentativeAsk, "grant old")}
	send("old", confirmation, "")
	send("old", plainRelease, "")
	send("new", tentativeAsk, "grant new")
	send("old", returns, "")
	send("new", confirmation, "evict old")
}

func TestRefusalWaitsForReleases(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullRefuses})
	echo := func(round history.QueueAge) history.QueueMessage {
		return history.QueueMessage{Op: history.QueueEcho, Age: round}
	}
	send("a", tentativeAsk, "grant a")
	first := send("b", tentativeAsk, "probe a")
	send("c", tentativeAsk, "")
	second := send("a", echo(first), "refuse b, probe a")
	send("a", plainRelease, "grant c")
	third := send("d", tentativeAsk, "probe c")
	send("a", echo(second), "")
	send("c", echo(third), "refuse d")
}

func TestLateAskCountsFromItsStartTime(t *testing.T) {
	now := at(1)
	send := orderedQueue(t, &now, history.QueueLimits{PerKey: 1})
	send("a", tentativeAsk, "grant a")
	now = at(3)
	send("c", tentativeAsk, "accept c")
	send("b", history.QueueMessage{Op: history.QueueAsk, Age: history.QueueAge(at(2).UnixNano())}, "")
	send("a", plainRelease, "grant b")
}

func TestBookedRunsComeBeforeLaterOnes(t *testing.T) {
	now := at(1)
	send := orderedQueue(t, &now, history.QueueLimits{PerKey: 1})
	of := func(op history.QueueOp, start time.Time) history.QueueMessage {
		return history.QueueMessage{Op: op, Age: history.QueueAge(start.UnixNano())}
	}
	for id, start := range map[history.InstanceID]time.Time{"canceled": at(2), "a": at(3), "b": at(4), "c": at(5), "later": at(9)} {
		send(id, of(history.QueueBook, start), "")
	}
	send("canceled", of(history.QueueRelease, at(2)), "")
	now = at(6)
	send("b", of(history.QueueAsk, at(4)), "grant a")
	send("d", tentativeAsk, "accept c, accept d")
	send("a", of(history.QueueAsk, at(3)), "grant a")
	send("a", plainRelease, "grant b")
	send("b", plainRelease, "grant c")
}

func TestLateReleaseCancelsNothing(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: history.FullCancelsOldest})
	for _, id := range []history.InstanceID{"a", "b"} {
		send(id, tentativeAsk, "grant "+string(id))
		send(id, confirmation, "")
	}
	send("c", tentativeAsk, "probe a, probe b")
	send("b", plainRelease, "grant c")
	send("c", confirmation, "")
	echo := history.QueueMessage{Op: history.QueueEcho, Age: send("d", tentativeAsk, "probe a, probe c")}
	send("a", echo, "")
	send("c", echo, "accept d")
	send("d", confirmation, "evict a")
}

// Without an answer it would never confirm its start, and never displace the older run.
func TestRunThatTakesItsTicketOverIsAnswered(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest})
	send("a", tentativeAsk, "grant a")
	ahead := tentativeAsk
	ahead.For = "b"
	send("parent", ahead, "accept parent")
	send("b", history.QueueMessage{Op: history.QueueAsk}, "accept b")
}

func askFor(child history.InstanceID, rewound bool) history.QueueMessage {
	return history.QueueMessage{Op: history.QueueAsk, For: child, Tentative: true, MayRefuse: !rewound, Again: rewound}
}

func TestRewoundChildrenKeepTheirOrder(t *testing.T) {
	for _, whenFull := range []history.WhenFull{history.FullRefuses, history.FullCancelsOldest} {
		send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 2, WhenFull: whenFull})
		for _, id := range []history.InstanceID{"completed", "a", "b"} {
			send("parent", askFor(id, true), "refer parent")
		}
		send("b", history.QueueMessage{Op: history.QueueAsk, Again: true, Age: 2}, "")
		send("a", history.QueueMessage{Op: history.QueueAsk, Again: true, Age: 1}, "")
		send("completed", plainRelease, "grant a, grant b")
	}
}

func TestFailedStartCausesNoRefusal(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullRefuses})
	send("a", tentativeAsk, "grant a")
	send("parent", askFor("fails", false), "refer parent")
	send("b", tentativeAsk, "")
	send("a", plainRelease, "")
	send("fails", plainRelease, "grant b")
}

func TestManyOverdueStartsAreNotOvertaken(t *testing.T) {
	const overdue = 6 * bookingsPerAsk
	q := newTestQueue(t)
	q.change(history.QueueChange{PerKey: new(1)})
	for i := range overdue {
		q.send(history.InstanceID(fmt.Sprint(i)), history.QueueMessage{Op: history.QueueBook, Ordered: true, Age: history.QueueAge(i + 1)})
	}
	next := 0
	for sent := q.send(history.InstanceID(fmt.Sprint(overdue)), history.QueueMessage{Op: history.QueueAsk, Ordered: true}); len(sent) > 0; sent = sent[1:] {
		switch to, m := sent[0].To, *sent[0].Event.Body.(*history.QueueMessage); m.Op {
		case history.QueueEcho:
			sent = append(sent, q.send(to, m)...)
		case history.QueueGrant:
			if string(to) != fmt.Sprint(next) {
				t.Fatalf("run %s begins before run %d", to, next)
			}
			next, sent = next+1, append(sent, q.send(to, plainRelease)...)
		}
	}
	if q.check(); next != overdue+1 {
		t.Errorf("only %d runs have begun", next)
	}
}

func TestReplacedRunCausesNoRefusal(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, MaxWaiting: 2})
	send("a", tentativeAsk, "grant a")
	send("old", tentativeAsk, "accept old")
	send("b", tentativeAsk, "accept b")
	echo := history.QueueMessage{Op: history.QueueEcho, Age: send("c", tentativeAsk, "probe a, probe old, probe b")}
	send("d", tentativeAsk, "")
	send("new", history.QueueMessage{Op: history.QueueAsk, Tentative: true}, "")
	send("e", tentativeAsk, "")
	for _, want := range []string{"refuse c, probe a, probe old, probe b", "refuse d, accept new, probe a, probe old, probe b, probe new"} {
		send("a", echo, "")
		send("old", echo, "")
		echo.Age = send("b", echo, want)
	}
}

func TestLongLineIsProbedInAllPartitions(t *testing.T) {
	const runs = 2*probedRuns + 1
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: runs, WhenFull: history.FullRefuses}})
	lonely := history.SlotOf(q.addr.Hub, history.InstanceID(fmt.Sprint("-", probedRuns)))
	partitionOf := func(s history.Slot) uint32 {
		if s == lonely {
			return 1
		}
		return 0
	}
	for i := range runs {
		q.ask(fmt.Sprint("-", i))
	}
	ask := tentativeAsk
	ask.Ordered, ask.Entry.Queue = true, q.addr.Name
	var probed []uint32
	for _, m := range q.result(Apply(partitionOf, q.store, q.addr, "next", &ask, at(1))) {
		probed = append(probed, partitionOf(history.SlotOf(m.Hub, m.To)))
	}
	if fmt.Sprint(probed) != "[0 1]" {
		t.Errorf("the partitions %v are probed, want each of the two", probed)
	}
}

// A child that could not be started gives its place back when the grant has come through its parent's partition.
// A direct probe can overtake that grant.
func TestFailedStartInALongLineCausesNoRefusal(t *testing.T) {
	const runs = 2*probedRuns + 1
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: runs, WhenFull: history.FullRefuses}})
	slot := func(id history.InstanceID) history.Slot { return history.SlotOf(q.addr.Hub, id) }
	homes := map[history.Slot]uint32{slot("parent"): 1, slot("child"): 2}
	send := func(from history.InstanceID, m history.QueueMessage) []rows.OutboxMessage {
		m.Ordered, m.Entry.Queue = true, q.addr.Name
		return q.result(Apply(func(s history.Slot) uint32 { return homes[s] }, q.store, q.addr, from, &m, at(1)))
	}
	for i := range runs - 1 {
		if i == probedRuns {
			send("parent", history.QueueMessage{Op: history.QueueAsk, MayRefuse: true, For: "child"})
		}
		q.ask(fmt.Sprint("-", i))
	}
	var answers []rows.OutboxMessage
	for _, m := range send("next", tentativeAsk) {
		if probe := m.Event.Body.(*history.QueueMessage); homes[slot(m.To)] != 1 || homes[slot(probe.For)] != 2 {
			answers = append(answers, send(m.To, history.QueueMessage{Op: history.QueueEcho, Age: probe.Age})...)
		}
	}
	answers = append(answers, send("child", plainRelease)...)
	if len(answers) != 1 || answers[0].Event.Body.(*history.QueueMessage).Op != history.QueueGrant {
		t.Errorf("the owner has sent %v, want a grant", answers)
	}
	if probes := send("last", tentativeAsk); len(probes) != 5 { // one echo of the old round is still missing
		t.Errorf("the next round has %d probes, want 3 direct ones and 2 through the parent", len(probes))
	}
}

func TestOldestIsDisplacedAtTheEndOfALongLine(t *testing.T) {
	const places = 2*evictionsPerAsk + 1
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: places, WhenFull: history.FullCancelsOldest}})
	ask := history.QueueMessage{Op: history.QueueAsk, Ordered: true}
	for i := range places - 1 {
		q.send(history.InstanceID(fmt.Sprint(i)), ask)
	}
	q.send("retry", history.QueueMessage{Op: history.QueueAsk, Ordered: true, Again: true, Age: 1})
	if sent := q.send("new", ask); len(sent) != 1 || sent[0].To != "retry" {
		t.Errorf("the owner has sent %v, want the eviction of the retry", sent)
	}
}
