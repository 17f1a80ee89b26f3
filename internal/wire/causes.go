package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// FromCauses returns the wire form of causes.
func FromCauses(causes []history.Cause) []*reprisev1.Cause {
	var all []*reprisev1.Cause
	for _, c := range causes {
		all = append(all, FromCause(c))
	}
	return all
}

// FromCause returns the wire form of a cause.
func FromCause(c history.Cause) *reprisev1.Cause {
	return &reprisev1.Cause{
		Kind: reprisev1.WaitKind(c.Kind), Target: c.Target, Name: c.Name, Version: c.Version, Task: c.Task,
		Since: FromTime(c.Since), Until: FromTime(c.Until), Reason: text(c.Reason), Began: FromTime(c.Began),
		State: string(c.State), Attempt: int32(c.Attempt), LastFailure: text(c.LastFailure),
		Node: c.Node, Token: c.Token, Overdue: int32(c.Overdue), Lost: c.Lost, More: c.More,
		OnWorker: c.OnWorker, OnGoWorker: c.OnGoWorker, Worker: text(c.Worker),
		Limiter: fromLimiterWait(c.Limiter), Queue: fromQueuePosition(c.Queue),
		Code: c.Code, Subject: text(c.Subject), NeedsPerson: c.NeedsPerson, SealedFailure: []byte(c.SealedFailure),
	}
}

// Causes returns the causes that m stands for.
func Causes(m []*reprisev1.Cause) []history.Cause {
	var all []history.Cause
	for _, c := range m {
		all = append(all, Cause(c))
	}
	return all
}

// Cause is the inverse of [FromCause].
func Cause(c *reprisev1.Cause) history.Cause {
	return history.Cause{
		Kind: history.WaitKind(c.GetKind()), Target: c.GetTarget(), Name: c.GetName(), Version: c.GetVersion(), Task: c.Task,
		Since: Time(c.GetSince()), Until: Time(c.GetUntil()), Reason: c.GetReason(), Began: Time(c.GetBegan()),
		State: history.CauseState(c.GetState()), Attempt: int(c.GetAttempt()), LastFailure: c.GetLastFailure(),
		Node: c.GetNode(), Token: c.GetToken(), Overdue: int(c.GetOverdue()), Lost: c.GetLost(), More: c.GetMore(),
		OnWorker: c.GetOnWorker(), OnGoWorker: c.GetOnGoWorker(), Worker: c.GetWorker(),
		Limiter: limiterWait(c.GetLimiter()), Queue: queuePosition(c.GetQueue()),
		Code: c.GetCode(), Subject: c.GetSubject(), NeedsPerson: c.GetNeedsPerson(), SealedFailure: history.Sealed(c.GetSealedFailure()),
	}
}

// FromUntaken returns the wire form of events and updates that were not taken.
func FromUntaken(untaken []history.Untaken) []*reprisev1.Untaken {
	var all []*reprisev1.Untaken
	for _, u := range untaken {
		all = append(all, &reprisev1.Untaken{Name: u.Name, Update: u.Update, Arrived: FromTime(u.Arrived), Bytes: int64(u.Bytes), More: u.More, Skipped: u.Skipped, Replaced: u.Replaced})
	}
	return all
}

// Untaken returns the events and updates that m stands for.
func Untaken(m []*reprisev1.Untaken) []history.Untaken {
	var all []history.Untaken
	for _, u := range m {
		all = append(all, history.Untaken{Name: u.GetName(), Update: u.GetUpdate(), Arrived: Time(u.GetArrived()), Bytes: int(u.GetBytes()), More: u.GetMore(), Skipped: u.GetSkipped(), Replaced: u.GetReplaced()})
	}
	return all
}

// FromStepsToCheck returns the wire form of steps that a person must check.
func FromStepsToCheck(steps []history.StepToCheck) []*reprisev1.StepToCheck {
	var all []*reprisev1.StepToCheck
	for _, s := range steps {
		all = append(all, &reprisev1.StepToCheck{
			Step: s.Step, TaskId: s.TaskID, Cause: string(s.Cause), ExecutionId: string(s.Execution), More: s.More,
			Time: FromTime(s.Time), Key: s.Key,
		})
	}
	return all
}

// StepsToCheck returns the steps that m stands for.
func StepsToCheck(m []*reprisev1.StepToCheck) []history.StepToCheck {
	var all []history.StepToCheck
	for _, s := range m {
		all = append(all, history.StepToCheck{
			Step: s.GetStep(), TaskID: s.GetTaskId(), Cause: history.CheckCause(s.GetCause()), Execution: history.ExecutionID(s.GetExecutionId()), More: s.GetMore(),
			Time: Time(s.GetTime()), Key: s.GetKey(),
		})
	}
	return all
}
