package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// These types group the fields of a [Record] by feature. They do not show in the stored form; see recordform.go.

// HistoryUse says how large the history is.
type HistoryUse struct {
	// Episodes is how many rows the history has, Events how many events they contain.
	Episodes int64
	Events   int64
	// Bytes is the size of the history, or of the state of an entity; see size.go.
	Bytes int64
	// Saved is how many bytes the history saves because it stores large payloads once. SavedSent is the part of that
	// in what the code has sent.
	Saved, SavedSent int64
	bases            []payloadBase // see payloadbases.go
	// compact is set if the keys of the history are short, its rows are packed, the record is sparse, and steps may
	// leave rows out; see steps.go.
	compact bool
}

// OpenWork is what the execution has begun, and what has no outcome yet.
type OpenWork struct {
	// Activities, Timers and Children count the pending rows of the execution.
	Activities int64
	Timers     int64
	Children   int64
	// Calls counts the calls of entities without an answer, Sections the critical sections
	// that were not left.
	Calls    int64
	Sections int64
	// Limited counts the pending activities that must begin or end in time. Each of them has
	// up to two timers more than the others.
	Limited int64
	// EndingChildren is set while a child that was asked to end may still run. HeldChildren counts
	// the children that wait for the end of such a one.
	EndingChildren bool
	HeldChildren   int64
	// Retries are the oldest steps that the code tries again, for people.
	Retries []history.CodeRetry
	// parkedSince is when the code could first not take the next turn; see waitsince.go.
	parkedSince time.Time
	// UntriedIn is the epoch of a leader that knew that the local attempt behind the pause had not begun; 0: none.
	UntriedIn uint64
	// strays are what a sub-orchestration has left running so far. They stay when it continues as new or is rewound.
	strays *history.Strays
	// repeated is set in a queue once an activity has succeeded while an earlier attempt may run, until a release has
	// said so.
	repeated bool
}

// InboxUse counts the messages that no turn has taken yet.
type InboxUse struct {
	// Stored counts the messages in the inbox. NextMessage is the number of the next one.
	// An execution never uses a number twice.
	Stored      int64
	NextMessage uint64
	// StoredBytes is the size of the payloads in the inbox, ScheduledBytes that of the scheduled
	// operations of an entity.
	StoredBytes    int64
	ScheduledBytes int64
	// Prepended counts the messages that were put before the stored ones, see middleNumber.
	Prepended int64
}

// Messages says which events and updates the code waits for, and which it has not taken.
type Messages struct {
	// Awaits are the names of the external events that the code waits for. Buffered counts
	// the events in the history that no wait has taken.
	Awaits   []string
	Buffered int64
	// Updates are the names of the updates that the code handles.
	Updates []string
	// namedSince has the begin of each wait in Awaits, and then in Updates; see waitsince.go.
	namedSince []time.Time
	// Untaken are the oldest of the Buffered events and updates, for people. The events stay after the end.
	Untaken []history.Untaken
	// Skipped are the newest events and updates that the code has skipped, for people. They stay after the end.
	Skipped []history.Untaken
	// BufferedBytes is the payload of what Buffered counts. Releases before 0.4 left it 0. After the end, it is the
	// count of reserveUntaken.
	BufferedBytes int64
	// Unread and OldestUnread are those of the last [history.Episode], for an end without the code. No limit counts them.
	// After a rewind or a fork, they come from recallUntaken.
	Unread       int
	OldestUnread []history.Untaken
	// unlistedUpdates is how many of the Buffered are updates, if Untaken is full of events.
	unlistedUpdates int
	// Backlog is that of the last [history.Episode].
	Backlog []history.Untaken
	// inherited are the newest events that replaced runs have not taken; moreInherited counts the others.
	inherited     []history.Untaken
	moreInherited int64
	// rewoundUpdates is when the newest update was sent that the code may have taken before a rewind; see
	// refusedupdates.go. It stays when the run continues as new.
	rewoundUpdates time.Time
	// unseenUpdates are the updates in the history that the code has not taken. After the end, they are those that the
	// server has refused. They need [Record.TracksMessages].
	unseenUpdates history.Unseen
	// keepsUnread is set while an ended run stays for the events that it has not read; see unread.go.
	keepsUnread bool
	// unreadEvents are the events in the history that the code has not seen, if they are too many for Untaken.
	unreadEvents history.Unseen
}

// Ending says why the run must end after its cleanup.
type Ending struct {
	// CancelRequested is when the orchestration was asked to end, for CancelReason. Zero: it
	// was not asked, or it has ended.
	CancelRequested time.Time
	CancelReason    string
	// Overrun is the failure with which the run must end after its cleanup, because it has exceeded a limit.
	// DroppedEvents counts the events that had no room since. Both need [Record.CleansUp].
	Overrun       *history.Failure
	DroppedEvents int64
}

// Suspension says who has suspended the instance, and why.
type Suspension struct {
	// Suspended is when the instance was suspended, for SuspendReason. Zero: it is not suspended.
	// Status is then the one to which it returns.
	Suspended     time.Time
	SuspendReason string
	// SuspendsChildren is set if its own suspension covers its children. Above is the suspension of an ancestor that
	// covers it. OnlyAbove is set if it is suspended for that alone. See suspendedfamily.go.
	SuspendsChildren, OnlyAbove bool
	Above                       history.SuspendedAbove
}

// Rewinds is what rewinds have left in the record.
type Rewinds struct {
	// HistoryOf is the execution under whose ID the history is stored, if the instance was rewound
	// since. Empty: it is Execution.
	HistoryOf history.ExecutionID
	// Kept counts the decisions that the instance made before it was rewound, see kept.go.
	Kept int64
	// Undone is the choice of the last rewind. It holds for the children that are rewound with the instance.
	Undone history.Undone
	// WasUnclear is set for a child whose outcome was unknown before its last rewind. FollowsUnclear is set if a
	// [history.Note].Unclear has named another run: this one cannot learn what that has done, so its parent gets no
	// clear failure.
	WasUnclear, FollowsUnclear bool
	// boundOnce names the activities of which a call has had [Activity].BoundOnce, because no event says that.
	boundOnce []string
	guard     *guard // see guard.go; nil: the execution has had no rewind, or only one without a guard
}

// Lineage ties the run to its start, to the runs before it, and to those above it.
type Lineage struct {
	// FirstExecution is the one with which the instance was started, if it has continued as new
	// since. The parent knows the instance by it.
	FirstExecution history.ExecutionID
	// Restarts are the runs before this one, oldest first.
	Restarts []history.RestartedRun
	// Earlier are the executions before this one whose histories are kept, oldest first.
	Earlier []Earlier
	// AdoptedInFirst keeps [Record.InFirstExecution] true after [Adopt] has replaced FirstExecution.
	AdoptedInFirst bool
	// isSetUp is set if a turn has set this execution up after the code had continued as new; see [NeedsSetup].
	isSetUp bool
	// Generation tells the executions with this ID apart; see generations.go.
	Generation int64
	// Chosen is set if somebody has chosen the ID. Input then stands for the input of a client's start, and ParentRun is
	// the [history.Note].Run of a child's. All three stay when the run continues as new; see usedids.go.
	Chosen    bool
	Input     history.InputDigest
	ParentRun uint64
	// Ancestors are some orchestrations above the parent, and FirstCreated is when the oldest run began that this one has
	// replaced; see ancestors.go.
	Ancestors    []history.InstanceID
	FirstCreated time.Time
	// ForkOf is the instance from which this one was forked. It stays when the run continues as new.
	ForkOf history.InstanceID
	// HasBatch is set if it has started a batch. It stays when the run continues as new or is rewound; see noteBatch.
	HasBatch bool
}

// Rules says which rules apply to the history, and what the code that runs it can do.
type Rules struct {
	// Only release 0.6 reads these. It sets hasSaga once the history shows a saga. With BelowSaga, it does not rewind a child
	// unasked if the history above is gone. This release tracks no sagas, so each child gets that while 0.6 may come back.
	hasSaga, BelowSaga bool
	// Edition is the number of the rules that the history records; 0: none. See oldrules.go.
	Edition int
	// FollowsEdition is set if a worker of an SDK has run the execution before this one, which had such a record.
	FollowsEdition bool
	// EditionUnknown is set if the execution has ended before its first turn.
	EditionUnknown bool
	// Quiet is set if code that lacks recorded steps has taken the last turn; see quiet.go.
	Quiet bool
	// RanksOvertaken is set after a continue-as-new if all code that can replay the history knows [history.Note].Overtaken.
	RanksOvertaken bool
}

// Routing says to which release of the code the work of the run belongs.
type Routing struct {
	// Writer is the [history.Batch].Writer of an entity's state, or the release of the last turn; see noteRelease.
	Writer uint64
	// Caller is the Writer of the orchestration that has started this one, at that time.
	Caller uint64
	// Home names the release of Go workers that has made the inputs of a run that stays with its release: that of its
	// last recorded turn, or else of its parent or original.
	Home string
}
