package partition

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A run in a queue asks the queue's owner for a place, and has no turn before the grant. The entry that ends it sends
// the release. Ask and release use the same lane, so the release never arrives first. Each ask has a new ticket, so an
// answer to an earlier one is never taken for the present one.

// PlaceState says what a run has of its queue. The numbers are stored.
type PlaceState uint8

// The states of a run.
const (
	// PlaceNone: the queue does not know the run. It has ended, has given up its place, is idle, or is scheduled for later.
	PlaceNone PlaceState = 0
	// PlaceAsked: it waits for a place, and nothing of it runs meanwhile.
	PlaceAsked PlaceState = 1
	// PlaceHeld: it has a place.
	PlaceHeld PlaceState = 2
	// PlaceReturning: its code waits for a place after it has given one up. The rest of its code runs on.
	PlaceReturning PlaceState = 3
)

var placeStateNames = [...]string{"none", "asked", "held", "returning"}

// String returns the name of the state.
func (p PlaceState) String() string {
	if int(p) < len(placeStateNames) {
		return placeStateNames[p]
	}
	return fmt.Sprintf("state-%d", byte(p))
}

// Place is what the record of an instance says about its queue. It stays after the end, for a rewind.
type Place struct {
	Entry history.QueueEntry
	// Ticket is that of the newest ask.
	Ticket history.Ticket
	State  PlaceState
	// Decision is the ID of the PlaceRequested, in the state [PlaceReturning].
	Decision int32
	// Since is when the run asked, while it waits.
	Since time.Time
	// Until is the deadline of a run that waits before its execution has begun. A [PlaceTimer] is armed for it. Zero: none.
	Until time.Time
	// Rewound is set while the run waits after a rewind, which had the Reason. Its children need both.
	Rewound bool
	Reason  string

	Age history.QueueAge
	// away is set while the code has given its place up, or the run has booked one. The owner may have the ticket.
	away bool
	// Displaced is set if the queue has canceled the run.
	Displaced bool

	// Frees is set if the last grant said that the queue has [history.QueueLimits].FreeWhileWaiting.
	Frees bool
	// Idle is set from when the run gives its place up because it only waits, until it has one again; see idleplace.go.
	Idle bool
	// Unchecked is set while the run waits for a place that may not be the declared one; see placecheck.go.
	Unchecked bool
}

func placeFields(c *pack.Codec, v **Place) {
	n := 11
	if p := *v; p != nil && p.Unchecked {
		n = 18
	} else if p != nil && (p.Entry.Priority != 0 || p.Frees || p.Idle) {
		n = 17
	} else if p != nil && (p.Age != 0 || p.away || p.Displaced) {
		n = 14
	}
	rows.NestedField(c, *v != nil, n, func() {
		p := rows.OrNew(v)
		pack.Text(c, &p.Entry.Queue)
		pack.Text(c, &p.Entry.Key)
		rows.ValueField(c, &p.Entry.Limits)
		pack.Text(c, &p.Ticket.Run)
		pack.Number(c, &p.Ticket.Number)
		pack.Number(c, &p.State)
		pack.Number(c, &p.Decision)
		c.Time(&p.Since)
		c.Time(&p.Until)
		c.Bool(&p.Rewound)
		pack.Text(c, &p.Reason)
		pack.Number(c, &p.Age)
		c.Bool(&p.away)
		c.Bool(&p.Displaced)
		pack.Number(c, &p.Entry.Priority)
		c.Bool(&p.Frees)
		c.Bool(&p.Idle)
		c.Bool(&p.Unchecked)
	}, 11, 14, 17, 18)
}

func (p *Place) describe(l *line) {
	if p.LacksKey() {
		l.add("queue=%q key-unknown place=%s", p.Entry.Queue, p.State)
	} else if p != nil {
		l.add("queue=%q key=%q place=%s", p.Entry.Queue, p.Entry.Key, p.State)
		if p.Entry.Priority != 0 {
			l.add("priority=%d", p.Entry.Priority)
		}
		if p.Idle {
			l.add("idle")
		}
	}
}

// Waits reports whether the run has asked, and has no grant yet. p may be nil, as in all of its exported methods.
func (p *Place) Waits() bool { return p != nil && (p.State == PlaceAsked || p.State == PlaceReturning) }

// Has reports whether the run holds a place under a ticket, waits for one, or is away.
func (p *Place) Has(t history.Ticket) bool {
	return p != nil && (p.State != PlaceNone || p.away) && p.Ticket == t
}

// Queue returns the entry without the limits, or nil. The limits of a start are out of date later, and
// must not replace those of newer starts.
func (p *Place) Queue() *history.QueueEntry {
	if p == nil {
		return nil
	}
	return p.Entry.WithoutLimits()
}

// HasPlace reports whether a queue has admitted the instance.
func (r *Record) HasPlace() bool { return r.Place != nil && r.Place.State == PlaceHeld }

// AwaitsPlace reports whether nothing of the instance may run before its queue admits it.
func (r *Record) AwaitsPlace() bool {
	return r.Place != nil && (r.Place.State == PlaceAsked || r.StartArmed)
}

// IsStopped reports whether neither a turn nor an attempt of an activity may begin.
func (r *Record) IsStopped() bool { return r.IsSuspended() || r.AwaitsPlace() }

// MessageToQueue returns a message from an instance to the owner of its queue.
func MessageToQueue(a Address, body *history.QueueMessage, now time.Time) OutboxMessage {
	return OutboxMessage{Hub: a.Hub, From: a.ID, To: history.QueueOwner(body.Entry.Queue), Event: arrivedEvent(now, body)}
}

// AskForPlace makes the first ask of an instance that has not begun. The caller writes the record, and carries out
// the effects.
func AskForPlace(s Store, a Address, r *Record, now time.Time, mayRefuse bool) (fx Effects) {
	scheduled := r.StartArmed
	disarmStart(s, a, r)
	m := ask(a, r, PlaceAsked, now, &fx)
	m.OldLimits, m.MayRefuse, m.Age = scheduled, mayRefuse, r.scheduledAge()
	armDeadline(s, a, r, &fx)
	return fx
}

// AskInstead makes the ask that follows a [history.QueueRefer]. The caller writes the record, and sends the messages.
func AskInstead(a Address, r *Record, now time.Time) []OutboxMessage {
	var fx Effects
	m := ask(a, r, PlaceAsked, now, &fx)
	m.Again, m.MayRefuse = true, !r.Place.Rewound
	return fx.Sent
}

// AskAhead returns the ask with which an instance puts a run in line that it starts or rewinds with m, and notes that in m. So its
// starts keep their order. For a later start time, it is a booking.
// It returns nil if m is no such start, or if the run must ask by itself.
func AskAhead(m *OutboxMessage, now time.Time) (*OutboxMessage, error) {
	started, ok := m.Event.Body.(*history.ExecutionStarted)
	rewind, rewinds := m.Event.Body.(*history.ExecutionRewound)
	if rewinds {
		started, ok = rewind.Start, rewind.Start != nil
	}
	if !ok || started.Queue == nil || WhyNotQueued(Address{ID: m.To}, NewRecord(started, now)) != nil {
		return nil, nil
	}
	if started.ScheduledStart.After(now) {
		age := StartAge(started.ScheduledStart)
		if age == 0 {
			return nil, nil
		}
		return new(MessageToQueue(Address{Hub: m.Hub, ID: m.From}, &history.QueueMessage{
			Op: history.QueueBook, Entry: *started.Queue, Ticket: history.Ticket{Run: started.ExecutionID}, For: m.To, Tentative: true, Age: age,
			Orchestrator: history.QueueGroup(started.Name),
		}, now)), nil
	}
	note, err := m.Event.Note()
	if err != nil {
		return nil, err
	}
	note.Asked = true
	m.Event.Extra = note.Extra()
	again := rewinds || rows.IsAgain(m) || note.QueueAge != 0
	return new(MessageToQueue(Address{Hub: m.Hub, ID: m.From}, &history.QueueMessage{
		Op: history.QueueAsk, Entry: *started.Queue, Ticket: history.Ticket{Run: started.ExecutionID}, For: m.To,
		MayRefuse: !rewinds, Tentative: true, Age: note.QueueAge, Again: again, OldLimits: again, Orchestrator: history.QueueGroup(started.Name),
	}, now)), nil
}

// EnterQueue gives a new instance the ticket that was asked for before the instance existed. The
// caller writes the record, and carries out the effects.
func EnterQueue(s Store, a Address, r *Record, answer *history.QueueMessage, now time.Time) (fx Effects) {
	p := r.Place
	p.Ticket, p.State, p.Age, p.Frees = answer.Ticket, PlaceHeld, answer.Age, answer.Frees
	if answer.Op != history.QueueGrant {
		p.State, p.Since = PlaceAsked, now
		armDeadline(s, a, r, &fx)
	}
	return fx
}

// armDeadline arms the deadline of an execution that has not begun. Later, its code has a timer for that.
func armDeadline(s Store, a Address, r *Record, fx *Effects) {
	if !r.Deadline.IsZero() {
		r.Place.Until = rows.NormalTime(r.Deadline)
		t := r.Place.timer(a)
		rows.ArmTimer(s, t)
		fx.Armed = append(fx.Armed, t)
	}
}

func (p *Place) timer(a Address) Timer { return Timer{Due: p.Until, Address: a, Kind: PlaceTimer} }

// ask sends an ask with a new ticket. The caller may add to the message.
func ask(a Address, r *Record, state PlaceState, now time.Time, fx *Effects) *history.QueueMessage {
	p := r.Place
	p.Ticket.Number++
	p.State, p.Since, p.away = state, now, false
	m := &history.QueueMessage{Op: history.QueueAsk, Entry: p.Entry, Ticket: p.Ticket, OldLimits: true, Age: p.Age, Orchestrator: history.QueueGroup(r.Name)}
	fx.Sent = append(fx.Sent, MessageToQueue(a, m, now))
	return m
}

// stopWaiting forgets all that belongs to the wait for a place.
func (p *Place) stopWaiting(s Store, a Address, state PlaceState) {
	if !p.Until.IsZero() {
		s.Delete(p.timer(a).Key())
	}
	*p = Place{Entry: p.Entry, Ticket: p.Ticket, State: state, Age: p.Age, Displaced: p.Displaced, Frees: p.Frees}
}

// TakePlace records the grant for a run that waits, and writes the record. The caller carries out the effects. If the
// code waits for the grant, it also stores the outcome, in the same entry.
func TakePlace(s Store, a Address, r *Record, now time.Time) (fx Effects, outcome *history.PlaceGranted, err error) {
	was := *r.Place
	r.Place.stopWaiting(s, a, PlaceHeld)
	r.Updated = now
	fx.resumed = true
	var again *kept
	if was.Rewound {
		again = &kept{Reason: was.Reason}
	}
	if was.State == PlaceReturning {
		outcome = &history.PlaceGranted{TaskID: was.Decision}
	} else if err := errors.Join(sendHeldCalls(s, a, r, &fx), startHeldChildren(s, a, r, again, &fx)); err != nil {
		return fx, nil, err
	}
	setReady(s, a, r)
	return fx, outcome, writeRecord(s, a, r)
}

// ForgetTicket notes that the owner has refused the run, so that its end sends no release.
func ForgetTicket(s Store, a Address, r *Record) { r.Place.stopWaiting(s, a, PlaceNone) }

// releasePlace gives up the place, or the wait for it. end is nil if the run goes on.
func releasePlace(s Store, a Address, r *Record, t Turn, end *history.ExecutionCompleted, fx *Effects) (err error) {
	p := r.Place
	if p == nil || !p.Has(p.Ticket) {
		return nil
	}
	m := &history.QueueMessage{Op: history.QueueRelease, Entry: *p.Queue(), Ticket: p.Ticket, Away: end == nil}
	if p.away {
		m.Age = r.scheduledAge()
	}
	if end != nil && p.State != PlaceAsked {
		m.Strays, err = straysInPlace(s, a, r, t, end)
	} else if m.Away && r.repeated { // the code cannot know that an earlier attempt still runs
		m.Strays, r.repeated = r.strays.With(t.Ended), false
	}
	p.stopWaiting(s, a, PlaceNone)
	p.away = m.Away
	fx.Sent = append(fx.Sent, MessageToQueue(a, m, r.Updated))
	return err
}

// requestPlace asks for the place that the code wants back.
func requestPlace(a Address, r *Record, decision int32, fx *Effects) {
	ask(a, r, PlaceReturning, r.Updated, fx).Returning = true
	r.Place.Decision = decision
}

// carryPlace is called when the instance continues as new. The next execution must begin with a place.
func carryPlace(a Address, r *Record, fx *Effects) {
	switch p := r.Place; {
	case p == nil:
	case p.State == PlaceNone:
		ask(a, r, PlaceAsked, r.Updated, fx).Returning = true
	case p.State == PlaceReturning:
		p.State, p.Decision = PlaceAsked, 0
	}
}

// askAgain asks for the place that the code has where it runs on after a rewind or a fork. If it has given its place
// up there, it asks by itself.
func (w *rewinding) askAgain(fx *Effects) {
	if w.awaitCheck() || w.r.Place == nil {
		return
	}
	w.r.Place.Displaced = false
	if !w.forked {
		w.r.Place.Age = w.r.QueueAge()
	}
	switch state, decision := placeAtCut(w.Plan); state {
	case PlaceReturning:
		requestPlace(w.a, w.r, decision, fx)
	case PlaceHeld:
		if w.r.HasPlace() { // it has not ended
			return
		}
		if p, s := w.r.Place, w.asked; s != nil && s.Queue.Queue == p.Entry.Queue && s.Queue.Key == p.Entry.Key {
			p.Ticket, p.State, p.Since = history.Ticket{Run: s.ExecutionID}, PlaceAsked, w.now
		} else {
			ask(w.a, w.r, PlaceAsked, w.now, fx).Again = true
		}
		w.r.Place.Rewound, w.r.Place.Reason = !w.forked, w.reason
	}
}

// placeAtCut returns what the code has of its queue where it runs on, and the event since which it has that.
func placeAtCut(w *rewind.Plan) (state PlaceState, decision int32) {
	state = PlaceHeld
	for _, events := range w.Past.Rows[:w.Cut] {
		for _, e := range events {
			if next, ok := placeAfter(e.Body); ok {
				state, decision = next, e.ID
			}
		}
	}
	return state, decision
}

// placeAfter returns what the code has of its queue after an event, or false if the event is about something else.
func placeAfter(b history.Body) (PlaceState, bool) {
	switch b.(type) {
	case *history.PlaceReleased:
		return PlaceNone, true
	case *history.PlaceRequested:
		return PlaceReturning, true
	case *history.PlaceGranted:
		return PlaceHeld, true
	}
	return 0, false
}

// validatePlace reports why the decisions of an episode about its place cannot be recorded.
func validatePlace(r *Record, decided []history.Event) error {
	state := PlaceHeld
	if r.Place != nil {
		state = r.Place.State
	}
	for _, e := range decided {
		next, ok := placeAfter(e.Body)
		if !ok {
			continue
		}
		fits := state == PlaceHeld && next == PlaceNone || state == PlaceNone && next == PlaceReturning
		if r.Place == nil || !fits {
			return fmt.Errorf("%w: %s does not fit what the run has of a queue", ErrUnsupported, history.Describe(e))
		}
		state = next
	}
	return nil
}

// withQueueKey returns the options of an activity with the key of the run's queue as the default for fairness.
func withQueueKey(r *Record, o *history.TaskOptions) *history.TaskOptions {
	if r.Place.KnownQueue() == nil || r.Place.Entry.Key == "" || o != nil && o.FairnessKey != "" {
		return o
	}
	var keyed history.TaskOptions
	if o != nil {
		keyed = *o
	}
	keyed.FairnessKey = r.Place.Entry.Key
	return &keyed
}

// PlaceBytes returns how many bytes the queues of an instance and of its ancestors add to the rows of a decision.
func PlaceBytes(r *Record, decision history.Body) int {
	switch b := decision.(type) {
	case *history.TaskScheduled:
		if r.Place != nil {
			return len(r.Place.Entry.Key)
		}
	case *history.SubOrchestrationInstanceCreated:
		if !b.Detached {
			return len(r.placesAbove())
		}
	}
	return 0
}

// QueueAge returns the age with which a run in a queue comes back. If the owner has told it none, as before
// release 0.5, the time of its start stands in.
func (r *Record) QueueAge() history.QueueAge {
	return cmp.Or(r.Place.Age, max(history.QueueAge(r.Created.UnixNano()), r.scheduledAge()))
}

// BookPlace returns the booking of a new instance with a start time, if it needs one. The caller writes the record.
func BookPlace(a Address, r *Record, now time.Time) []OutboxMessage {
	p := r.Place
	if p == nil || r.scheduledAge() == 0 || WhyNotQueued(a, r) != nil {
		return nil
	}
	p.Ticket.Number++
	p.away = true
	return []OutboxMessage{MessageToQueue(a, &history.QueueMessage{Op: history.QueueBook, Entry: *p.Queue(), Ticket: p.Ticket, Age: r.scheduledAge(),
		Orchestrator: history.QueueGroup(r.Name)}, now)}
}

// scheduledAge returns the start time as an age, or 0 if there is none that fits.
func (r *Record) scheduledAge() history.QueueAge { return StartAge(r.ScheduledStart) }

// StartAge returns the age for which a run with a start time books, or 0 if it does not.
func StartAge(start time.Time) history.QueueAge {
	if n := start.UnixNano(); n > 0 && time.Unix(0, n).Equal(start) {
		return history.QueueAge(n)
	}
	return 0
}
