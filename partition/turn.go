package partition

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Turn is what [ApplyTurn] records: one step of an instance.
type Turn struct {
	// Began is the orchestrator's clock in the episode.
	Began time.Time
	// Ended is the partition's clock after the episode.
	Ended time.Time
	// Messages are those that the episode took, oldest first.
	Messages []*InboxMessage
	// Waiting are the messages that have arrived since.
	Waiting []*InboxMessage
	// Refusals are the replies to the updates that the episode does not record. Only [FindImpasse] reads them.
	Refusals []*history.UpdateCompleted
	// Untaken are the accepted events among them, if the turn ends the instance.
	Untaken []*InboxMessage
	// Episode is what was decided.
	Episode history.Episode
	// ByServer is set if the server decided, not an orchestrator. Then the custom status, the
	// tags and what the code waits for stay the same.
	ByServer bool
	// Strays stand for other episodes, whose results are ignored. They may be in a local activity.
	Strays []history.Stray
	// LostUntil is set if the turn ends the run. A turn that was not recorded may have given the code an update
	// that was sent, or has arrived, up to this time.
	LostUntil time.Time
	// Payloads lets the turn store large payloads once. With nil, it stores them whole.
	Payloads *PayloadCache
	// Sketches are those that [PayloadBases.LongRows] has made already. They only save time.
	Sketches Sketches
	// NotBegun has the activities that never began, among those for which the episode starts a grace.
	NotBegun map[int32]bool
	// OnlyQueued is set if no code of the instance has ever run. If the turn ends it, its parent is told so.
	OnlyQueued bool
	// Restored is set if a backup has brought the instance back, so it may have done more than its history says.
	Restored bool
	// OnlySetup is set if the turn gives an execution that has not begun what its orchestrator declares. The status stays.
	OnlySetup bool
	// NewPlace is set if [ChangePlace] has given the instance another place, for which the turn asks.
	NewPlace bool
	// Caller is the release that the pending activities of the turn note as theirs; 0: none.
	Caller uint64
	// KeepExecutions is that of the task hub, if the episode continues as new.
	KeepExecutions int
	// NotesQuiet is set if the code of the episode lacks recorded steps.
	NotesQuiet bool
	// Compact makes an execution compact if this is its first turn; see steps.go. It needs [CompactLevel].
	Compact bool
	// Secret is that of the cluster, for the seed of the next execution.
	Secret history.Secret
	// Overtaken is the [history.Note].Overtaken that the episode has got.
	Overtaken []history.EventCount

	choices     *history.Guard     // set if an operator has decided since the last turn
	items       []history.ItemSpan // see [history.Note].Published
	keepsEvents bool               // that of the [history.Batch] of an entity
}

// Effects are what the caller of [ApplyTurn] must do.
type Effects struct {
	// The first group belongs to the turn itself. The caller must handle it before it commits
	// the entry.

	// Sent are messages to other instances, in the order of the decisions. The caller writes
	// them to the outbox in the same entry, see [WriteOutbox].
	Sent []OutboxMessage
	// Dropped are the indexes in Turn.Waiting of messages that nothing waits for any more. Their
	// rows are deleted. The caller discards them.
	Dropped []int
	// Continued is set if the instance continued as new. It has the stored messages with which
	// the next execution begins. The caller puts them before the messages of Turn.Waiting that
	// were not dropped. Those are stored too.
	Continued []*InboxMessage
	// Row is the stored form of the events that were recorded. It is nil if the instance
	// continued as new. If Turn.Payloads is set, it takes a [HistoryReader] and the rows in Payloads to decode it.
	Row      []byte
	Payloads []history.PayloadRow
	// Returned are outcomes that the instance has kept since it was rewound, and the failures of
	// invalid calls. They are in its inbox now. The caller puts them behind the waiting messages.
	Returned []*InboxMessage
	// EndOfPause is in the inbox now if the episode has paused. The caller puts it before the waiting messages.
	EndOfPause *InboxMessage

	// The second group happens after the commit. These are only hints: a new leader finds all
	// of it in the state.

	// Tasks are the activities to run.
	Tasks []Task
	// Canceled are the activities whose results the code does not need any more. If Ended or
	// Continued is set, the caller cancels all activities of the execution, listed or not.
	Canceled []*history.TaskCanceled
	// AskedToEnd are the activities that have got a [history.TaskCancelRequested], with their new rows.
	AskedToEnd []Task
	// Armed are the timers that were armed.
	Armed []Timer
	// Replied are the replies to updates, except those in Refused; see [history.Note].Refuses.
	Replied, Refused []*history.UpdateCompleted
	// Withheld are the events that a rewind has dropped. The caller keeps them for people, in the same entry.
	Withheld []history.FailedSignal
	// Ended is set if the execution ended.
	Ended bool

	ending      map[history.InstanceID]bool // see [Effects.endingChildren]
	again       *kept                       // what the instance has kept of the decision that is carried out
	askedBytes  int                         // see [maxAskedBytes]
	heldBytes   int                         // see [littleHeldBytes]
	onlyQueued  bool                        // that of the turn
	leftNothing bool                        // that of the note for the parent
	resumed     bool                        // the decisions are from before a rewind or a fork
	retries     []history.CodeRetry         // they tell which children are further tries
	since       time.Time                   // for the rows of steps; see waitsince.go
	lone        lonePlan
	kept        *keptSearch // nil until the turn needs it

	otherReplies []history.PlannedStep // the first that differ from those before a rewind
}

// Task is an activity that was scheduled.
type Task struct {
	ID        int32
	Scheduled *history.TaskScheduled // after a rewind or a fork, nil if its input must be read from the history
	Activity  *Activity
}

// ApplyTurn records a turn whose episode is valid, and changes the record.
func ApplyTurn(s Store, a Address, r *Record, t Turn) (Effects, error) {
	r.compact = r.compact || t.Compact && r.Episodes == 0 && r.HistoryOf == ""
	before := progressOf(r)
	r.Worker, r.UntriedIn = cmp.Or(t.Episode.Worker, r.Worker), 0
	noteRelease(r, t)
	r.noteHome(t)
	if err := r.noteChecks(s, a, t); err != nil {
		return Effects{}, err
	}
	if err := noteEarlyBatch(s, a, r, t); err != nil {
		return Effects{}, err
	}
	r.noteQuiet(&t)
	r.limitRefusals(&t)
	if err := r.Releases.noteReleaseNames(&t); err != nil {
		return Effects{}, err
	}
	if err := noteStrays(a, r, t); err != nil {
		return Effects{}, err
	}
	if err := settleItems(s, a, r, t); err != nil {
		return Effects{}, err
	}
	if err := applyItems(s, a, r, &t); err != nil {
		return Effects{}, err
	}
	claiming := r.IsClaiming()
	if claiming {
		if err := newGuarded(s, a, r, t, nil).begin(); err != nil {
			return Effects{}, err
		}
		if r.guard.decided {
			t.choices, r.guard.decided = r.guard.choices, false
		}
	}
	if end := t.Episode.Completion(); end != nil && end.Status == history.ContinuedAsNew {
		return applyContinued(s, a, r, t, end)
	}
	fx := Effects{since: t.beginOfWaits()}
	if err := restoreForRewind(s, a, t); err != nil {
		return fx, err
	}
	events := recordedEvents(t)
	r.keepStarts(events, t)
	if err := recordEpisode(s, a, r, events, t, &fx); err != nil {
		return fx, err
	}

	step, isStep := asPlainStep(fx.Row, events)
	if err := takeTurn(s, a, r, t, step, &fx); err != nil {
		return fx, err
	}
	if err := noteUnseenUpdates(s, a, r, t, &fx); err != nil {
		return fx, err
	}
	unpark(s, a, r)
	r.LetFail = r.LetFail && !endsFailure(t.Episode)
	disarmStart(s, a, r)
	if r.Status == history.Pending {
		r.Status = history.Running
	}
	r.Updated, r.parkedSince = t.Began, time.Time{}
	for _, e := range t.Episode.Decided {
		if err := decide(s, a, r, e, t, &fx); err != nil {
			return fx, err
		}
		r.LastID = max(r.LastID, e.ID) // if the server ended the execution, there is no ID
	}
	if r.IsClaiming() {
		g := newGuarded(s, a, r, t, &fx)
		if goesOn, err := g.finish(); err != nil {
			return fx, err
		} else if !goesOn { // it parks in that turn; see FindImpasse
			g.addEmptyTurn()
		}
	}
	if !fx.Ended {
		if err := startHeldChildren(s, a, r, nil, &fx); err != nil {
			return fx, err
		}
	}
	r.Edition = r.editionWith(t.Episode.Decided)
	if d := t.Episode.Decided; len(d) > 0 && d[0].ID == 0 && !r.InFirstExecution() {
		r.RanksOvertaken = !d[0].Seed().IsZero() // older code gets no history whose record of the rules has a seed
	}
	r.Episodes++
	r.Events += int64(len(events))
	if !t.ByServer {
		if err := setCustomStatus(s, a, r, t.Episode.CustomStatus); err != nil {
			return fx, err
		}
		setTags(s, a, r, t.Episode.Tags)
		r.noteUntaken(t)
		setAwaits(r, t)
		if err := setRetries(s, a, r, t.Episode.Retries); err != nil {
			return fx, err
		}
	}
	if fx.Ended {
		if err := endExecution(s, a, r, t, &fx); err != nil {
			return fx, err
		}
	}
	if err := markReturned(r, fx.Returned, claiming); err != nil {
		return fx, err
	}
	for _, m := range fx.Returned {
		storeMessage(s, a, r, m, r.nextNumber(), rows.UnsplitBytes)
	}
	if r.Looks.noteLooks(t.Episode); t.Episode.Paused() {
		fx.EndOfPause = &InboxMessage{Event: arrivedEvent(t.Began, history.OrchestratorStarted{})}
		storeFirst(s, a, r, []*InboxMessage{fx.EndOfPause}, rows.UnsplitBytes)
	}
	setReady(s, a, r)
	if isStep {
		return fx, writeAfterStep(s, a, r, before, step)
	}
	return fx, writeRecord(s, a, r)
}

// recordedEvents returns the events that the history gets: the begin of the episode, what it
// took, and what it decided.
func recordedEvents(t Turn) []history.Event {
	events := make([]history.Event, 0, 1+len(t.Messages)+len(t.Episode.Decided))
	events = append(events, arrivedEvent(t.Began, history.OrchestratorStarted{}))
	var releases []string
	if name := t.Episode.ReleaseName; name != "" && slices.ContainsFunc(t.Episode.Decided, func(e history.Event) bool { return e.Body.Kind() == history.KindLocalTaskRun }) {
		releases = []string{name}
	}
	if releases != nil || t.Episode.Left != nil || t.Episode.Guarded || t.choices != nil || t.items != nil || t.Overtaken != nil {
		events[0].Extra = history.Note{Left: t.Episode.Left, Guarded: t.Episode.Guarded, Guard: t.choices, Published: t.items, Overtaken: t.Overtaken, Releases: releases}.Extra()
	}
	for _, m := range t.Messages {
		if !m.EndsPause() {
			events = append(events, m.Recorded())
		}
	}
	for _, e := range t.Episode.Decided {
		e.Time = t.Began
		events = append(events, e)
	}
	return events
}

// arrivedEvent returns an event that does not record a decision.
func arrivedEvent(at time.Time, body history.Body) history.Event {
	return history.Event{ID: history.NoID, Time: at, Body: body}
}

// takeMessages deletes the rows from which the messages of a turn come.
func takeMessages(s Store, a Address, r *Record, messages []*InboxMessage) error {
	for _, m := range messages {
		if err := deleteSource(s, a, r, m); err != nil {
			return err
		}
		noteArrival(s, a, r, m)
	}
	return nil
}

// decide carries out one decision, unless a rewind has its outcome or holds it back.
func decide(s Store, a Address, r *Record, e history.Event, t Turn, fx *Effects) error {
	fx.again = nil
	if failure := refusedCall(r, e); failure != nil {
		fx.Returned = append(fx.Returned, failure)
		return nil
	}
	if r.MayRepeat() {
		if done, err := useKept(s, a, r, e, t, fx); done || err != nil {
			return err
		}
	}
	if r.guard != nil {
		if done, err := newGuarded(s, a, r, t, fx).intercept(e); done || err != nil {
			return err
		}
	}
	return carryOut(s, a, r, e, t, fx)
}

// carryOut does what a decision asks for.
func carryOut(s Store, a Address, r *Record, e history.Event, t Turn, fx *Effects) error {
	switch body := e.Body.(type) {
	case *history.TaskScheduled:
		return scheduleActivity(s, a, r, e.ID, body, t, fx)
	case *history.TaskCanceled:
		if r.HistoryOf != "" { // the result may be a kept one, whose row and key are gone
			if err := keepCanceledReply(s, a, r, body.TaskID, t, fx); err != nil {
				return err
			}
		}
		return cancelActivity(s, a, r, body, t.Waiting, fx)
	case *history.TaskCancelRequested:
		return askActivityToEnd(s, a, body, t.Ended, fx)
	case *history.TimerCreated:
		startTimer(s, a, r, e.ID, body, t, fx)
	case *history.TimerCanceled:
		return cancelTimer(s, a, r, body.TimerID, t.Waiting, fx)
	case *history.SubOrchestrationInstanceCreated:
		fx.retries = t.Episode.Retries
		return startChild(s, a, r, e, r.Episodes, fx)
	case *history.SubOrchestrationInstanceCanceled:
		if body.Instance != "" {
			fx.Sent = append(fx.Sent, messageTo(a, r, body.Instance, "", &history.ExecutionCancelRequested{Reason: body.Reason}))
			return nil
		}
		if body.Request {
			return askChildToEnd(s, a, r, body, fx)
		}
		return cancelChild(s, a, r, body.TaskID, t.Waiting, fx)
	case *history.EventSent:
		return sendEvent(s, a, r, e, t.keepsEvents || r.tracksMessagesIn(t), fx)
	case *history.UpdateCompleted:
		return recordDecidedReply(s, a, r, e, fx)
	case *history.EntityOperationSignaled:
		fx.Sent = append(fx.Sent, signalMessage(a, r, body))
	case *history.EntityOperationCalled:
		callEntity(s, a, r, e.ID, body, fx)
	case *history.EntityOperationCanceled:
		if err := keepCanceledReply(s, a, r, body.TaskID, t, fx); err != nil {
			return err
		}
		return cancelCall(s, a, r, body.TaskID, t.Waiting, fx)
	case *history.EntityLockRequested:
		requestLock(s, a, r, e.ID, body, fx)
	case *history.EntityUnlockSent:
		return releaseLock(s, a, r, body.TaskID, t.Waiting, fx)
	case *history.PlaceReleased:
		return releasePlace(s, a, r, t, nil, fx)
	case *history.PlaceRequested:
		requestPlace(a, r, e.ID, fx)
	case *history.ExecutionCompleted:
		if err := releasePlace(s, a, r, t, body, fx); err != nil { // first, so that the parent's next child finds it free
			return err
		}
		r.Status = body.Status
		r.Completed = t.Began
		note, err := e.Note()
		if err != nil {
			return err
		}
		// An execution that the code does not know may have acted for the same step of the parent.
		hasPast := t.Restored || !r.InFirstExecution() || len(r.Restarts) > 0 || r.WasUnclear || r.FollowsUnclear
		fx.Ended, fx.onlyQueued, fx.leftNothing = true, t.OnlyQueued, note.LeftNothing && !hasPast
		notePendingStrays(a, r, t)
		tellParent(a, r, body, fx)
	}
	return nil
}

// dropOutcome deletes the outcome of a decision if it is among the waiting messages, because the
// code does not wait for it any more.
func dropOutcome(s Store, a Address, r *Record, decision int32, waiting []*InboxMessage, fx *Effects) error {
	fx.Returned = slices.DeleteFunc(fx.Returned, func(m *InboxMessage) bool {
		of, _ := history.OutcomeOf(m.Event.Body)
		return of == decision
	})
	for i, m := range waiting {
		if of, ok := history.OutcomeOf(m.Event.Body); !ok || of != decision {
			continue
		}
		fx.Dropped = append(fx.Dropped, i)
		switch {
		case m.Number != 0:
			if err := deleteSource(s, a, r, m); err != nil {
				return err
			}
		case m.OutboxNumber != 0:
			DeleteDelivered(s, a.Partition, m)
		}
	}
	return nil
}

// endExecution deletes everything that an instance still has pending when it ends.
func endExecution(s Store, a Address, r *Record, t Turn, fx *Effects) error {
	r.Awaits, r.Updates, r.namedSince, r.Retries, r.bases = nil, nil, nil, nil, nil
	if r.Overrun = nil; !r.CleansUp() || r.Status != history.Completed { // otherwise nothing would show that it came too late
		r.CancelRequested, r.CancelReason = time.Time{}, ""
	}
	if err := endSuspension(s, a, r, t, fx); err != nil {
		return err
	}
	if err := keepUntaken(s, a, r, t); err != nil {
		return err
	}
	if err := keepForRewind(s, a, r, t, fx); err != nil {
		return err
	}
	if err := forgetFormerChildren(s, a, r); err != nil {
		return err
	}
	if err := abandonChildren(s, a, r, recursiveTermination(t.Messages), fx); err != nil {
		return err
	}
	if err := releaseEntities(s, a, r, fx); err != nil {
		return err
	}
	if err := deletePending(s, a, r); err != nil {
		return err
	}
	fx.Dropped = fx.Dropped[:0]
	for i, m := range t.Waiting {
		fx.Dropped = append(fx.Dropped, i)
		if m.OutboxNumber != 0 {
			DeleteDelivered(s, a.Partition, m)
		}
	}
	return nil
}

// recursiveTermination returns the termination that the children get too, or nil.
func recursiveTermination(messages []*InboxMessage) *history.ExecutionTerminated {
	for _, m := range messages {
		if end, ok := m.Event.Body.(*history.ExecutionTerminated); ok && end.Recurse {
			return end
		}
	}
	return nil
}
