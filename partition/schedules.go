package partition

import (
	"encoding/json"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Schedule returns the name of the schedule to which a run belongs, or false.
func (r *Record) Schedule() (string, bool) {
	if r.Parent == nil {
		return "", false
	}
	return schedule.NameOf(r.Parent.Instance)
}

// endOperation returns the operation by which a run tells an entity of its end. A schedule on a node of
// release 0.6 learns from the name that it must keep its times in order.
func (r *Record) endOperation() string {
	if _, ok := r.Schedule(); ok && r.recordsRules() {
		return schedule.EndedInEdition2Operation
	}
	return r.Parent.Operation
}

// childExecution returns the execution that a decision starts. After a restore, a schedule repeats the ID of a run,
// but not the number of its decision.
func childExecution(a Address, r *Record, decision int32, child history.InstanceID) history.ExecutionID {
	if _, ok := schedule.NameOf(a.ID); ok {
		return history.ChildExecution(r.Execution+"/"+history.ExecutionID(child), 0)
	}
	return history.ChildExecution(r.Execution, decision)
}

// TellReopened returns the message by which a run tells its schedule, if it has one, that it was rewound, restarted
// or forked. before is the record with which the instance had ended; nil if it is new.
func TellReopened(a Address, r, before *Record) ([]OutboxMessage, error) {
	if _, ok := r.Schedule(); !ok {
		return nil, nil
	}
	run := schedule.Run{Time: schedule.TimeOf(a.ID, r.Tags), Instance: a.ID}
	if before != nil && before.Parent != nil {
		run.Status = before.Status.String()
	}
	input, err := json.Marshal(run)
	if err != nil {
		return nil, fmt.Errorf("tell the schedule of %s: %w", a, err)
	}
	signal := &history.EntityOperationSignaled{Operation: schedule.ReopenedOperation, Input: input}
	return []OutboxMessage{messageTo(a, r, r.Parent.Instance, r.Parent.Execution, signal)}, nil
}
