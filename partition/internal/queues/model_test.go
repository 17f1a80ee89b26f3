package queues

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// modelRun is a run as the model knows it.
type modelRun struct {
	id                        history.InstanceID
	key                       string
	number                    uint64
	priority                  int
	holds, returning, evicted bool
}

// queueModel follows a queue with a plain list, and checks each message of its owner against the rules.
type queueModel struct {
	*testQueue
	rng      *rand.Rand
	declared *history.QueueLimits
	set      map[string]*history.QueueSettings // by key; wholeQueue for the queue
	runs     []*modelRun                       // in the order of their asks; a holder in that of its grant
	serial   uint64
	seen     map[history.QueueOp]int
	// priorities are those of new runs. streak counts for each key the last places that have passed a lower priority over.
	priorities []int
	streak     map[string]int
}

const wholeQueue = "*"

var modelKeys = []string{"", "a", "ab", "b"}

func TestQueueModel(t *testing.T) {
	seen := map[history.QueueOp]int{}
	for seed := range dose.Of[uint64](32, 80) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &queueModel{testQueue: newTestQueue(t), rng: rand.New(rand.NewPCG(seed, 1)), set: map[string]*history.QueueSettings{}, seen: seen}
			m.priorities, m.streak = []int{0}, map[string]int{}
			if seed%2 == 1 {
				m.priorities = []int{0, 0, -100, -1, 7, 100, 100}
			}
			for _, key := range append([]string{wholeQueue}, modelKeys...) {
				m.set[key] = &history.QueueSettings{}
			}
			for range 200 {
				m.step()
				m.check()
				if m.rng.IntN(3) > 0 {
					m.settle()
				}
			}
			for len(m.runs) > 0 {
				m.releaseRun(m.runs[0])
			}
			if _, err := DeleteIdle(m.store, 7, "default"); err != nil || len(m.store.Store) > 0 {
				t.Errorf("%d rows are left; %v", len(m.store.Store), err)
			}
		})
	}
	if seen[passedOver] == 0 {
		t.Error("no place has gone to a lower priority")
	}
	for op := history.QueueGrant; op <= history.QueueEvict; op++ {
		if seen[op] < 50 {
			t.Errorf("the owner has sent %v only %d times", op, seen[op])
		}
	}
}

func (m *queueModel) step() {
	n := m.rng.IntN(20)
	if n < 2 {
		m.changeSettings()
		return
	}
	if n < 11 || len(m.runs) == 0 {
		m.askNew()
		return
	}
	r := m.runs[m.rng.IntN(len(m.runs))]
	if holders := m.where(func(r *modelRun) bool { return r.holds }); n > 15 && len(holders) > 0 {
		r = holders[0]
	}
	switch n {
	case 11:
		m.askAgain(r)
	case 12:
		if got := m.send(r.id, history.QueueMessage{Op: history.QueueRelease, Entry: history.QueueEntry{Key: r.key}, Ticket: history.Ticket{Number: r.number + 1}}); len(got) > 0 || len(m.store.trace) > 0 {
			m.t.Fatalf("the release of another ticket has caused %v and %q", got, m.store.trace)
		}
	default:
		m.releaseRun(r)
	}
}

func (m *queueModel) where(fits func(*modelRun) bool) []*modelRun {
	return slices.DeleteFunc(slices.Clone(m.runs), func(r *modelRun) bool { return !fits(r) })
}

// line returns the holders of a key, and its waiters in the order in which they are listed.
func (m *queueModel) line(key string) (holders, waiters []*modelRun) {
	holders, waiters = m.byAge(key)
	slices.SortStableFunc(waiters, func(a, b *modelRun) int { return cmp.Compare(b.rank(), a.rank()) })
	return holders, waiters
}

func (r *modelRun) rank() int {
	if r.returning {
		return history.MaxQueuePriority + 1
	}
	return r.priority
}

// byAge is line without priorities.
func (m *queueModel) byAge(key string) (holders, waiters []*modelRun) {
	return m.where(func(r *modelRun) bool { return r.key == key && r.holds }), append(
		m.where(func(r *modelRun) bool { return r.key == key && !r.holds && r.returning }),
		m.where(func(r *modelRun) bool { return r.key == key && !r.holds && !r.returning })...)
}

func (m *queueModel) limits(key string) history.QueueLimits {
	l, all, own := *cmp.Or(m.declared, &history.QueueLimits{}), m.set[wholeQueue], m.set[key]
	return history.QueueLimits{
		PerKey: *cmp.Or(own.PerKey, all.PerKey, &l.PerKey), InAll: *cmp.Or(all.InAll, &l.InAll),
		MaxWaiting: *cmp.Or(own.MaxWaiting, all.MaxWaiting, &l.MaxWaiting), WhenFull: l.WhenFull,
	}
}

// obstacle returns why a key gets no place now; empty if it does.
func (m *queueModel) obstacle(key string) history.CauseState {
	holders, _ := m.line(key)
	switch l, all := m.limits(key), m.set[wholeQueue]; {
	case m.declared == nil && all.PerKey == nil && all.InAll == nil:
		return history.QueueUndeclared
	case all.Paused:
		return history.QueuePaused
	case m.set[key].Paused:
		return history.QueueKeyPaused
	case l.PerKey > 0 && len(holders) >= l.PerKey:
		return history.QueueKeyFull
	case l.InAll > 0 && len(m.where(func(r *modelRun) bool { return r.holds })) >= l.InAll:
		return history.QueueAllFull
	}
	return ""
}

func (m *queueModel) askNew() {
	m.serial++
	r := &modelRun{id: history.InstanceID(fmt.Sprint("r", m.serial)), key: modelKeys[m.rng.IntN(len(modelKeys))], number: m.serial, returning: m.rng.IntN(5) == 0}
	ask := history.QueueMessage{Op: history.QueueAsk, Entry: history.QueueEntry{Key: r.key}, Ticket: history.Ticket{Number: r.number}, Returning: r.returning}
	r.priority = m.priorities[m.rng.IntN(len(m.priorities))]
	if ask.Entry.Priority = r.priority; !r.returning {
		ask.MayRefuse, ask.Tentative = m.rng.IntN(2) == 0, m.rng.IntN(2) == 0
		if m.rng.IntN(10) == 0 {
			m.declared = &history.QueueLimits{PerKey: 1 + m.rng.IntN(3), InAll: m.rng.IntN(6), MaxWaiting: m.rng.IntN(4), WhenFull: history.WhenFull(m.rng.IntN(3))}
			if len(m.priorities) > 1 { // these asks have no ages; see TestOldestIsCanceledWhateverItsPriority
				m.declared.WhenFull, m.declared.MaxWaiting = history.FullWaits, 8*m.declared.MaxWaiting
			}
		}
		ask.Entry.Limits = m.declared
	}
	holders, waiters := m.line(r.key)
	l, runs := m.limits(r.key), append(holders, waiters...)
	refused := ask.MayRefuse && (m.obstacle(r.key) == history.QueueUndeclared || l.MaxWaiting > 0 && len(waiters) >= l.MaxWaiting ||
		l.WhenFull == history.FullRefuses && l.PerKey > 0 && len(runs) >= l.PerKey)
	var want []string
	spared := slices.DeleteFunc(runs, func(r *modelRun) bool { return r.evicted })
	if refused {
		want = []string{"refuse " + string(r.id)}
	} else if m.runs = append(m.runs, r); l.WhenFull == history.FullCancelsOldest && !r.returning && l.PerKey > 0 && len(spared) >= l.PerKey {
		for _, old := range spared[:min(len(spared)-l.PerKey+1, evictionsPerAsk)] {
			want, old.evicted = append(want, "evict "+string(old.id)), true
		}
	}
	got := m.take(m.send(r.id, ask))
	if i := slices.Index(got, "accept "+string(r.id)); i >= 0 && ask.Tentative && !refused {
		got = slices.Delete(got, i, i+1)
	} else if ask.Tentative && !refused && !r.holds {
		m.t.Fatalf("the tentative ask of %s got no answer", r.id)
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("the ask %+v has caused %q, want %q", ask, got, want)
	}
}

func (m *queueModel) askAgain(r *modelRun) {
	m.serial++
	r.number = m.serial
	want := []history.QueueOp{history.QueueAccept}
	if r.holds {
		want[0] = history.QueueGrant
	}
	if r.evicted {
		want = append(want, history.QueueEvict)
	}
	got := m.send(r.id, history.QueueMessage{Op: history.QueueAsk, Entry: history.QueueEntry{Key: r.key}, Ticket: history.Ticket{Number: r.number}, Tentative: true, MayRefuse: true})
	for i, op := range want {
		if body := got[i].Event.Body.(*history.QueueMessage); got[i].To != r.id || body.Op != op || body.Ticket.Number != r.number {
			m.t.Fatalf("%s has asked again, and got %+v, want %v", r.id, body, op)
		}
	}
	m.takeGrants(got[len(want):])
}

func (m *queueModel) releaseRun(r *modelRun) {
	m.runs = m.where(func(other *modelRun) bool { return other != r })
	m.noteEmpty(r.key)
	m.takeGrants(m.send(r.id, history.QueueMessage{Op: history.QueueRelease, Entry: history.QueueEntry{Key: r.key}, Ticket: history.Ticket{Number: r.number}}))
}

func (m *queueModel) changeSettings() {
	c, set := history.QueueChange{Reset: m.rng.IntN(2) == 0}, m.set[wholeQueue]
	if m.rng.IntN(2) == 0 {
		c.Key = new(modelKeys[m.rng.IntN(len(modelKeys))])
		set = m.set[*c.Key]
	}
	next := *set
	if c.Reset {
		next = history.QueueSettings{Paused: set.Paused}
	}
	switch n := new(m.rng.IntN(5)); m.rng.IntN(5) {
	case 0:
		c.PerKey, next.PerKey = n, n
	case 1:
		c.MaxWaiting, next.MaxWaiting = n, n
	case 2:
		if c.Key == nil {
			c.InAll, next.InAll = n, n
		}
	default:
		c.Paused, next.Paused = new(*n == 0), *n == 0
	}
	effects, err := Change(m.store, m.addr, c, at(1))
	if errors.Is(err, ErrUnknown) && m.declared == nil && len(m.runs) == 0 {
		return
	}
	*set = next
	m.takeGrants(m.result(effects, err))
}

// take checks and notes the grants, and describes the other messages.
func (m *queueModel) take(messages []rows.OutboxMessage) (others []string) {
	for _, sent := range messages {
		body := sent.Event.Body.(*history.QueueMessage)
		if m.seen[body.Op]++; body.Op != history.QueueGrant {
			others = append(others, fmt.Sprint(body.Op, " ", sent.To))
			continue
		}
		_, waiters := m.line(body.Entry.Key)
		if obstacle := m.obstacle(body.Entry.Key); obstacle != "" || len(waiters) == 0 {
			m.t.Fatalf("%s got a place although %q", sent.To, obstacle)
		}
		i := slices.IndexFunc(waiters, func(r *modelRun) bool { return r.id == sent.To && r.number == body.Ticket.Number })
		if i < 0 || !m.mayBeNext(waiters, i) {
			m.t.Fatalf("%s got a place out of order, as number %d after a streak of %d", sent.To, i+1, m.streak[body.Entry.Key])
		}
		r := waiters[i]
		r.holds, r.returning = true, false
		m.runs = append(m.where(func(other *modelRun) bool { return other != r }), r)
		m.noteEmpty(r.key)
	}
	return others
}

// mayBeNext reports whether a waiter may get the next place of its key, and notes that. It must be the first of its
// priority, and of the highest one unless that ends a streak.
func (m *queueModel) mayBeNext(waiters []*modelRun, i int) bool {
	r := waiters[i]
	switch streak := m.streak[r.key]; {
	case waiters[0].returning:
		return i == 0
	case i > 0:
		m.streak[r.key] = 0
		m.seen[passedOver]++
		return streak >= longestStreak && waiters[i-1].priority > r.priority
	case waiters[len(waiters)-1].priority == r.priority:
		m.streak[r.key] = 0
	default:
		m.streak[r.key]++
	}
	return true
}

// passedOver counts the places that went to a lower priority.
const passedOver history.QueueOp = 0

func (m *queueModel) noteEmpty(key string) {
	if len(m.where(func(r *modelRun) bool { return r.key == key && !r.holds && !r.returning })) == 0 {
		m.streak[key] = 0
	}
}

func (m *queueModel) takeGrants(messages []rows.OutboxMessage) {
	if others := m.take(messages); others != nil {
		m.t.Fatalf("the owner has sent %q", others)
	}
}

// settle lets the owner finish. Then each waiter must have a reason, and the owner must tell it.
func (m *queueModel) settle() {
	m.takeGrants(m.finish())
	for _, key := range modelKeys {
		holders, waiters := m.line(key)
		for i, r := range waiters {
			p, state, err := ReadPosition(m.store, m.addr, key, r.id)
			if want := m.obstacle(key); err != nil || want == "" || state != want || p.Number != int64(i+1) {
				m.t.Fatalf("%s is number %d and waits because of %q; the owner says %+v, %q, %v", r.id, i+1, want, p, state, err)
			}
			if state == history.QueueKeyFull && p.Holders[0] != holders[0].id || state == history.QueueAllFull && len(p.Holders) == 0 {
				m.t.Fatalf("the owner names the holders %q", p.Holders)
			}
		}
		d, err := Read(m.store, m.addr, history.QueueQuery{Key: &key, Max: 1000})
		same := func(got history.QueuedRun, r *modelRun) bool {
			return got.Instance == r.id && got.Evicted == r.evicted && got.Returning == r.returning && got.Priority == r.priority
		}
		if err != nil && !errors.Is(err, ErrUnknown) || !slices.EqualFunc(d.Holders, holders, same) || !slices.EqualFunc(d.Waiters, waiters, same) {
			m.t.Fatalf("key %q has %d holders and %d waiters; the owner says %+v, %v", key, len(holders), len(waiters), d, err)
		}
	}
}

// TestQueueOrderModel mixes all kinds of starts of one key while probes and echoes are late. Those that are not
// refused must begin in the order of a plain list.
func TestQueueOrderModel(t *testing.T) {
	for seed := range uint64(72) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, q := rand.New(rand.NewPCG(seed, 2)), newTestQueue(t)
			limits := &history.QueueLimits{PerKey: 1, MaxWaiting: []int{0, 3, 40}[seed%3]}
			var want, begun []history.InstanceID
			var underWay []rows.OutboxMessage
			send := func(from history.InstanceID, m history.QueueMessage) {
				m.Ordered, m.Entry.Limits, m.Entry.Priority = true, limits, []int{0, 9, -9}[seed/24]
				underWay = append(underWay, q.send(from, m)...)
			}
			deliver := func(n int) {
				for ; n != 0 && len(underWay) > 0; n, underWay = n-1, underWay[1:] {
					switch to, m := underWay[0].To, *underWay[0].Event.Body.(*history.QueueMessage); m.Op {
					case history.QueueProbe, history.QueueEcho:
						m.Op = history.QueueEcho
						send(to, m)
					case history.QueueRefuse:
						want = slices.DeleteFunc(want, func(id history.InstanceID) bool { return id == to })
					case history.QueueGrant:
						begun = append(begun, to)
					}
				}
			}
			ranks := map[history.InstanceID]int{}
			start := func(kind string, rank int, m history.QueueMessage) {
				id := history.InstanceID(fmt.Sprint(kind, rank))
				want, ranks[id] = append(want, id), rank
				send(id, m)
				deliver(rng.IntN(2))
			}
			start("first", 0, tentativeAsk)
			times := rng.Perm(200) // all have passed
			for _, due := range times[:rng.IntN(5*bookingsPerAsk)] {
				start("booked", 2+due, history.QueueMessage{Op: history.QueueBook, Age: history.QueueAge(2 + due)})
			}
			for i, due := range times[100:] {
				switch n := rng.IntN(10); {
				case n < 2:
					start("retry", 1000+i, history.QueueMessage{Op: history.QueueAsk, Again: true, MayRefuse: true, Age: history.QueueAge(n)})
				case n < 4:
					start("rewound", 1000+i, history.QueueMessage{Op: history.QueueAsk, Again: true, Age: 1})
				case n < 6:
					start("replacing", 1000+i, history.QueueMessage{Op: history.QueueAsk, Tentative: true})
				case n < 8 && seed%2 == 0:
					start("late", 2+due, history.QueueMessage{Op: history.QueueAsk, MayRefuse: true, Age: history.QueueAge(2 + due)})
				default:
					start("plain", 1000+i, tentativeAsk)
				}
			}
			deliver(-1)
			slices.SortFunc(want, func(a, b history.InstanceID) int { return ranks[a] - ranks[b] })
			if seed%4 == 0 && len(want) > 2*Page { // a gap in the line
				for _, id := range want[9 : 9+3*Page/2] {
					send(id, plainRelease)
				}
				want = slices.Delete(want, 9, 9+3*Page/2)
				start("late", 1, history.QueueMessage{Op: history.QueueAsk, Age: 1})
				want = slices.Insert(want[:len(want)-1], 1, "late1")
				deliver(-1)
			}
			q.check()
			for i := 0; i < len(begun); i++ {
				send(begun[i], plainRelease)
				deliver(-1)
			}
			if !slices.Equal(begun, want) {
				t.Errorf("the runs have begun in the order\n%v, want\n%v", begun, want)
			}
		})
	}
}
