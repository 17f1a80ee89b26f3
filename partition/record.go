package partition

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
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
	// Episodes is how many rows the history has, Events how many events they contain.
	Episodes int64
	Events   int64
	// LastID is the highest ID of a decision so far, or [history.NoID].
	LastID int32
	// Activities, Timers and Children count the pending rows of the execution.
	Activities int64
	Timers     int64
	Children   int64
	// Stored counts the messages in the inbox. NextMessage is the number of the next one.
	// An execution never uses a number twice.
	Stored      int64
	NextMessage uint64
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
	// Awaits are the names of the external events that the code waits for. Buffered counts
	// the events in the history that no wait has taken.
	Awaits   []string
	Buffered int64
	// FirstExecution is the one with which the instance was started, if it has continued as new
	// since. The parent knows the instance by it.
	FirstExecution history.ExecutionID
	// Deadline is when the orchestration is canceled if it has not ended. Zero: never. It
	// stays the same when the instance continues as new.
	Deadline time.Time
	// Updates are the names of the updates that the code handles.
	Updates []string
	// Calls counts the calls of entities without an answer, Sections the critical sections
	// that were not left.
	Calls    int64
	Sections int64
	// Entity is only set if the instance is an entity.
	Entity *Entity
	// CancelRequested is when the orchestration was asked to end, for CancelReason. Zero: it
	// was not asked, or it has ended.
	CancelRequested time.Time
	CancelReason    string
	// Limited counts the pending activities that must begin or end in time. Each of them has
	// up to two timers more than the others.
	Limited int64
	// StoredBytes is the size of the payloads in the inbox, ScheduledBytes that of the scheduled
	// operations of an entity.
	StoredBytes    int64
	ScheduledBytes int64
	// Prepended counts the messages that were put before the stored ones, see middleNumber.
	Prepended int64
	// EndingChildren is set while a child that was asked to end may still run. HeldChildren counts
	// the children that wait for the end of such a one.
	EndingChildren bool
	HeldChildren   int64
	// Listing is where the instance stands in the lists of instances.
	Listing Listing
	// Bytes is the size of the history, or of the state of an entity; see size.go.
	Bytes int64
	// Suspended is when the instance was suspended, for SuspendReason. Zero: it is not suspended.
	// Status is then the one to which it returns.
	Suspended     time.Time
	SuspendReason string
	// SuspendsChildren is set if its own suspension covers its children. Above is the suspension of an ancestor that
	// covers it. OnlyAbove is set if it is suspended for that alone. See suspendedfamily.go.
	SuspendsChildren, OnlyAbove bool
	Above                       history.SuspendedAbove
	// HistoryOf is the execution under whose ID the history is stored, if the instance was rewound
	// since. Empty: it is Execution.
	HistoryOf history.ExecutionID
	// Untaken are the oldest of the Buffered events and updates, for people. The events stay after the end.
	Untaken []history.Untaken
	// Kept counts the decisions that the instance made before it was rewound, see kept.go.
	Kept int64
	// LockedSince is when an entity was locked, for people. Zero: it is not locked, or an older release has
	// written the record. It is not in Entity, because older releases refuse more fields there.
	LockedSince time.Time
	// Worker is set if workers run the execution. Go programs cannot continue it then.
	Worker *history.WorkerState
	// Retries are the oldest steps that the code tries again, for people.
	Retries []history.CodeRetry
	// Skipped are the newest events and updates that the code has skipped, for people. They stay after the end.
	Skipped []history.Untaken
	// BufferedBytes is the payload of what Buffered counts. Releases before 0.4 left it 0. After the end, it is the
	// count of reserveUntaken.
	BufferedBytes int64
	// Place is what the instance has of its queue. Nil: it is in none.
	Place *Place
	// Streams counts its streams. They stay when it continues as new.
	Streams StreamUse
	// Saved is how many bytes the history saves because it stores large payloads once. SavedSent is the part of that
	// in what the code has sent.
	Saved, SavedSent int64
	// Writer is the [history.Batch].Writer of an entity's state, or the release of the last turn; see noteRelease.
	Writer uint64
	// Undone is the choice of the last rewind. It holds for the children that are rewound with the instance.
	Undone history.Undone
	// UntriedIn is the epoch of a leader that knew that the local attempt behind the pause had not begun; 0: none.
	UntriedIn uint64
	// strays are what a sub-orchestration has left running so far. They stay when it continues as new or is rewound.
	strays *history.Strays
	// repeated is set in a queue once an activity has succeeded while an earlier attempt may run, until a release has
	// said so.
	repeated bool
	// hasSaga is set once the history shows a saga, and BelowSaga for the descendants of such a run; see belowsaga.go.
	hasSaga, BelowSaga bool
	// Look is the [history.Episode.Look] of the last turn. Looked are the earlier ones since the code has last waited.
	Look   string
	Looked []string
	// Restarts are the runs before this one, oldest first.
	Restarts []history.RestartedRun
	// Unread and OldestUnread are those of the last [history.Episode], for an end without the code. No limit counts them.
	// After a rewind or a fork, they come from recallUntaken.
	Unread       int
	OldestUnread []history.Untaken
	// unlistedUpdates is how many of the Buffered are updates, if Untaken is full of events.
	unlistedUpdates int
	// Caller is the Writer of the orchestration that has started this one, at that time.
	Caller uint64
	// Earlier are the executions before this one whose histories are kept, oldest first.
	Earlier []Earlier
	// AdoptedInFirst keeps [Record.InFirstExecution] true after [Adopt] has replaced FirstExecution.
	AdoptedInFirst bool
	// WasUnclear is set for a child whose outcome was unknown before its last rewind. FollowsUnclear is set if a
	// [history.Note].Unclear has named another run: this one cannot learn what that has done, so its parent gets no
	// clear failure.
	WasUnclear, FollowsUnclear bool
	// Edition is the number of the rules that the history records; 0: none. See oldrules.go.
	Edition int
	// FollowsEdition is set if a worker of an SDK has run the execution before this one, which had such a record.
	FollowsEdition bool
	// Overrun is the failure with which the run must end after its cleanup, because it has exceeded a limit.
	// DroppedEvents counts the events that had no room since. Both need [Record.CleansUp].
	Overrun       *history.Failure
	DroppedEvents int64
	// Release names the release that ran the orchestrator last. OtherReleases have run earlier turns, attempts or children. They
	// stay when the run continues as new or is rewound, and are not changed in place.
	Release       string
	OtherReleases []string
	// Home names the release of Go workers that has made the inputs of a run that stays with its release: that of its
	// last recorded turn, or else of its parent or original.
	Home string
	// Backlog is that of the last [history.Episode].
	Backlog []history.Untaken
	// inherited are the newest events that replaced runs have not taken; moreInherited counts the others.
	inherited     []history.Untaken
	moreInherited int64
	// EditionUnknown is set if the execution has ended before its first turn.
	EditionUnknown bool
	// Quiet is set if code that lacks recorded steps has taken the last turn; see quiet.go.
	Quiet bool
	// Generation tells the executions with this ID apart; see generations.go.
	Generation int64
	// Chosen is set if somebody has chosen the ID. Input then stands for the input of a client's start, and ParentRun is
	// the [history.Note].Run of a child's. All three stay when the run continues as new; see usedids.go.
	Chosen    bool
	Input     history.InputDigest
	ParentRun uint64
	// rewoundUpdates is when the newest update was sent that the code may have taken before a rewind; see
	// refusedupdates.go. It stays when the run continues as new.
	rewoundUpdates time.Time
	// unseenUpdates are the updates in the history that the code has not taken. After the end, they are those that the
	// server has refused. They need [Record.TracksMessages].
	unseenUpdates history.Unseen
	// keepsUnread is set while an ended run stays for the events that it has not read; see unread.go.
	keepsUnread bool
	// Ancestors are some orchestrations above the parent, and FirstCreated is when the oldest run began that this one has
	// replaced; see ancestors.go.
	Ancestors    []history.InstanceID
	FirstCreated time.Time
	// unreadEvents are the events in the history that the code has not seen, if they are too many for Untaken.
	unreadEvents history.Unseen
	// RanksOvertaken is set after a continue-as-new if all code that can replay the history knows [history.Note].Overtaken.
	RanksOvertaken bool
	// pinnedTags name the tags that an operator has set or removed, sorted. The code of this execution cannot change them.
	pinnedTags []string

	checks *checks // see tocheck.go; nil: there are none
	guard  *guard  // see guard.go; nil: the execution has had no rewind, or only one without a guard

	bases []payloadBase // see payloadbases.go

	counted int64 // what the list of the instance counts as its size; not stored, see countedSize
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

// StoredAs returns the execution under whose ID the history is stored.
func (r *Record) StoredAs() history.ExecutionID {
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
	if all := r.allReleases(); len(all) > 0 {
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
