package partition

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// applyContinued records a turn after which the instance continues as new. Decisions that
// concern other instances are carried out, but the old execution keeps at most its history.
func applyContinued(s Store, a Address, r *Record, t Turn, end *history.ExecutionCompleted) (fx Effects, err error) {
	if err := takeMessages(s, a, r, t.Messages); err != nil {
		return fx, err
	}
	unpark(s, a, r)
	disarmStart(s, a, r)
	r.Updated = t.Began
	for _, e := range t.Episode.Decided[:len(t.Episode.Decided)-1] {
		switch e.Body.(type) {
		case *history.TaskScheduled, *history.TaskCanceled, *history.TaskCancelRequested, *history.TimerCreated, *history.TimerCanceled, *history.LocalTaskRun:
			if !r.IsClaiming() || rewind.KindOf(e.Body) == "" {
				continue // they end with the execution
			}
		}
		if err := decide(s, a, r, e, Turn{Began: t.Began, Episode: t.Episode}, &fx); err != nil {
			return fx, err
		}
	}
	if r.IsClaiming() {
		if err := newGuarded(s, a, r, t, &fx).end(t.Episode.Decided[len(t.Episode.Decided)-1]); err != nil {
			return fx, err
		}
	}
	if r.Worker != nil {
		t.Episode.CustomStatus = nil // as the Durable Task protocol wants it
	}
	if !t.OnlySetup {
		if err := setCustomStatus(s, a, r, t.Episode.CustomStatus); err != nil {
			return fx, err
		}
	}
	setTags(s, a, r, t.Episode.Tags)
	err = continueAsNew(s, a, r, t, end, &fx)
	return fx, err
}

// continueAsNew replaces an execution by the next one of its instance, in the same entry. It
// retires the history, deletes everything pending, and changes the record to that of the next
// execution. The inbox then has the start of the next execution, what the episode carries to
// it, and the waiting messages. Those that are stored already are not written again, because
// there may be many.
func continueAsNew(s Store, a Address, r *Record, t Turn, end *history.ExecutionCompleted, fx *Effects) error {
	fx.Continued = firstMessages(r, t, end)
	if err := carryStarts(s, a, r, t, fx.Continued); err != nil {
		return err
	}
	started, status := fx.Continued[0].Event.Body.(*history.ExecutionStarted), history.Running
	if t.OnlySetup {
		started.ScheduledStart, status = r.ScheduledStart, r.Status
	}
	notePendingStrays(a, r, t)
	hasFormer, err := keepFormerChildren(s, a, r, t)
	if err != nil {
		return err
	}
	waiting, err := keepWaiting(s, a, r, t.Waiting, fx)
	if err != nil {
		return err
	}
	if err := abandonChildren(s, a, r, nil, fx); err != nil {
		return err
	}
	if err := releaseEntities(s, a, r, fx); err != nil {
		return err
	}
	stored := r.Stored
	r.Stored = 0 // so that the inbox is not deleted
	if err := deletePending(s, a, r); err != nil {
		return err
	}
	toCheck := r.checksForNext()
	earlier, err := retireHistory(s, a, r, t, toCheck)
	if err != nil {
		return err
	}
	fx.Returned = nil // nothing waits for them
	if err := forgetKept(s, a, r); err != nil {
		return err
	}
	next := NewRecord(started, t.Began)
	next.Status, next.Created, next.NextMessage, next.Prepended = status, r.Created, r.NextMessage, r.Prepended
	next.FirstExecution, next.Ready, next.CustomStatus, next.Stored, next.Listing = r.StartedAs(), r.Ready, r.CustomStatus, stored, r.Listing
	next.StoredBytes, next.counted, next.Place = r.StoredBytes, r.counted, r.Place
	next.Streams, next.strays, next.BelowSaga, next.Earlier = r.Streams, r.strays, r.BelowSaga, earlier
	next.repeated, next.rewoundUpdates = r.repeated, r.rewoundUpdates
	next.Writer, next.Releases.Last, next.Releases.Others = r.Writer, r.Releases.Last, r.Releases.Others
	next.Ancestors, next.FirstCreated, next.ForkOf, next.HasBatch = r.Ancestors, r.FirstCreated, r.ForkOf, r.HasBatch
	next.EndingChildren, next.isSetUp = hasFormer, t.OnlySetup && status != history.Pending
	next.Chosen, next.Input, next.ParentRun = r.Chosen, r.Input, r.ParentRun
	next.inherited, next.moreInherited = r.inherited, r.moreInherited
	next.FollowsUnclear, next.FollowsEdition = r.FollowsUnclear, t.Episode.Worker != nil && r.editionWith(t.Episode.Decided) > 0
	next.Restarts, next.checks, next.Above = r.Restarts, toCheck, r.Above
	if status == history.Pending || r.Parent != nil && r.Parent.Operation == "" { // it has not begun, or its parent waits for it
		next.Caller, next.Home = r.Caller, r.Home
	}
	if fx.Continued[0].Event.Extra, err = NextGeneration(s, t.Secret, a, next, r); err != nil {
		return err
	}
	canceled := !r.CancelRequested.IsZero()
	*r = *next
	if t.NewPlace {
		askForNewPlace(s, a, r, canceled, fx)
	} else {
		carryPlace(a, r, fx)
	}
	storeFirst(s, a, r, fx.Continued, carriedLimit(t.Episode))
	for _, m := range waiting {
		if m.Number != 0 && m.Event.Body.Kind() == history.KindExecutionCancelRequested {
			noteArrival(s, a, r, m)
		}
	}
	return StoreMessages(s, a, r, waiting)
}

// JustContinued reports whether the instance has continued as new, and has had no turn since.
func (r *Record) JustContinued() bool {
	return r.Episodes == 0 && r.HistoryOf == "" && r.FirstExecution != ""
}

// InFirstExecution reports whether the instance is known not to have continued as new.
func (r *Record) InFirstExecution() bool {
	return r.AdoptedInFirst || r.historyOwner() == r.StartedAs()
}

// firstMessages returns the messages with which the next execution begins.
func firstMessages(r *Record, t Turn, end *history.ExecutionCompleted) []*InboxMessage {
	bodies := []history.Body{&history.ExecutionStarted{
		Name: r.Name, Version: cmp.Or(end.NextVersion, r.Version), Input: end.Result, ExecutionID: history.NextExecution(r.Execution),
		Parent: r.Parent, Trace: r.Trace, Tags: r.Tags, Deadline: r.Deadline, Queue: r.Place.Queue(),
	}}
	if t.Episode.Cancel != nil {
		bodies = append(bodies, t.Episode.Cancel)
	}
	messages := make([]*InboxMessage, len(bodies))
	for i, b := range bodies {
		messages[i] = &InboxMessage{Event: arrivedEvent(t.Began, b)}
	}
	for _, e := range t.Episode.CarriedMessages() {
		if e.Time.IsZero() || e.Time.After(t.Began) {
			e.Time = t.Began
		}
		messages = append(messages, &InboxMessage{Event: e})
	}
	return messages
}

// keepWaiting returns the waiting messages that the next execution gets, and drops the others.
func keepWaiting(s Store, a Address, r *Record, waiting []*InboxMessage, fx *Effects) (kept []*InboxMessage, err error) {
	rewrite := slices.ContainsFunc(waiting, hasOldNumber)
	fx.Dropped = fx.Dropped[:0]
	for i, m := range waiting {
		keep := outlivesExecution(m.Event.Body)
		switch {
		case m.Number != 0 && keep && !rewrite: // stays where it is
		case m.Number != 0:
			if keep {
				if err := RestorePayload(s, a, m); err != nil {
					return nil, err
				}
			}
			if err := deleteSource(s, a, r, m); err != nil {
				return nil, err
			}
			m.Number, m.Pieces = 0, 0
		case m.OutboxNumber != 0:
			DeleteDelivered(s, a.Partition, m)
		}
		if keep {
			kept = append(kept, m)
		} else {
			fx.Dropped = append(fx.Dropped, i)
		}
	}
	return kept, nil
}

// outlivesExecution reports whether a message is for the instance, not for one execution.
func outlivesExecution(b history.Body) bool {
	switch b.(type) {
	case *history.EventRaised, *history.UpdateRequested, *history.ExecutionCancelRequested:
		return true
	}
	return false
}

// hasOldNumber reports whether a message was stored by an older version, whose numbers leave no
// room before them. Then the stored messages are written again behind the first ones.
func hasOldNumber(m *InboxMessage) bool { return m.Number != 0 && m.Number < middleNumber/2 }

// storeFirst stores the first messages of an execution, before those that are in the inbox. At
// most inline bytes of each are in the entry itself.
func storeFirst(s Store, a Address, r *Record, first []*InboxMessage, inline int) {
	if r.Stored == 0 {
		for _, m := range first {
			storeMessage(s, a, r, m, r.nextNumber(), inline)
		}
		return
	}
	r.Prepended += int64(len(first))
	for i, m := range first {
		storeMessage(s, a, r, m, middleNumber-uint64(r.Prepended)+uint64(i), inline)
	}
}

// Events and updates that are carried to the next execution are usually in the entry itself.
// If they are more than littleCarried together, only the first briefCarried bytes of each are;
// the rest is written ahead.
const (
	littleCarried = 4 << 20
	briefCarried  = 1 << 10
)

// carriedLimit returns how many bytes of each carried event and update are in the entry itself.
func carriedLimit(ep history.Episode) int {
	sum := 0
	for _, e := range ep.Carried {
		sum += len(e.Input)
	}
	for _, u := range ep.CarriedUpdates {
		sum += len(u.Input)
	}
	if sum > littleCarried {
		return briefCarried
	}
	return rows.UnsplitBytes
}

// CarriedInlineBytes returns how many bytes the carried events and updates of an episode take in the
// entry itself.
func CarriedInlineBytes(a Address, ep history.Episode) int {
	const overhead = 64 // of a row, besides its key, its marker's key and its payload
	each, sum := carriedLimit(ep), 0
	row := 2*len(inboxKey(a, 0)) + overhead
	for _, e := range ep.Carried {
		sum += min(len(e.Input), each) + len(e.Name) + e.Trace.Bytes() + history.TagBytes(e.Tags) + row
	}
	for _, u := range ep.CarriedUpdates {
		sum += min(len(u.Input), each) + len(u.Name) + history.TagBytes(u.Tags) + row
	}
	return sum
}
