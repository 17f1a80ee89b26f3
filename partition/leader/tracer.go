package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// tracer creates a span for each execution, activity, operation and event that has ended.
//
// A span is handed over when the entry that records the end is applied. If the leader dies between
// the two, the span is lost. No span is handed over twice, because an end is recorded once.
type tracer struct {
	*base
	activities *activities
	tracedRuns uint64 // runs with traced operations, for unique span IDs
}

// traced reports whether an orchestration gets spans.
func (tr *tracer) traced(r *partition.Record) bool {
	return tr.cfg.Spans != nil && r.Trace.Valid()
}

// turnSpans returns the spans that end with a turn: those of the external events that it takes,
// and that of the execution. The span of an event begins with its arrival. It belongs to the trace
// of its sender, even if the orchestration is not traced. Call turnSpans before the turn is
// recorded.
func (tr *tracer) turnSpans(in *loadedInstance, t partition.Turn) ([]history.Span, error) {
	if tr.cfg.Spans == nil {
		return nil, nil
	}
	var spans []history.Span
	for _, e := range t.Episode.Taken {
		spans = append(spans, history.Span{
			Kind: history.EventSpan, Hub: in.ref.Hub, Instance: in.ref.ID, Execution: in.record.Execution, Name: e.Name, Version: in.record.Version,
			Trace: e.Trace.Event(in.record.Execution, e.Number), Parent: e.Trace, Link: in.record.Trace.Execution(in.record.Execution),
			Began: e.Arrived, Ended: t.Began, Status: history.Completed, TaskID: history.NoID,
		})
	}
	end, err := tr.executionSpan(in, t)
	if end != nil {
		spans = append(spans, *end)
	}
	return spans, err
}

// executionSpan returns the span of the present execution if the turn ends it; otherwise nil.
func (tr *tracer) executionSpan(in *loadedInstance, t partition.Turn) (*history.Span, error) {
	end := t.Episode.Completion()
	if end == nil || !tr.traced(in.record) {
		return nil, nil
	}
	s := &history.Span{
		Kind: history.OrchestrationSpan, Hub: in.ref.Hub, Instance: in.ref.ID, Execution: in.record.Execution,
		Name: in.record.Name, Version: in.record.Version,
		Trace: in.record.Trace.Execution(in.record.Execution), Parent: in.record.Trace,
		Began: in.record.Created, Ended: t.Began, Status: end.Status, Failure: end.Failure, TaskID: history.NoID,
	}
	if in.record.ScheduledStart.After(s.Began) {
		s.Began = in.record.ScheduledStart
	}
	if in.record.FirstExecution == "" {
		return s, nil
	}
	// The execution continues an earlier one, and Created is when the first one was created.
	if s.Began = t.Began; in.record.Episodes == 0 {
		return s, nil
	}
	first, err := partition.ReadEpisode(&tr.state, in.addr, in.record.StoredAs(), 0)
	if err == nil && len(first) > 0 {
		s.Began = first[0].Time
	}
	return s, err
}

// activitySpan adds the span of an activity that has ended to the open entry.
func (tr *tracer) activitySpan(a *attempt, ended time.Time, status history.Status, f *history.Failure) {
	r := a.instance.record
	if r == nil || !tr.traced(r) {
		return
	}
	tr.state.open.spans = append(tr.state.open.spans, history.Span{
		Kind: history.ActivitySpan, Hub: a.id.Hub, Instance: a.id.Instance, Execution: a.id.Execution,
		Name: a.row.Name, Version: a.row.Version, TaskID: a.id.TaskID, Attempts: a.row.Attempt,
		Trace: r.Trace.Task(a.id.Execution, a.id.TaskID), Parent: r.Trace.Execution(a.id.Execution),
		Began: a.row.First, Ended: ended, Status: status, Failure: f,
	})
}

// canceledSpans adds the spans of activities that the turn cancels and that are not in memory.
// These wait for completion by their token, or for room. Call it before the turn is recorded.
func (tr *tracer) canceledSpans(in *loadedInstance, t partition.Turn) error {
	if !tr.traced(in.record) || in.record.Activities == int64(len(in.attempts)) {
		return nil
	}
	at := t.Began // keeps t off the heap
	add := func(id int32, row *partition.Activity) bool {
		if in.attempts[id] == nil {
			tr.activitySpan(tr.activities.newAttempt(in, id, row), at, history.Canceled, nil)
		}
		return true
	}
	if t.Episode.Completion() != nil {
		return partition.ReadActivities(&tr.state, in.addr, add)
	}
	for _, e := range t.Episode.Decided {
		canceled, ok := e.Body.(*history.TaskCanceled)
		if !ok {
			continue
		}
		row, err := tr.activities.pendingRow(in, canceled.TaskID)
		if err != nil {
			return err
		}
		if row != nil {
			add(canceled.TaskID, row)
		}
	}
	return nil
}

// activityEnded adds the span of an activity whose result the open entry records.
func (tr *tracer) activityEnded(a *attempt, end history.Event) {
	if failed, ok := end.Body.(*history.TaskFailed); ok {
		if a.row.Canceled && failed.Failure.IsCancellation() {
			tr.activitySpan(a, end.Time, history.Canceled, nil)
		} else {
			tr.activitySpan(a, end.Time, history.Failed, failed.Failure)
		}
		return
	}
	tr.activitySpan(a, end.Time, history.Completed, nil)
}

// traceOperations gives each traced operation of a run a span of its own. The message keeps the
// trace that it came with. If a run is repeated because it was not recorded, its spans are new.
func (tr *tracer) traceOperations(all []history.Event) {
	run := ""
	for i := range all {
		sender := history.TraceOf(all[i].Body)
		if sender == nil || !sender.Valid() {
			continue
		}
		if run == "" {
			tr.tracedRuns++
			run = fmt.Sprintf("%d/%d/%d", tr.cfg.Partition, tr.epoch, tr.tracedRuns)
		}
		switch b := all[i].Body.(type) {
		case *history.EntityOperationCalled:
			traced := *b
			traced.Trace, all[i].Body = sender.Operation(run, i), &traced
		case *history.EntityOperationSignaled:
			traced := *b
			traced.Trace, all[i].Body = sender.Operation(run, i), &traced
		}
	}
}

// operationSpans adds the spans of the operations of a run to the open entry. execution is the
// entity's before the run was recorded.
func (tr *tracer) operationSpans(in *loadedInstance, execution history.ExecutionID, j *job) {
	if tr.cfg.Spans == nil {
		return
	}
	for i, result := range j.batch.Results {
		body := j.messages[i].Event.Body
		sender := history.TraceOf(body)
		if sender == nil || !sender.Valid() {
			continue
		}
		s := history.Span{
			Kind: history.OperationSpan, Hub: in.ref.Hub, Instance: in.ref.ID, Execution: execution, Name: operationName(body),
			Trace: *history.TraceOf(j.entity.Operations[i].Body), Parent: *sender,
			Began: j.began, Ended: tr.now, Status: history.Completed, TaskID: history.NoID,
		}
		if result.Failure != nil {
			s.Status, s.Failure = history.Failed, result.Failure
		}
		tr.state.open.spans = append(tr.state.open.spans, s)
	}
}

func operationName(body history.Body) string {
	switch b := body.(type) {
	case *history.EntityOperationCalled:
		return b.Operation
	case *history.EntityOperationSignaled:
		return b.Operation
	}
	return ""
}
