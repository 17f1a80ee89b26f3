package partition

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// The first turn of a run may only set it up: it continues as new with the version, the queue and the tags that its
// orchestrator declares, and the run stays pending.
//
// If the partition knows that the orchestrator declares a queue, a start without one asks there for a place with the
// [history.UnknownKey]. That place is granted at once. It gives the run its age, and holds later starts back. The run
// releases it in its first turn, after it has asked for its real place. No event of its history shows it.

// NeedsVersion reports whether the next turn may give the instance a default version: it has none, and has not begun,
// or was rewound to its start and has done nothing.
func NeedsVersion(r *Record) bool {
	return r.Version == "" && (isBeforeFirstTurn(r) || r.Episodes == 0 && r.Status == history.Pending)
}

// NeedsSetup reports whether the next turn may give the instance a queue and tags. The execution that such a turn
// begins is not set up again, even if the code computes other ones each time.
func NeedsSetup(r *Record, level int) bool {
	return isBeforeFirstTurn(r) || level >= history.SetupLevel && continuedByCode(r)
}

func isBeforeFirstTurn(r *Record) bool {
	return r.Episodes == 0 && r.InFirstExecution() && (r.Status == history.Pending || !r.MayRepeat())
}

// continuedByCode reports whether the orchestrator has continued as new, and has had no turn since.
func continuedByCode(r *Record) bool {
	return r.JustContinued() && !r.InFirstExecution() && r.Status != history.Pending && !r.isSetUp
}

// OnlySetsUp returns [Turn].OnlySetup for an episode that sets a run up.
func OnlySetsUp(r *Record) bool { return r.Status == history.Pending || continuedByCode(r) }

// LacksKey reports whether the run waits for a worker to compute its key.
func (p *Place) LacksKey() bool { return p != nil && p.Entry.LacksKey() }

// KnownQueue is [Place.Queue] for users: it is nil until the key is known.
func (p *Place) KnownQueue() *history.QueueEntry {
	if p.LacksKey() {
		return nil
	}
	return p.Queue()
}

// WhyNotSetUp returns the failure of a run that cannot take what its first episode has computed, or nil.
func WhyNotSetUp(a Address, r *Record, s *history.Setup) *history.Failure {
	if s.Failure != nil || s.Queue == nil || r.Place.Queue().SameKey(s.Queue) {
		return s.Failure
	}
	return WhyNotQueued(a, &Record{Place: &Place{Entry: *s.Queue}, Parent: r.Parent})
}

// ChangePlace takes from a run what it has of a queue, and returns the release. With an entry, the turn must set the
// run up, and have NewPlace. It then asks under a ticket above lastTicket, and the release must be sent after that ask.
func ChangePlace(s Store, a Address, r *Record, to *history.QueueEntry, lastTicket uint64, now time.Time) (release []OutboxMessage) {
	old := cmp.Or(r.Place, &Place{Ticket: history.Ticket{Run: r.StartedAs()}})
	r.Place = old
	age := r.QueueAge()
	if continuedByCode(r) { // it has a new input, so it counts as a new start
		age = 0
	}
	release = giveUpTicket(s, a, r, now)
	if r.Place = nil; to != nil {
		r.Place = &Place{Entry: *to, Ticket: history.Ticket{Run: old.Ticket.Run, Number: max(lastTicket, old.Ticket.Number)}, Age: age}
	}
	return release
}

// askForNewPlace makes the ask that follows [ChangePlace]. A run that was canceled waits beyond its deadline, because
// its code needs the place to clean up.
func askForNewPlace(s Store, a Address, r *Record, canceled bool, fx *Effects) {
	m, pending := ask(a, r, PlaceAsked, r.Updated, fx), r.Status == history.Pending
	if m.OldLimits, m.MayRefuse, m.Again = false, pending, !pending && !r.isSetUp; pending || r.isSetUp && !canceled {
		armDeadline(s, a, r, fx)
	}
}

// giveUpTicket releases the ticket of a run that has not begun, if it has one.
func giveUpTicket(s Store, a Address, r *Record, now time.Time) []OutboxMessage {
	p := r.Place
	if !p.Has(p.Ticket) {
		return nil
	}
	p.stopWaiting(s, a, PlaceNone)
	return []OutboxMessage{MessageToQueue(a, &history.QueueMessage{Op: history.QueueRelease, Entry: *p.Queue(), Ticket: p.Ticket}, now)}
}

// StepAside lets later starts pass a run whose key cannot be computed for a reason of its own. The run keeps its age.
// One that waits for its start time holds nobody back yet. The caller writes the record, and sends the messages.
func StepAside(s Store, a Address, r *Record, now time.Time) []OutboxMessage {
	if !r.Place.LacksKey() || r.Place.State == PlaceNone || r.Status != history.Pending {
		return nil
	}
	return giveUpTicket(s, a, r, now)
}

// HoldsOnlyThisRun reports whether a run is parked for a reason of its own. A release that is away during a canary is
// none: a restart of its workers must not change the order.
func (p Parked) HoldsOnlyThisRun() bool {
	ofTheRun := []reason.Code{reason.UnknownVersion, reason.OtherVersions, reason.KeptForRelease, reason.WorkerRefused}
	return p.Cause != NotParked && (p.Cause != Unbound || slices.Contains(ofTheRun, p.Why.Code))
}

// Enroll gives a run a ticket with the unknown key if it was started before the partition knew of its queue. Its age is
// the time of that start. The caller writes the record, and sends the messages. There are none if the run needs no ticket.
func Enroll(s Store, a Address, r *Record, queue string, lastTicket uint64, now time.Time) []OutboxMessage {
	if r.Status != history.Pending || r.Place != nil || !isBeforeFirstTurn(r) || r.IsSuspended() || r.Parked.HoldsOnlyThisRun() {
		return nil
	}
	r.Place = &Place{Entry: history.QueueEntry{Queue: queue, Key: history.UnknownKey}, Ticket: history.Ticket{Run: r.StartedAs(), Number: lastTicket}}
	if r.StartArmed && r.ScheduledStart.After(now) {
		if r.scheduledAge() == 0 {
			r.Place = nil
		}
		return BookPlace(a, r, now)
	}
	disarmStart(s, a, r) // its timer may have fired already
	r.Place.Age = r.QueueAge()
	var fx Effects
	ask(a, r, PlaceHeld, time.Time{}, &fx)
	fx.Sent[0].Event.Time = now
	return fx.Sent
}

// PendingAfter returns the next pending runs of an orchestrator behind a position, at most so many.
func PendingAfter(r Reader, partition uint32, hub history.TaskHub, name string, after history.ListPosition, most int) ([]history.ListPosition, error) {
	var page []history.ListPosition
	for _, stands := range []bool{false, true} { // a run may move from one list to the other between two pages
		from, to := ListRange(partition, List{hub, name, ListingOf(history.Pending, stands)}, after)
		full := len(page) + most
		err := Scan(r, from, to, func(key, _ []byte) (bool, error) {
			_, p, err := ParseListKey(key)
			page = append(page, p)
			return len(page) < full, err
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(page, func(a, b history.ListPosition) int {
		return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID))
	})
	return page[:min(len(page), most)], nil
}
