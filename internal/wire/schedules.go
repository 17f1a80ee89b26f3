package wire

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// ScheduleSpec reads the settings of a schedule.
func ScheduleSpec(m *reprisev1.ScheduleSpec) schedule.Spec {
	to := m.GetTarget()
	return schedule.Spec{
		Name: m.GetName(), Description: m.GetDescription(), Tags: m.GetTags(),
		Cron: m.GetCron(), Every: scheduleDuration(m.GetEvery()), Zone: m.GetZone(), Jitter: scheduleDuration(m.GetJitter()),
		From: Time(m.GetFrom()), Until: Bound(m.GetUntil()), Runs: m.GetRuns(),
		Target: schedule.Target{
			Orchestration: to.GetOrchestration(), Version: to.GetVersion(),
			Entity: history.InstanceID(to.GetEntity()), Operation: to.GetOperation(),
			Input: Payload(to.GetInput()), Template: to.GetTemplate(),
		},
		Overlap: schedule.Overlap(m.GetOverlap()), Missed: schedule.Missed(m.GetMissed()), TooLate: scheduleDuration(m.GetTooLate()),
	}
}

// FromScheduleSpec is the inverse of [ScheduleSpec].
func FromScheduleSpec(s schedule.Spec) *reprisev1.ScheduleSpec {
	m := &reprisev1.ScheduleSpec{
		Name: s.Name, Description: s.Description, Tags: s.Tags,
		Cron: s.Cron, Every: fromScheduleDuration(s.Every), Zone: s.Zone, Jitter: fromScheduleDuration(s.Jitter),
		From: FromTime(s.From), Until: FromTime(s.Until), Runs: s.Runs,
		Target: &reprisev1.ScheduleTarget{
			Orchestration: s.Target.Orchestration, Version: s.Target.Version,
			Entity: string(s.Target.Entity), Operation: s.Target.Operation,
			Input: FromPayload(s.Target.Input), Template: s.Target.Template,
		},
		Overlap: string(s.Overlap), Missed: string(s.Missed), TooLate: fromScheduleDuration(s.TooLate),
	}
	keepLastResult(m)
	return m
}

func scheduleDuration(m *durationpb.Duration) schedule.Duration {
	return schedule.Duration(duration(m))
}

func fromScheduleDuration(d schedule.Duration) *durationpb.Duration {
	return fromDuration(time.Duration(d))
}

// Schedule reads a schedule with its runs.
func Schedule(m *reprisev1.Schedule) schedule.View {
	v := schedule.View{
		Spec: ScheduleSpec(m.GetSpec()), Status: m.GetStatus(), Reason: m.GetReason(), Created: Time(m.GetCreated()), Changed: Time(m.GetChanged()),
		Next: []time.Time{}, Running: scheduledRuns(m.GetRunning()), Recent: scheduledRuns(m.GetRecent()), Skipped: []schedule.SkippedTime{}, // not null in JSON
		Waiting: m.GetWaiting(), Started: m.GetStarted(), Counted: m.GetCounted(), Failed: m.GetFailed(), SkippedCount: m.GetSkippedCount(),
		Warnings: m.GetWarnings(),
	}
	for _, t := range m.GetNext() {
		v.Next = append(v.Next, Time(t))
	}
	for _, s := range m.GetSkipped() {
		v.Skipped = append(v.Skipped, schedule.SkippedTime{Time: Time(s.GetTime()), Count: s.GetCount(), Reason: s.GetReason()})
	}
	return v
}

// FromSchedule is the inverse of [Schedule].
func FromSchedule(v schedule.View) *reprisev1.Schedule {
	m := &reprisev1.Schedule{
		Spec: FromScheduleSpec(v.Spec), Status: v.Status, Reason: v.Reason, Created: FromTime(v.Created), Changed: FromTime(v.Changed),
		Running: fromScheduledRuns(v.Running), Recent: fromScheduledRuns(v.Recent),
		Waiting: v.Waiting, Started: v.Started, Counted: v.Counted, Failed: v.Failed, SkippedCount: v.SkippedCount, Warnings: v.Warnings,
	}
	for _, t := range v.Next {
		m.Next = append(m.Next, timestamppb.New(t))
	}
	for _, s := range v.Skipped {
		m.Skipped = append(m.Skipped, &reprisev1.SkippedTime{Time: FromTime(s.Time), Count: s.Count, Reason: s.Reason})
	}
	return m
}

func scheduledRuns(all []*reprisev1.ScheduledRun) []schedule.Run {
	out := []schedule.Run{}
	for _, r := range all {
		out = append(out, schedule.Run{
			Time: Time(r.GetTime()), Instance: history.InstanceID(r.GetInstanceId()), Cause: r.GetCause(),
			Began: Time(r.GetBegan()), Ended: Time(r.GetEnded()), Status: r.GetStatus(), Failure: r.GetFailure(), Canceled: r.GetCanceled(),
		})
	}
	return out
}

func fromScheduledRuns(all []schedule.Run) (out []*reprisev1.ScheduledRun) {
	for _, r := range all {
		out = append(out, &reprisev1.ScheduledRun{
			Time: FromTime(r.Time), InstanceId: string(r.Instance), Cause: r.Cause,
			Began: FromTime(r.Began), Ended: FromTime(r.Ended), Status: r.Status, Failure: r.Failure, Canceled: r.Canceled,
		})
	}
	return out
}
