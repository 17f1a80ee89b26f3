package queues

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// arrivingQueue is a queue with starts that lack their keys. The key of a run is its ID up to the dash.
type arrivingQueue struct {
	*testQueue
	ages map[string]history.QueueAge
	told []string // such as "grant a-1", without the answers for the unknown key
}

func newArrivingQueue(t *testing.T, limits history.QueueLimits) *arrivingQueue {
	q := &arrivingQueue{testQueue: newTestQueue(t), ages: map[string]history.QueueAge{}}
	q.change(history.QueueChange{Declared: &limits})
	return q
}

// deliver sends a message. It answers probes, and notes all other answers.
func (q *arrivingQueue) deliver(id string, m history.QueueMessage) {
	q.t.Helper()
	m.Ordered = true
	var probes []rows.OutboxMessage
	for _, sent := range slices.Concat(q.send(history.InstanceID(id), m), q.finish()) {
		switch body := sent.Event.Body.(*history.QueueMessage); {
		case body.Entry.LacksKey():
			q.ages[string(sent.To)] = body.Age
		case body.Op == history.QueueProbe:
			probes = append(probes, sent)
		case body.Op != history.QueueAccept:
			q.told = append(q.told, fmt.Sprint(body.Op, " ", sent.To))
		}
	}
	if bad, err := q.store.violations(); len(bad) > 0 || err != nil {
		q.t.Fatalf("after %v of %s: %v, %v", m.Op, id, bad, err)
	}
	for _, sent := range probes {
		echo := *sent.Event.Body.(*history.QueueMessage)
		echo.Op = history.QueueEcho
		q.deliver(string(sent.To), echo)
	}
}

var unknownEntry = history.QueueEntry{Key: history.UnknownKey}

func (q *arrivingQueue) startTyped(id string) {
	q.deliver(id, history.QueueMessage{Op: history.QueueAsk, Entry: entryOf(id), Tentative: true, MayRefuse: true})
}

func (q *arrivingQueue) startBare(ids ...string) {
	for _, id := range ids {
		q.deliver(id, history.QueueMessage{Op: history.QueueAsk, Entry: unknownEntry, Tentative: true, MayRefuse: true})
	}
}

func (q *arrivingQueue) compute(ids ...string) {
	for _, id := range ids {
		q.deliver(id, history.QueueMessage{Op: history.QueueAsk, Entry: entryOf(id), MayRefuse: true, Age: q.ages[id]})
		q.deliver(id, history.QueueMessage{Op: history.QueueRelease, Entry: unknownEntry})
	}
}

func (q *arrivingQueue) end(id string) {
	q.deliver(id, history.QueueMessage{Op: history.QueueRelease, Entry: entryOf(id)})
}

func (q *arrivingQueue) wantTold(want string) {
	q.t.Helper()
	if got := strings.Join(q.told, ", "); got != want {
		q.t.Fatalf("got %q, want %q", got, want)
	}
	q.told = nil
}

// Whenever and in whatever order the keys are computed, the runs of a key get their places in the order of their starts.
func TestArrivalsKeepTheOrder(t *testing.T) {
	for n := range uint64(20) {
		seed := dose.Seed(n)
		rng := rand.New(rand.NewPCG(seed, 0))
		q := newArrivingQueue(t, history.QueueLimits{PerKey: 2, InAll: 3})
		var unknown, running []string
		line := map[string][]string{}
		takeOne := func(from *[]string) string {
			i := rng.IntN(len(*from))
			id := (*from)[i]
			*from = slices.Delete(*from, i, i+1)
			return id
		}
		for n := 0; n < 60 || len(unknown)+len(running) > 0; n++ {
			switch what := rng.IntN(5); {
			case what < 3 && n < 60:
				id := fmt.Sprint(rng.IntN(3), "-", n)
				if line[id[:1]] = append(line[id[:1]], id); what == 0 {
					q.startTyped(id)
				} else {
					q.startBare(id)
					unknown = append(unknown, id)
				}
			case what == 3 && len(unknown) > 0:
				q.compute(takeOne(&unknown))
			case len(running) > 0:
				q.end(takeOne(&running))
			}
			for _, told := range q.told {
				id, _ := strings.CutPrefix(told, "grant ")
				if key := id[:1]; len(line[key]) == 0 || line[key][0] != id {
					t.Fatalf("seed %d: %s, but the line is %v", seed, told, line[key])
				}
				running, line[id[:1]] = append(running, id), line[id[:1]][1:]
			}
			q.told = nil
		}
		if left := slices.Concat(line["0"], line["1"], line["2"]); len(left) > 0 || len(q.store.Store) != 1 {
			t.Fatalf("seed %d: %v have no place, and %d rows are left", seed, left, len(q.store.Store))
		}
	}
}

func TestArrivalsAreRefusedInTheirOrder(t *testing.T) {
	q := newArrivingQueue(t, history.QueueLimits{PerKey: 1, WhenFull: history.FullRefuses})
	q.startBare("a-1", "a-2", "b-1")
	q.startTyped("b-2")
	q.startTyped("b-3")
	q.wantTold("refuse b-3") // its caller waits, and b-2 was accepted
	q.compute("a-2", "b-1")
	q.wantTold("")
	q.compute("a-1")
	q.wantTold("grant a-1, grant b-1, refuse a-2")
	q.end("b-1")
	q.wantTold("grant b-2") // an accepted start is not refused later
}

func TestArrivalsDoNotWaitWhereAPlaceIsFree(t *testing.T) {
	q := newArrivingQueue(t, history.QueueLimits{PerKey: 1, MaxWaiting: 1})
	q.startBare("a-1")
	for _, id := range []string{"b-1", "b-2", "b-3"} {
		q.startTyped(id)
	}
	q.wantTold("refuse b-3")
}

func TestOnlyLaterFirstPlacesWaitForAKey(t *testing.T) {
	q := newArrivingQueue(t, history.QueueLimits{PerKey: 1})
	q.deliver("c-1", history.QueueMessage{Op: history.QueueBook, Entry: unknownEntry, Age: history.QueueAge(at(60).UnixNano())})
	q.startTyped("a-1")
	q.startTyped("a-2")
	q.startBare("b-1")
	q.startTyped("a-3")
	q.end("a-1")
	q.deliver("d-1", history.QueueMessage{Op: history.QueueAsk, Entry: entryOf("d-1"), Returning: true})
	q.end("a-2")
	q.wantTold("grant a-1, grant a-2, grant d-1")
	p, state, err := ReadPosition(q.store, q.addr, "a", "a-3")
	if state != history.QueueBehindUnknown || fmt.Sprint(p.Holders) != "[b-1]" || err != nil {
		t.Errorf("a-3 is %s, behind %v: %v", state, p.Holders, err)
	}
	if d, err := Read(q.store, q.addr, history.QueueQuery{Max: 10}); d.Waiting != 2 || len(d.KeyStates) != 2 || err != nil {
		t.Errorf("the queue is %+v: %v", d, err)
	}
	q.deliver("b-1", history.QueueMessage{Op: history.QueueRelease, Entry: unknownEntry})
	q.wantTold("grant a-3")
}

// TestGoldenArrivals fixes the forms of format level 8.
func TestGoldenArrivals(t *testing.T) {
	q := newArrivingQueue(t, history.QueueLimits{PerKey: 1})
	for range 2 {
		q.deliver("", history.QueueMessage{Op: history.QueueDeclare, Entry: history.QueueEntry{Key: "process"}})
	}
	q.startTyped("a-1")
	q.wantTold("announce probe:0")
	q.deliver("b-1", history.QueueMessage{Op: history.QueueBook, Entry: unknownEntry, Age: history.QueueAge(at(60).UnixNano())})
	compareRows(t, "testdata/arrivals.golden.txt", q.store.Store)
	q.deliver("", history.QueueMessage{Op: history.QueueAnnounced})
	q.wantTold("grant a-1")
}
