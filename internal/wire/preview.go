package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// FromPreview returns the wire form of a preview.
func FromPreview(p history.Preview) *reprisev1.Preview {
	m := &reprisev1.Preview{Refusal: text(p.Refusal), MoreRunAgain: int64(p.MoreRunAgain), Incomplete: p.Incomplete, Plan: FromPlan(p.Plan)}
	for _, sentence := range p.Consequences {
		m.Consequences = append(m.Consequences, text(sentence))
	}
	for _, s := range p.Undone {
		m.Undone = append(m.Undone, &reprisev1.Preview_UndoneStep{InstanceId: string(s.Instance), Step: text(s.Step)})
	}
	for _, r := range p.RunsAgain {
		m.RunsAgain = append(m.RunsAgain, &reprisev1.Preview_Rerun{
			InstanceId: string(r.Instance), Activity: text(r.Activity), TaskId: r.Task, MayHaveActed: r.MayHaveActed, Conditional: r.Conditional,
		})
	}
	return m
}

// Preview is the inverse of [FromPreview].
func Preview(m *reprisev1.Preview) history.Preview {
	p := history.Preview{Refusal: m.GetRefusal(), Consequences: m.GetConsequences(), MoreRunAgain: int(m.GetMoreRunAgain()), Incomplete: m.GetIncomplete()}
	p.Plan = Plan(m.GetPlan())
	for _, s := range m.GetUndone() {
		p.Undone = append(p.Undone, history.UndoneStep{Instance: history.InstanceID(s.GetInstanceId()), Step: s.GetStep()})
	}
	for _, r := range m.GetRunsAgain() {
		p.RunsAgain = append(p.RunsAgain, history.Rerun{
			Instance: history.InstanceID(r.GetInstanceId()), Activity: r.GetActivity(), Task: r.GetTaskId(),
			MayHaveActed: r.GetMayHaveActed(), Conditional: r.GetConditional(),
		})
	}
	return p
}

// FromEntityDetail returns the wire form of an entity's detail.
func FromEntityDetail(d history.EntityDetail) *reprisev1.EntityDetail {
	return &reprisev1.EntityDetail{
		InstanceId: string(d.ID), Exists: d.Exists, State: d.State, Modified: FromTime(d.Modified),
		LockedBy: string(d.LockedBy), LockedSince: FromTime(d.LockedSince),
		Queue: fromQueuedOperations(d.Queue), Scheduled: fromQueuedOperations(d.Scheduled),
		QueueLength: d.QueueLength, ScheduledCount: d.ScheduledCount, Incomplete: d.Incomplete,
		Failed: FromFailedSignals(d.Failed), FailedCount: d.FailedCount, Parked: text(d.Parked), Causes: FromCauses(d.Causes),
	}
}

// EntityDetail is the inverse of [FromEntityDetail].
func EntityDetail(m *reprisev1.EntityDetail) history.EntityDetail {
	return history.EntityDetail{
		ID: history.InstanceID(m.GetInstanceId()), Exists: m.GetExists(), State: m.GetState(), Modified: Time(m.GetModified()),
		LockedBy: history.InstanceID(m.GetLockedBy()), LockedSince: Time(m.GetLockedSince()),
		Queue: queuedOperations(m.GetQueue()), Scheduled: queuedOperations(m.GetScheduled()),
		QueueLength: m.GetQueueLength(), ScheduledCount: m.GetScheduledCount(), Incomplete: m.GetIncomplete(),
		Failed: FailedSignals(m.GetFailed()), FailedCount: m.GetFailedCount(), Parked: m.GetParked(), Causes: Causes(m.GetCauses()),
	}
}

func fromQueuedOperations(ops []history.QueuedOperation) (all []*reprisev1.EntityDetail_Operation) {
	for _, op := range ops {
		all = append(all, &reprisev1.EntityDetail_Operation{Name: text(op.Operation), From: string(op.From), Time: FromTime(op.Time), Input: text(op.Input), Client: op.Client})
	}
	return all
}

func queuedOperations(ms []*reprisev1.EntityDetail_Operation) (all []history.QueuedOperation) {
	for _, m := range ms {
		all = append(all, history.QueuedOperation{Operation: m.GetName(), From: history.InstanceID(m.GetFrom()), Time: Time(m.GetTime()), Input: m.GetInput(), Client: m.GetClient()})
	}
	return all
}
