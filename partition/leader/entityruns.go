package leader

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/partition"
)

// entityPanicLevel is the format level from which an operation that panics parks its entity.
const entityPanicLevel = 8

// startRun starts a run of the entity's next operations.
func (es *entities) startRun(in *loadedInstance, line *workerLine) error {
	if lines := es.episodes.workerLines; lines.mustWait(line, in) {
		return lines.wait(line, in)
	}
	if !es.episodes.mayStart(in) {
		es.instances.checkIdle(in)
		return es.episodes.parkBehind(in)
	}
	most := in.limitMessages(min(maxRunOperations, in.entity.waiting))
	if in.record.LetFail { // that is meant for one operation
		most = 1
	}
	j := &job{line: line, messages: in.entity.takeOperations(in.record, most)}
	if admitted, err := es.episodes.memoryLines.admit(in, j, in.record.Bytes); err != nil {
		return err
	} else if !admitted {
		in.entity.putBack(in.record, j.messages)
		return es.episodes.memoryLines.wait(in, j)
	}
	state, err := partition.ReadState(&es.state, in.addr, in.record)
	if err != nil {
		j.claim.end()
		return err
	}
	name, _ := in.ref.ID.Entity()
	j.request.Key, j.request.Name = es.instances.key(in), in.record.Name
	j.entity = &contract.EntityRequest{
		Key: j.request.Key, Name: name, State: state, Now: es.now, NextID: in.record.LastID + 1,
		Full: es.backpressure.fullEntitiesIn(in.ref.Hub), Parked: in.record.IsParked(),
		Fit: es.waits.fit(in.record.Name), Created: in.record.Created, Modified: in.record.Entity.Modified, Writer: writerOf(in.record),
		ParksPanics: !in.record.LetFail && es.cfg.formatLevel() >= entityPanicLevel,
	}
	for _, m := range j.messages {
		j.entity.Operations = append(j.entity.Operations, m.Event)
	}
	es.tracer.traceOperations(j.entity.Operations)
	es.episodes.launch(in, j)
	return nil
}

// runOperations runs the operations of a job. It runs beside the loop.
func (es *entities) runOperations(j *job) {
	if es.cfg.Entities == nil {
		j.err = contract.ErrUnbound
		return
	}
	j.batch, j.err = es.cfg.Entities.Operations(es.ctx, *j.entity)
}

// finishRun takes the results of a run.
func (es *entities) finishRun(in *loadedInstance, j *job) error {
	if older, ok := errors.AsType[*contract.OlderReleaseError](j.err); ok {
		return es.waits.awaitRelease(in, j, older)
	}
	if unfit, ok := errors.AsType[*history.UnfitError](j.err); ok {
		if waits, err := es.waits.wait(in, j, unfit); waits {
			return err
		}
		es.failFirst(in, j, unfit.Failure)
	}
	if j.err == nil {
		j.err = partition.ValidateBatch(in.record, len(j.messages), j.batch)
	}
	if j.err == nil {
		text := whyBatchTooLarge(in.addr, in.record, j.batch, es.cfg.payloadLimit())
		if text != "" && len(j.batch.Results) > 1 {
			in.entity.putBack(in.record, j.messages)
			es.episodes.retryWithHalf(in, len(j.batch.Results))
			return nil
		}
		if text != "" {
			es.logger.Warn("failed an operation that is too large to be recorded", "entity", in.addr.String(), "error", text)
			j.batch = history.Batch{State: j.entity.State, Results: []history.OperationResult{{
				Failure: &history.Failure{Type: history.FailureTooLarge, NonRetriable: true, Message: text},
			}}}
		}
		if j.err = es.backpressure.check(in, j.batch.Decided); j.err != nil && j.batch.Postponed != nil {
			j.batch.Postponed()
		}
	}
	if j.err != nil {
		in.entity.putBack(in.record, j.messages)
		if errors.Is(j.err, contract.ErrWithheld) {
			return es.waits.withheld(in, j)
		}
		return es.episodes.handleFailure(in, j)
	}
	es.parking.trials.continued(in)
	es.parking.resumed(in)
	return es.recordRun(in, j)
}

// failFirst gives a job the result that its first operation has failed, because no node can run it.
func (es *entities) failFirst(in *loadedInstance, j *job, f *history.Failure) {
	j.batch, j.err = history.Batch{State: j.entity.State, Results: []history.OperationResult{{Failure: f}}}, nil
	if signal, ok := j.messages[0].Event.Body.(*history.EntityOperationSignaled); ok {
		es.logger.Warn("a signaled operation failed", "taskhub", string(in.ref.Hub),
			"entity", string(in.ref.ID), "operation", signal.Operation, private.FailureAttr(f))
	}
}

// recordRun writes the results of a run. The executor may have run only some of the operations.
func (es *entities) recordRun(in *loadedInstance, j *job) error {
	n := len(j.batch.Results)
	in.entity.putBack(in.record, j.messages[n:])
	taken := j.messages[:n]
	if in.entity.waiting == 0 {
		in.entity.waitedSince = time.Time{}
	}
	execution := in.record.Execution
	before := es.state.open.size()
	if j.batch.KeepsWriter {
		j.batch.Writer = in.record.Writer
	}
	t := partition.EntityTurn{Began: j.began, Messages: inboxMessages(taken), Batch: j.batch, OldState: j.entity.State}
	if t.Deletes() {
		t.DueTimers = in.entity.takeOwnTimers()
	}
	fx, err := partition.ApplyEntityTurn(&es.state, in.addr, in.record, t)
	if err != nil {
		return err
	}
	if len(fx.Armed) > 0 {
		es.timers.addAll(fx.Armed)
		es.backpressure.markIfFull(in)
	}
	es.countTurn()
	es.state.open.ranEntity = true
	es.tracer.operationSpans(in, execution, j)
	es.markRecorded(in, taken...)
	if err := es.tellOutcomes(in, j); err != nil {
		return err
	}
	if err := es.lanes.send(fx.Sent); err != nil {
		return err
	}
	es.state.open.noteTurn(in.ref, es.state.open.size()-before)
	es.forgetIfGone(in)
	es.backpressure.releaseIfRoom(in)
	if in.record != nil && in.entity.ready(in.record) {
		es.instances.requestTurn(in)
	}
	return nil
}

// whyBatchTooLarge says why the results of a run do not fit into a log entry; empty if they do.
func whyBatchTooLarge(a partition.Address, r *partition.Record, b history.Batch, limit int) string {
	if len(b.State) > history.MaxStateBytes {
		return fmt.Sprintf("the entity has a state of %d bytes; at most %d are allowed", len(b.State), history.MaxStateBytes)
	}
	results := 0
	for _, result := range b.Results {
		results += len(result.Result) + result.Failure.Bytes()
		if len(result.Result) > limit {
			return fmt.Sprintf("an operation returned %d bytes; at most %d are allowed", len(result.Result), limit)
		}
	}
	if results > messageBytes+limit {
		return fmt.Sprintf("the operations of one run returned %d bytes; at most %d are allowed", results, messageBytes+limit)
	}
	return whyTooLarge(a, r, history.Episode{Decided: b.Decided}, limit)
}
