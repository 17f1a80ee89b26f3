package partition

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Child is a sub-orchestration whose end an execution waits for.
type Child struct {
	Instance  history.InstanceID
	Execution history.ExecutionID
	Name      string
	// Ending is set if the child was asked to end.
	Ending bool
	// HeldIn is the row of history with the decision to start the child, if it waits for an older
	// child with its ID; see heldchildren.go. The rows count from 1 here. 0: it was started.
	HeldIn int64
	// Reason is that of the request to end, while that is held back with the start.
	Reason string
	// Unclear is the [history.Note].Unclear for its start.
	Unclear history.ExecutionID
	// Since is when the wait began; zero: it is not known.
	Since time.Time
}

// maxHeldReasonBytes bounds [Child].Reason.
const maxHeldReasonBytes = 1 << 10

// Encode returns the stored form.
func (ch Child) Encode() []byte {
	c := pack.NewRecord(64+len(ch.Instance)+len(ch.Name), pack.Count(3, ch.Ending, ch.HeldIn != 0, ch.Reason != "", ch.Unclear != "", !ch.Since.IsZero()))
	ch.fields(c)
	return c.W.Bytes()
}

func decodeChild(value []byte) (Child, error) {
	var ch Child
	c := pack.OpenRecord(value)
	ch.fields(c)
	if err := c.Close(); err != nil {
		return ch, fmt.Errorf("decode child: %w", err)
	}
	return ch, nil
}

func (ch *Child) fields(c *pack.Codec) {
	pack.Text(c, &ch.Instance)
	pack.Text(c, &ch.Execution)
	pack.Text(c, &ch.Name)
	// Written only up to the last one that is set:
	c.Bool(&ch.Ending)
	pack.Number(c, &ch.HeldIn)
	pack.Text(c, &ch.Reason)
	pack.Text(c, &ch.Unclear)
	c.Time(&ch.Since)
}

func childKey(a Address, taskID int32) []byte { return rows.NumberedKey(a, TableChildren, taskID) }

// ReadChild returns the child that a decision of an instance started, or nil if its end is
// not awaited any more.
func ReadChild(r Reader, a Address, taskID int32) (*Child, error) {
	value, err := r.Get(childKey(a, taskID))
	if err != nil || value == nil {
		return nil, err
	}
	child, err := decodeChild(value)
	return &child, err
}

// ReadChildren calls fn with the awaited children of an instance in the order of
// their decisions until it returns false.
func ReadChildren(r Reader, a Address, fn func(taskID int32, c Child) bool) error {
	return rows.ReadNumbered(r, a, TableChildren, decodeChild, fn)
}

// startChild starts a child that was decided in the given episode, or holds it back.
func startChild(s Store, a Address, r *Record, e history.Event, episode int64, fx *Effects) error {
	taskID, b := e.ID, e.Body.(*history.SubOrchestrationInstanceCreated)
	child := Child{Instance: b.Instance, Execution: childExecution(a, r, taskID, b.Instance), Name: b.Name, Since: fx.since}
	noteBatch(r, child)
	if b.Detached {
		sendStart(a, r, taskID, child, b, history.Note{}, fx)
		return nil
	}
	if fx.again != nil {
		child.Unclear = fx.again.UnclearChild
	}
	ending, err := fx.endingChildren(s, a, r)
	if err != nil {
		return err
	}
	if ending[child.Instance] || r.AwaitsPlace() {
		child.HeldIn = episode + 1
		r.HeldChildren++
	}
	s.Set(childKey(a, taskID), child.Encode())
	r.Children++
	note, err := e.Note()
	if child.HeldIn != 0 || err != nil {
		return err
	}
	if note.Point, err = takeChildPoint(s, a, r, child.Instance, fx); err == nil {
		sendStart(a, r, taskID, child, b, note, fx)
	}
	return err
}

// sendStart sends the start of a child. decided is the note of its decision, with its point if it has one.
func sendStart(a Address, r *Record, taskID int32, child Child, b *history.SubOrchestrationInstanceCreated, decided history.Note, fx *Effects) {
	started := &history.ExecutionStarted{
		Name: b.Name, Version: b.Version, Input: b.Input, ExecutionID: child.Execution,
		Trace: b.Trace, Tags: b.Tags, ScheduledStart: b.ScheduledStart, Queue: QueueOfChild(b),
		ReplacesEnded: (b.ReplacesEnded || r.Worker != nil) && child.Instance != a.ID,
	}
	if q := started.Queue; q != nil && fx.resumed { // its limits may be out of date
		started.Queue = q.WithoutLimits()
	}
	if b.Timeout > 0 {
		started.Deadline = r.Updated.Add(b.Timeout)
	}
	switch {
	case b.TellEnd != "":
		started.Parent = callerOf(a, r, taskID)
		started.Parent.Operation = b.TellEnd
	case !b.Detached:
		started.Parent = callerOf(a, r, taskID)
		started.Parent.Depth, started.Parent.Places = r.depth()+1, r.placesAbove()
		if started.Parent.Depth > history.MaxDepth {
			fx.Sent = append(fx.Sent, tooDeep(a, r, child, taskID))
			return
		}
		if err := decision.CheckQueueTags(b.Tags); err != nil && b.Queue == nil && fx.again == nil {
			fx.Sent = append(fx.Sent, childFailure(a, r, taskID, child.Execution, notQueued(child.Instance, err)))
			return
		}
		if err := decision.CheckInstanceTags(b.Tags); err != nil && r.Worker != nil && r.Worker.RefusesTags && fx.again == nil {
			fx.Sent = append(fx.Sent, childFailure(a, r, taskID, child.Execution, decision.Invalid(fmt.Errorf("start %q: %w", child.Instance, err))))
			return
		}
	}
	var start history.Body = started
	note := history.Note{InSaga: !started.Detached(), QueueAge: decided.QueueAge, Unclear: child.Unclear}
	if decided.Once && fx.again == nil {
		note.Run = r.StartedAs().Short()
	}
	note.Generated = b.Generated && fx.again == nil
	if !b.Detached {
		note.Ancestors = r.ancestorsOfChild()
	}
	if r.Entity == nil {
		note.Caller, note.Home = r.Writer, r.Home
	}
	if fx.again != nil { // the child may exist
		start, note.Undone, note.Guard = &history.ExecutionRewound{Reason: fx.again.Reason, Start: started}, r.Undone, r.Guard().ForChildren()
		note.Point = decided.Point
	} else if how := decided.Adoption; how != nil {
		start, note.Undone, note.Adoption = &history.ExecutionRewound{Reason: "its parent takes it up again", Start: started}, how.Undone, how
	}
	m := messageTo(a, r, child.Instance, child.Execution, start)
	rows.SetAgain(&m, fx.resumed || slices.ContainsFunc(fx.retries, func(c history.CodeRetry) bool { return c.Decision == taskID }))
	if len(note.Ancestors) > 0 || note.InSaga || note.Undone != "" || note.QueueAge != 0 || note.Run != 0 || note.Caller != 0 || note.Unclear != "" || note.Guard != nil || note.Generated {
		m.Event.Extra = note.Extra()
	}
	fx.Sent = append(fx.Sent, m)
	if above := r.PassedDown(a.ID); above.By != "" && !started.Detached() { // the start was held back
		fx.Sent = append(fx.Sent, messageTo(a, r, child.Instance, child.Execution, &above))
	}
}

// tooDeep is the message that an instance sends to itself instead of starting a child that
// would nest too deep.
func tooDeep(a Address, r *Record, child Child, taskID int32) OutboxMessage {
	return childFailure(a, r, taskID, child.Execution, &history.Failure{
		Type: history.FailureTooDeep, NonRetriable: true,
		Message: fmt.Sprintf("sub-orchestration %q was not started: it would be nested %d deep; at most %d are allowed", child.Name, r.depth()+1, history.MaxDepth),
	})
}

// childFailure is the message with which an instance tells itself that a child will not run.
func childFailure(a Address, r *Record, taskID int32, child history.ExecutionID, f *history.Failure) OutboxMessage {
	m := messageTo(a, r, a.ID, r.Execution, &history.SubOrchestrationInstanceFailed{TaskID: taskID, Failure: f})
	m.FromExecution = child
	return m
}

// removeChild deletes the row of an awaited child, if it is there.
func removeChild(s Store, a Address, r *Record, taskID int32) error {
	return removeNumbered(s, childKey(a, taskID), &r.Children)
}

// cancelChild terminates an awaited child with its own children. If the child has ended, its
// outcome is dropped.
func cancelChild(s Store, a Address, r *Record, taskID int32, waiting []*InboxMessage, fx *Effects) error {
	child, err := ReadChild(s, a, taskID)
	if err != nil {
		return err
	}
	if child != nil {
		if child.HeldIn != 0 {
			r.HeldChildren--
		}
		fx.Sent = append(fx.Sent, messageTo(a, r, child.Instance, child.Execution, &history.ExecutionTerminated{Recurse: true}))
		if err := removeChild(s, a, r, taskID); err != nil {
			return err
		}
	}
	return dropOutcome(s, a, r, taskID, waiting, fx)
}

// askChildToEnd sends an awaited child a request to end. The instance still waits for its end.
func askChildToEnd(s Store, a Address, r *Record, b *history.SubOrchestrationInstanceCanceled, fx *Effects) error {
	child, err := ReadChild(s, a, b.TaskID)
	if err != nil || child == nil {
		return err
	}
	var ending map[history.InstanceID]bool
	if r.AwaitsPlace() {
		if ending, err = fx.endingChildren(s, a, r); err != nil {
			return err
		}
	}
	switch {
	case child.HeldIn == 0:
		fx.Sent = append(fx.Sent, messageTo(a, r, child.Instance, child.Execution, &history.ExecutionCancelRequested{Reason: b.Reason}))
	case child.Ending: // the first request counts
	case r.AwaitsPlace() && !ending[child.Instance]: // it has begun before the rewind
		child.Reason = history.Shorten(b.Reason, maxHeldReasonBytes)
	default:
		child.HeldIn = 0
		r.HeldChildren--
		fx.Sent = append(fx.Sent, childFailure(a, r, b.TaskID, child.Execution, &history.Failure{
			Type: history.FailureCanceled, Message: fmt.Sprintf("orchestration %q was canceled before it began", child.Instance),
		}))
	}
	child.Ending = true
	s.Set(childKey(a, b.TaskID), child.Encode())
	r.EndingChildren = true
	if fx.ending != nil {
		fx.ending[child.Instance] = true
	}
	return nil
}

// abandonChildren stops waiting for all children and deletes their rows. If terminate is not nil,
// it is sent to each child.
func abandonChildren(s Store, a Address, r *Record, terminate *history.ExecutionTerminated, fx *Effects) error {
	r.HeldChildren, r.EndingChildren = 0, false
	if r.Children == 0 {
		return nil
	}
	if terminate != nil {
		terminate = withBriefReason(terminate, r.Children)
		err := ReadChildren(s, a, func(_ int32, c Child) bool {
			fx.Sent = append(fx.Sent, messageTo(a, r, c.Instance, c.Execution, terminate))
			return true
		})
		if err != nil {
			return err
		}
	}
	r.Children = 0
	from := rows.Key(a, TableChildren, 0)
	return rows.DeleteAll(s, from, rows.PrefixEnd(from))
}

// maxReasonsBytes bounds the reasons that the children of one orchestration get. All of them
// are in the entry that ends the orchestration.
const maxReasonsBytes = 8 << 20

// withBriefReason returns the termination that each of the children gets. children is their
// number. If the reasons together would make the entry too large, the termination has none.
func withBriefReason(t *history.ExecutionTerminated, children int64) *history.ExecutionTerminated {
	if int64(InlineBytes(len(t.Reason)))*children <= maxReasonsBytes {
		return t
	}
	brief := *t
	brief.Reason = nil
	return &brief
}

// tellParent sends the parent the outcome of the execution. An entity gets it even if its inbox is full:
// the operation that started the orchestration was recorded, so there are not more outcomes than
// the entity has asked for.
func tellParent(a Address, r *Record, end *history.ExecutionCompleted, fx *Effects) {
	p := r.Parent
	if p == nil {
		return
	}
	failure := failureForParent(a, end)
	var body history.Body
	var note history.Note
	switch {
	case p.Operation != "":
		if failure != nil && failure.Type == history.FailureExists { // that of its own child: this one was started
			failure = &history.Failure{Message: failure.Message, Inner: []*history.Failure{failure}}
		}
		body = outcomeSignal(r.endOperation(), history.NewOutcome(a.ID, end.Status, failure), r.Trace.Execution(r.Execution))
	case end.Status == history.Completed:
		body = &history.SubOrchestrationInstanceCompleted{TaskID: p.TaskID, Result: end.Result}
	default:
		if failure = failure.AsBegun(); r.FollowsUnclear && failure != nil {
			failure = new(*failure)
			failure.MayHaveActed = true
		} else if fx.onlyQueued {
			failure = failure.AsNotBegun()
		}
		note.LeftNothing = fx.leftNothing
		if place := r.Place; place != nil && failure != nil {
			failure, note.QueueAge = new(*failure), place.Age
			failure.NonRetriable = failure.NonRetriable || place.Displaced
		}
		body = &history.SubOrchestrationInstanceFailed{TaskID: p.TaskID, Failure: failure}
	}
	m := messageTo(a, r, p.Instance, p.Execution, body)
	m.FromExecution = r.StartedAs()
	if r.strays != nil && p.Operation == "" {
		note.Strays = r.strays.All
	}
	if p.Operation == "" {
		note.Releases = r.Releases.allReleases()
	}
	if note.Strays != nil || note.QueueAge != 0 || len(note.Releases) > 0 || note.LeftNothing {
		m.Event.Extra = note.Extra()
	}
	fx.Sent = append(fx.Sent, m)
}

// outcomeSignal is the operation that tells an entity how an orchestration ended that it has started.
func outcomeSignal(operation string, o history.Outcome, t history.Trace) *history.EntityOperationSignaled {
	input, err := json.Marshal(o)
	if err != nil {
		panic(fmt.Sprintf("encode the outcome of %s: %v", o.Instance, err)) // it has only texts and numbers
	}
	return &history.EntityOperationSignaled{Operation: operation, Input: input, Trace: t}
}

// failureForParent returns what a parent gets for the end of its child; nil if that has completed.
func failureForParent(a Address, end *history.ExecutionCompleted) *history.Failure {
	switch end.Status {
	case history.Canceled:
		return canceledFailure(a, end.Failure)
	case history.Terminated:
		return terminatedFailure(a, end.Result)
	}
	return end.Failure
}

// canceledFailure is what a parent gets if its child was canceled.
func canceledFailure(a Address, cause *history.Failure) *history.Failure {
	f := &history.Failure{Type: history.FailureCanceled, Message: fmt.Sprintf("orchestration %q was canceled", a.ID)}
	if cause != nil {
		f.Message = fmt.Sprintf("orchestration %q: %s", a.ID, cause.Message)
		f.Inner = []*history.Failure{cause}
	}
	return f
}

// terminatedFailure is what a parent gets if its child was terminated.
func terminatedFailure(a Address, reason history.Payload) *history.Failure {
	const shown = 256
	text := fmt.Sprintf("orchestration %q was terminated", a.ID)
	switch {
	case len(reason) == 0:
	case len(reason) > shown:
		text += fmt.Sprintf(": %s (%d bytes)", history.Shorten(string(reason[:shown+1]), shown), len(reason))
	default:
		text += ": " + string(reason)
	}
	return &history.Failure{Type: history.FailureTerminated, Message: text}
}

// IsRunOf reports whether the instance runs the orchestrator, in any version. Workers in other languages ignore the case.
func (r *Record) IsRunOf(name string) bool {
	return r.Name == name || r.Worker != nil && strings.EqualFold(r.Name, name)
}

// RefuseAdoption returns the answer to a parent that wants a child which is gone.
func RefuseAdoption(a Address, started *history.ExecutionStarted) OutboxMessage {
	failure := &history.Failure{NonRetriable: true, Message: fmt.Sprintf("orchestration %q was purged or replaced", a.ID)}
	if !builtin.IsPart(started.Name) { // only a part has its items
		failure.Message += "; allow repeats to start it from the beginning"
	}
	return answerToStart(a, started, &history.SubOrchestrationInstanceFailed{TaskID: started.Parent.TaskID, Failure: failure})
}

func answerToStart(a Address, started *history.ExecutionStarted, body history.Body) OutboxMessage {
	return OutboxMessage{
		Hub: a.Hub, From: a.ID, FromExecution: started.ExecutionID, To: started.Parent.Instance, ToExecution: started.Parent.Execution,
		Event: history.Event{ID: history.NoID, Body: body},
	}
}

// RefuseStart returns the answer to a parent whose child was not started because a run has or had
// its ID. It returns nil if there is no parent.
func RefuseStart(a Address, r *Record, started *history.ExecutionStarted) *OutboxMessage {
	p := started.Parent
	if p == nil {
		return nil
	}
	failure := &history.Failure{
		Type: history.FailureExists, Message: fmt.Sprintf("orchestration %q was not started: an instance with that ID exists; it is %s", a.ID, r.Status),
	}
	if !r.IsRunOf(started.Name) {
		failure.Message += fmt.Sprintf(", and a run of %q, not of %q", r.Name, started.Name)
	}
	var body history.Body = &history.SubOrchestrationInstanceFailed{TaskID: p.TaskID, Failure: failure}
	if p.Operation != "" {
		body = outcomeSignal(p.Operation, history.NewOutcome(a.ID, history.Failed, failure), started.Trace)
	}
	return new(answerToStart(a, started, body))
}
