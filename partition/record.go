package partition

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/schedule"
)

// Record is the record of an instance. It is small: input and output are in the history.
type Record struct {
	Execution      history.ExecutionID
	Name           string
	Version        string
	Status         history.Status
	Created        time.Time
	Updated        time.Time
	Completed      time.Time // zero until it ended
	ScheduledStart time.Time // zero: at once
	// LastID is the highest ID of a decision so far, or [history.NoID].
	LastID int32
	// Ready is set while the instance is in the ready list.
	Ready bool
	// StartArmed is set while the timer of a scheduled start is armed.
	StartArmed bool
	Parked     Parked
	// LetFail is set if an operator wants the failure that had parked the instance; see [LetFail].
	LetFail bool
	// CustomStatus is 0 if there is no custom status, and otherwise 1 more than its size. Older programs write a hash.
	CustomStatus uint64
	Tags         map[string]string
	Trace        history.Trace
	// Parent gets the outcome of the execution. Nil: there is no parent.
	Parent *history.ParentInstance
	// Deadline is when the orchestration is canceled if it has not ended. Zero: never. It
	// stays the same when the instance continues as new.
	Deadline time.Time
	// Entity is only set if the instance is an entity.
	Entity *Entity
	// Listing is where the instance stands in the lists of instances.
	Listing Listing
	// LockedSince is when an entity was locked, for people. Zero: it is not locked, or an older release has
	// written the record. It is not in Entity, because older releases refuse more fields there.
	LockedSince time.Time
	// Worker is set if workers run the execution. Go programs cannot continue it then.
	Worker *history.WorkerState
	// Place is what the instance has of its queue. Nil: it is in none.
	Place *Place
	// Streams counts its streams. They stay when it continues as new.
	Streams StreamUse
	// pinnedTags name the tags that an operator has set or removed, sorted. The code of this execution cannot change them.
	pinnedTags []string
	checks     *checks // see tocheck.go; nil: there are none
	counted    int64   // what the list of the instance counts as its size; not stored, see countedSize

	// The other fields, by feature; see recordgroups.go.
	HistoryUse
	OpenWork
	InboxUse
	Messages
	Ending
	Suspension
	Rewinds
	Lineage
	Rules
	Routing
	Releases ReleaseNames
	Looks    Looks
}

// setTags replaces the tags if the code has changed them. An episode has all tags that its code knows, so those of an
// operator are added again. They give way if all together are too large, because a start must be able to hold them.
func setTags(s Store, a Address, r *Record, tags map[string]string) {
	if tags == nil || maps.Equal(tags, r.Tags) {
		return
	}
	if at, ok := r.Tags[schedule.TimeTag]; ok { // the code of a fork does not know it
		tags = maps.Clone(tags)
		tags[schedule.TimeTag] = at
	}
	if len(r.pinnedTags) > 0 {
		all := maps.Clone(tags)
		for _, name := range r.pinnedTags {
			delete(all, name)
			if value, ok := r.Tags[name]; ok {
				all[name] = value
			}
		}
		if history.TagBytes(all) <= history.MaxTagsBytes {
			tags = all
		} else {
			r.pinnedTags = nil
		}
	}
	replaceTags(s, a, r, tags)
}

// PinTags sets and removes tags for an operator. If the record would grow too large, it changes nothing and says why.
func PinTags(s Store, a Address, r *Record, set map[string]string, remove []string) (refusal error) {
	tags, pinned := map[string]string{}, slices.AppendSeq(slices.Clone(r.pinnedTags), maps.Keys(set))
	maps.Copy(tags, r.Tags)
	maps.Copy(tags, set)
	for _, name := range remove {
		if _, ok := tags[name]; ok {
			delete(tags, name)
			pinned = append(pinned, name)
		}
	}
	slices.Sort(pinned)
	pinned = slices.Compact(pinned)
	if size := history.TagBytes(tags); size > history.MaxTagsBytes && size > history.TagBytes(r.Tags) {
		return fmt.Errorf("the instance would have tags of %d bytes; at most %d are allowed", size, history.MaxTagsBytes)
	}
	if size := len(strings.Join(pinned, "")); size > history.MaxTagsBytes {
		return fmt.Errorf("the names of all tags that were changed by hand would have %d bytes; at most %d are allowed", size, history.MaxTagsBytes)
	}
	r.pinnedTags = pinned
	replaceTags(s, a, r, tags)
	s.Set(a.RecordKey(), r.Encode()) // its place in the lists stays
	return nil
}

// replaceTags never changes the old map, which answers may share.
func replaceTags(s Store, a Address, r *Record, tags map[string]string) {
	before := r.terms()
	r.Tags = tags
	reindex(s, a, r, before, r.terms())
}

// ReadRecord returns the record of an instance, or nil if there is none.
func ReadRecord(r Reader, a Address) (*Record, error) {
	value, err := r.Get(a.RecordKey())
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", a, err)
	}
	if value == nil {
		return nil, nil
	}
	record, err := DecodeRecord(value)
	if err == nil {
		err = catchUp(r, a, record)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", a, err)
	}
	return record, nil
}

// StartedAs returns the execution with which the instance was started.
func (r *Record) StartedAs() history.ExecutionID {
	if r.FirstExecution != "" {
		return r.FirstExecution
	}
	return r.Execution
}

// StoredAs returns the name of the history in its keys.
func (r *Record) StoredAs() history.ExecutionID {
	if r.compact {
		return shortName(r.historyOwner())
	}
	return r.historyOwner()
}

// historyOwner returns the execution that has begun the history.
func (r *Record) historyOwner() history.ExecutionID {
	if r.HistoryOf != "" {
		return r.HistoryOf
	}
	return r.Execution
}

// IsExecution reports whether a message to execution e is meant for the instance as it is now. Others
// know the instance by its first execution or by the present one.
func (r *Record) IsExecution(e history.ExecutionID) bool {
	return e == r.Execution || e == r.FirstExecution && e != ""
}

// KeyPrefix returns what the idempotency keys of an instance's activities begin with. Those of a part belong to its batch.
func KeyPrefix(a Address, r *Record) string {
	if builtin.IsPart(r.Name) && r.Parent != nil {
		a.ID = r.Parent.Instance
	}
	return string(a.Hub) + "/" + string(a.ID) + "/"
}

// depth returns how many orchestrations wait above the instance.
func (r *Record) depth() int32 {
	if r.Parent == nil {
		return 0
	}
	return r.Parent.Depth
}

// String describes the record in one line.
func (r *Record) String() string {
	l := line{}
	l.add("%s %s %s episodes=%d events=%d", r.Name, r.Execution, r.Status, r.Episodes, r.Events)
	l.number("activities", r.Activities)
	l.number("limited", r.Limited)
	l.number("timers", r.Timers)
	l.number("children", r.Children)
	l.flag("ending-children", r.EndingChildren)
	l.number("held-children", r.HeldChildren)
	l.number("calls", r.Calls)
	l.number("sections", r.Sections)
	l.number("stored", r.Stored)
	if r.Entity != nil {
		l.number("stored-bytes", r.StoredBytes)
	}
	l.number("before", r.Prepended)
	l.number("buffered", r.Buffered)
	l.number("unread", int64(r.Unread))
	l.number("unlisted-updates", int64(r.unlistedUpdates))
	if len(r.Awaits) > 0 {
		l.add("awaits=%q", r.Awaits)
	}
	if len(r.Updates) > 0 {
		l.add("updates=%q", r.Updates)
	}
	if len(r.Tags) > 0 {
		l.add("tags=%q", r.Tags)
	}
	if len(r.pinnedTags) > 0 {
		l.add("pinned=%q", r.pinnedTags)
	}
	if !r.CancelRequested.IsZero() {
		l.add("cancel=%q", r.CancelReason)
	}
	if r.Entity != nil {
		r.Entity.describe(&l, r.ScheduledBytes)
	}
	if !r.Suspended.IsZero() {
		l.add("suspended=%q", r.SuspendReason)
	}
	l.flag("suspends-children", r.SuspendsChildren)
	l.flag("only-above", r.OnlyAbove)
	if r.Above.By != "" {
		l.add("above=%q", r.Above.By)
	}
	l.number("to-check", int64(len(r.ToCheck())))
	l.flag("keeps-unread", r.keepsUnread)
	l.number("edition", int64(r.Edition))
	l.flag("follows-edition", r.FollowsEdition)
	if all := r.Releases.allReleases(); len(all) > 0 {
		l.add("releases=%q", all)
	}
	l.flag("overrun", r.Overrun != nil)
	l.number("dropped-events", r.DroppedEvents)
	l.number("kept", r.Kept)
	l.flag("claiming", r.IsClaiming())
	l.number("held", r.HeldBack())
	l.number("earlier", int64(len(r.Earlier)))
	r.Place.describe(&l)
	l.number("streams", r.Streams.Count)
	l.number("writers", r.Streams.Open)
	l.flag("on-worker", r.Worker != nil)
	l.flag("quiet", r.Quiet)
	l.flag("let-fail", r.LetFail)
	l.flag("adopted-in-first", r.AdoptedInFirst)
	l.flag("has-batch", r.HasBatch)
	l.flag("set-up", r.isSetUp)
	l.number("bound-once", int64(len(r.boundOnce)))
	l.flag("was-unclear", r.WasUnclear)
	l.flag("follows-unclear", r.FollowsUnclear)
	l.flag("ready", r.Ready)
	if r.StartArmed {
		l.time("starts", r.ScheduledStart)
	}
	if r.Parked.Cause != NotParked {
		l.add("parked=%s", r.Parked.Cause)
	}
	return l.String()
}
