package partition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An instance is rewound in three steps. Its history loses the end, from the episode on in which the
// first failure arrived that still matters, or the operator's step began; see package rewind. What had arrived since goes back to the inbox,
// without the failures. What the code waited for at that moment is pending again. Then the code runs
// on from there. What it decided after that moment is kept; see kept.go.
//
// The rest of the history stays where it is, under the ID of the old execution. The new one has another
// ID, so that late results of the old one are refused.

// maxRewound bounds the rows of a rewind that cannot be staged, and maxResentBytes the payloads that it sends in its entry.
// maxKeptChildren bounds the IDs in its event.
const (
	maxRewound      = 30_000
	maxResentBytes  = 16 << 20
	maxKeptChildren = 250_000
)

// RewindOptions say how an instance is rewound.
type RewindOptions struct {
	Reason string
	Undone history.Undone
	// Asked is the start by which a parent wants the instance again, if [AskAhead] has asked for it.
	Asked *history.ExecutionStarted
	// Adoption is how its parent wants it again; nil: in the usual way, or not at all.
	Adoption *history.Adoption
	// Guard has the operator's choices; nil: there are none.
	Guard *history.Guard
	// Below are the points in its children, and Job and Point are for [history.EarlierExecution].
	Below []history.ChildPoint
	Job   history.InstanceID
	Point string
	// Followed is that of its own [history.ChildPoint].
	Followed bool
	// Declared is the queue that its orchestrator declares, or "".
	Declared string
	// Search asks a forecast for all children.
	Search bool
	// WithParent is set if its parent wants the instance again. It then forgets a cancellation.
	WithParent bool
	// BelowRerunLevel is set until the cluster has [history.RerunLevel]. Then only a failure can be the point, and
	// [Record].Earlier does not get the old execution.
	BelowRerunLevel bool
	// Waits reports whether the row of an activity says that no node has got its present attempt. Nil: none does.
	Waits func(*Activity) bool

	forecast bool // nothing will be written
	staged   bool // see stagedrewind.go
}

// Rewind lets an instance run on from before its failure, or from another step. If it has not ended, all its messages
// must be stored. The caller carries out the effects, and then gives the instance a turn. If the error is an
// [history.ErrNotRewindable], nothing is written. A run that [IsLarge] needs [RewindStaged], if the cluster has the level.
func Rewind(s Store, a Address, r *Record, o RewindOptions, now time.Time) (fx Effects, err error) {
	w, err := planRewind(s, a, r, o)
	if err != nil {
		return fx, err
	}
	w.Store, w.now, w.pause, w.reason = s, now, now.Sub(r.Completed), o.Reason
	if !r.Status.Ended() {
		w.stopTime()
	}
	if !o.BelowRerunLevel {
		fx.since = now // which needs the same format level
		if err := cmp.Or(w.keepExecution(), w.markUnseen()); err != nil {
			return fx, err
		}
		last := &r.Earlier[len(r.Earlier)-1]
		last.Job, last.Point = o.Job, o.Point
	}
	if !r.Status.Ended() {
		if err := w.stop(&fx); err != nil {
			return fx, err
		}
	}
	r.Undone, w.asked, w.declaredQueue = o.Undone, o.Asked, o.Declared
	if f := failureForParent(a, w.Past.End); r.Parent != nil && f != nil && f.OutcomeUnclear() && w.Past.ActedSince(0) {
		r.WasUnclear = true // its parent may want it for an earlier try, which has failed clearly
	}
	if err := cmp.Or(w.forgetLate(), w.forgetUnsent()); err != nil {
		return fx, err
	}
	if err := forgetGroups(s, r, triesPrefix(a, r.Execution), rows.KeptPrefix(a, untakenGroup)); err != nil {
		return fx, err
	}
	if err := w.keepDecisions(); err != nil {
		return fx, err
	}
	if err := w.keepItems(); err != nil {
		return fx, err
	}
	w.r.forgetDismissed()
	w.keepChecks()
	if err := w.shorten(); err != nil {
		return fx, err
	}
	if err := w.keepTries(); err != nil {
		return fx, err
	}
	if err := w.moveProgress(); err != nil {
		return fx, err
	}
	if err := w.markSeenUpdates(); err != nil {
		return fx, err
	}
	w.noteRewoundUpdates()
	w.returnMessages()
	if err := w.dropMessages(&fx); err != nil {
		return fx, err
	}
	if err := w.raiseGuard(); err != nil {
		return fx, err
	}
	if err := w.resume(&fx); err != nil {
		return fx, err
	}
	if r.HeldBack() > 0 {
		if err := newGuarded(s, a, r, Turn{Began: now}, &fx).setClock(true); err != nil {
			return fx, err
		}
	}
	setReady(s, a, r)
	return fx, writeRecord(s, a, r)
}

// rewinding is an instance that is being rewound.
type rewinding struct {
	Store
	a Address
	r *Record
	*rewind.Plan
	sizes  []historySize   // see [storedPast]
	extra  []byte          // of the event of the rewind
	late   map[int32]*kept // outcomes that came too late for the history
	unsent map[int32]*kept // see guardunsent.go
	now    time.Time
	pause  time.Duration // since the end; timers stood still
	reason string
	forked bool // the instance is a new fork, and repeats nothing
	staged bool // see [RewindOptions]
	// holdsAll is set if the open work waits for the first turn, even if there is nothing to claim.
	holdsAll bool
	// untaken are the events that were in the inbox at the end, or came later.
	untaken []history.Event
	movable []movableUpdate
	// children keep their generated IDs.
	children []history.KeptChild
	progress leftProgress
	refusals refusals
	lostItems
	asked         *history.ExecutionStarted // see [RewindOptions]
	declaredQueue string                    // likewise
}

// shorten deletes the end of the history, and makes the record that of a running instance.
func (w *rewinding) shorten() error {
	if err := unlist(w, w.a, w.r); err != nil {
		return err
	}
	r := w.r
	if err := cutHistory(w, w.a, r, w.Cut); err != nil {
		return err
	}
	r.HistoryOf, r.FirstExecution, r.Execution = r.historyOwner(), r.StartedAs(), history.RewoundExecution(r.Execution)
	r.Status, r.Completed, r.Updated = history.Running, time.Time{}, w.now
	if !r.Deadline.IsZero() {
		r.Deadline = r.Deadline.Add(w.pause)
	}
	r.Buffered, r.BufferedBytes, r.Untaken, r.unseenUpdates = 0, 0, nil, nil
	r.setHistorySize(w.sizes[w.Cut])
	return r.recall(w.Past.Rows[:w.Cut])
}

// recall sets what the record says about the history with which a rewind or a fork begins.
func (r *Record) recall(rows [][]history.Event) error {
	r.Episodes, r.Events, r.LastID, r.Edition, r.EditionUnknown = int64(len(rows)), 0, history.NoID, 0, false
	r.CancelRequested, r.CancelReason = time.Time{}, ""
	for _, events := range rows {
		r.Edition = cmp.Or(r.Edition, history.EditionIn(events))
		r.Events += int64(len(events))
		for _, e := range events {
			r.LastID = max(r.LastID, e.ID)
			if b, ok := e.Body.(*history.ExecutionCancelRequested); ok && r.CancelRequested.IsZero() {
				r.CancelRequested, r.CancelReason = e.Time, b.Reason
			}
		}
	}
	r.Looks.recallLooks(rows)
	return r.recallUntaken(rows)
}

// returnMessages puts what had arrived back into the inbox, without the failures, the refused updates, and what is dropped.
func (w *rewinding) returnMessages() {
	for _, u := range w.reopenedUpdates() {
		acceptUpdate(w, w.a, w.r, u) // so its repetitions wait
	}
	rewound := arrivedEvent(w.now, &history.ExecutionRewound{Reason: w.reason, Execution: w.r.Execution, Failure: w.Past.FailureText(), Children: w.children})
	rewound.Extra = w.extra
	messages := []history.Event{rewound}
	dropStarts := func(forked bool) {
		for i, e := range messages {
			if losesStart(e, forked) {
				messages[i].Extra = nil
			}
		}
	}
	for _, events := range w.Past.Rows[w.Cut:] {
		for _, e := range events {
			switch b := e.Body.(type) {
			case *history.ExecutionStarted:
				started := *b
				started.Deadline, e.Body = w.r.Deadline, &started // the code sets its timer again, so it needs the moved deadline
				messages = append([]history.Event{e}, messages...)
			case *history.ExecutionRewound:
				if b.Fork != "" {
					dropStarts(true)
					messages = append([]history.Event{e}, messages...)
				}
			case *history.EventRaised:
				messages = append(messages, e)
			case *history.UpdateRequested:
				if !w.isRefused(b) {
					messages = append(messages, e)
				}
			}
			if of, ok := history.OutcomeOf(e.Body); ok && w.IsReturned(w.Past.Decisions[of]) {
				messages = append(messages, *w.Past.Decisions[of].Outcome) // a later try may have replaced e
			}
		}
	}
	for _, d := range w.Past.InDecidedOrder() {
		if w.IsReturned(d) && d.OutcomeRow == int64(len(w.Past.Rows)) { // it came too late for the history
			messages = append(messages, *d.Outcome)
		}
	}
	dropStarts(false)
	w.untaken = slices.DeleteFunc(w.untaken, w.Drops)
	messages = append(slices.DeleteFunc(messages, w.Drops), w.untaken...)
	inline := rows.UnsplitBytes
	if copiedBytes(messages) > littleCarried {
		inline = briefCarried
	}
	for _, e := range messages {
		storeMessage(w, w.a, w.r, &InboxMessage{Event: e}, w.r.nextNumber(), inline)
	}
}

// copiedBytes returns the size of the payloads, notes and recorded attempts in events.
func copiedBytes(events []history.Event) int {
	n := history.PayloadBytes(events)
	for _, e := range events {
		n += history.AttemptBytes(e.Body) + len(e.Extra)
	}
	return n
}

// resume makes everything pending again that the code waits for.
func (w *rewinding) resume(fx *Effects) error {
	fx.resumed = true
	w.askAgain(fx)
	for _, d := range w.Past.InDecidedOrder() {
		if d.Row >= w.Cut {
			break
		}
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCanceled); ok && b.Request {
			if err := askChildToEnd(w, w.a, w.r, b, fx); err != nil {
				return err
			}
		}
		if w.StaysCanceled(d) {
			outcome := d.UnknownOutcome(w.now)
			if err := markAgain(&outcome, w.hasItems); err != nil {
				return err
			}
			storeMessage(w, w.a, w.r, &InboxMessage{Event: outcome}, w.r.nextNumber(), rows.UnsplitBytes)
		}
		if !w.IsResumed(d) || w.Held[d.ID] {
			continue
		}
		if failure := refusedCall(w.r, d.Event); failure != nil {
			storeMessage(w, w.a, w.r, failure, w.r.nextNumber(), rows.UnsplitBytes)
			continue
		}
		if d.IsNew() && d.Tries == nil { // there is no old child; the tries of an activity still share a key
			fx.again = nil
		} else if !w.forked {
			fx.again = &kept{TaskKey: d.TaskKey(), Unclear: w.mayHaveActed(d), UnclearChild: w.unclearChild(d), Reason: w.reason}
		} else if fx.again = nil; d.HasStepKey() { // that belongs to the original
			fx.again = &kept{TaskKey: history.TaskKey(w.r.Execution, d.ID-d.Body.(*history.TaskScheduled).SinceFirst)}
		}
		if w.r.IsClaiming() && d.IsWork() && !d.WasAskedToEnd(w.Cut) {
			if err := w.hold(d, fx); err != nil {
				return err
			}
			continue
		}
		switch b := d.Body.(type) {
		case *history.TaskScheduled:
			if err := scheduleFrom(w, w.a, w.r, d.ID, w.Past.WithWholeTime(d, b), d.Row, w.now, w.declared(d), 0, fx); err != nil {
				return err
			}
			if d.Omitted > 0 {
				fx.Tasks[len(fx.Tasks)-1].Scheduled = nil
			}
		case *history.TimerCreated:
			pause := w.pause + w.Past.StoodStill(d)
			if d.BeginsAgain {
				pause = max(w.pause, w.now.Sub(d.Time))
			}
			createTimer(w, w.a, w.r, d.ID, &history.TimerCreated{FireAt: b.FireAt.Add(pause), Step: b.Step}, fx)
		case *history.EntityOperationCalled:
			if w.r.AwaitsPlace() {
				holdCall(w, w.a, w.r, d.ID, b, d.Row)
			} else {
				callEntity(w, w.a, w.r, d.ID, b, fx)
			}
		case *history.SubOrchestrationInstanceCreated:
			if b.Detached {
				continue
			}
			if err := startChild(w, w.a, w.r, withAgeOfRates(d.Event), d.Row, fx); err != nil {
				return err
			}
		}
	}
	return nil
}

// IsWantedAgain reports whether an instance is the child that its parent wants again, because the parent
// was rewound.
func IsWantedAgain(r *Record, start *history.ExecutionStarted) bool {
	return r != nil && r.Parent != nil && start.Parent != nil && r.Parent.Instance == start.Parent.Instance && r.Name == start.Name
}

// Adopt gives a child to the decision by which its parent wants it again.
func Adopt(s Store, a Address, r *Record, start *history.ExecutionStarted) error {
	r.Parent, r.FirstExecution = start.Parent, start.ExecutionID
	return writeRecord(s, a, r)
}

// TellParentAgain returns the message that tells the parent how an instance has ended. problem says why
// a failed instance was not rewound; nil: it has completed.
func TellParentAgain(r Reader, a Address, rec *Record, problem error) ([]OutboxMessage, error) {
	last, err := ReadEpisode(r, a, rec.StoredAs(), rec.Episodes-1)
	if err != nil || len(last) == 0 {
		return nil, err
	}
	end, ok := last[len(last)-1].Body.(*history.ExecutionCompleted)
	if !ok {
		return nil, fmt.Errorf("read the end of %s: the last event is %s", a, history.Describe(last[len(last)-1]))
	}
	if problem != nil {
		refusal := &history.Failure{Message: fmt.Sprintf("orchestration %q: %v", a.ID, problem)}
		if own := failureForParent(a, end); own != nil { // the parent decides by it, for example whether to undo
			refusal.Message += "; it had ended with: " + history.Shorten(own.Text(), 1000)
			refusal.Inner, refusal.NonRetriable = []*history.Failure{own}, own.NonRetriable
		}
		end = &history.ExecutionCompleted{Status: history.Failed, Failure: refusal}
	}
	var fx Effects
	tellParent(a, rec, end, &fx)
	return fx.Sent, nil
}
