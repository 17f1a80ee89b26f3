package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// The operations on schedules.
var (
	ListSchedules = declare[ScheduleListParams, ScheduleList](Operation{
		Name: "ListSchedules", Need: Reader,
		Summary: "Lists a page of the schedules of a task hub, in the order of their names.",
	})
	GetSchedule = declare[ScheduleName, schedule.View](Operation{
		Name: "GetSchedule", Need: Reader,
		Summary: "Describes a schedule with its next times, its last runs, and warnings about its times.",
	})
	CreateSchedule = declare[ScheduleParams, None](Operation{
		Name: "CreateSchedule", Need: Operator, Effect: Changes,
		Summary: "Creates a schedule, unless one has its name.",
	})
	ReplaceSchedule = declare[ScheduleParams, None](Operation{
		Name: "ReplaceSchedule", Need: Operator, Effect: Changes,
		Summary: "Gives a schedule new settings for its later times, or creates it. It then stops following the code that declares it.",
	})
	DeclareSchedule = declare[ScheduleDeclaration, DeclaredSchedule](Operation{
		Name: "DeclareSchedule", Need: Operator, Effect: Changes,
		Summary: "Creates a schedule that a program has in its code, or gives it the settings of the newest release that runs.",
	})
	ResetSchedule = declare[ScheduleName, None](Operation{
		Name: "ResetSchedule", Need: Operator, Effect: Changes,
		Summary: "Lets a schedule follow the code that declares it again.",
	})
	PauseSchedule = declare[PauseScheduleParams, None](Operation{
		Name: "PauseSchedule", Need: Operator, Effect: Changes,
		Summary: "Stops a schedule until it is resumed. What it has started runs on.",
	})
	ResumeSchedule = declare[ScheduleName, None](Operation{
		Name: "ResumeSchedule", Need: Operator, Effect: Changes,
		Summary: "Lets a paused schedule go on. The times of the pause are missed times.",
	})
	TriggerSchedule = declare[ScheduleName, Triggered](Operation{
		Name: "TriggerSchedule", Need: Operator, Effect: Changes,
		Summary: "Runs a schedule now, unless it must not overlap the run before.",
	})
	BackfillSchedule = declare[BackfillParams, Backfilled](Operation{
		Name: "BackfillSchedule", Need: Operator, Effect: Changes,
		Summary: "Runs a schedule for the past times of a period, one after the other.",
	})
	DeleteSchedule = declare[ScheduleName, None](Operation{
		Name: "DeleteSchedule", Need: Operator, Effect: Deletes,
		Summary: "Deletes a schedule. What it has started runs on.",
	})
)

// ScheduleListParams is the request of [ListSchedules].
type ScheduleListParams struct {
	// Cursor is that of the page before. Empty: the first page.
	Cursor string `json:"cursor,omitempty"`
	// Limit bounds the page. A page has at most 100 schedules, which is also what 0 means.
	Limit int `json:"limit,omitempty"`
}

// ScheduleList is a page of schedules.
type ScheduleList struct {
	Schedules []schedule.View `json:"schedules,omitempty"`
	// Cursor asks for the next page. It is empty on the last one.
	Cursor string `json:"cursor,omitempty"`
}

// ScheduleName is a request that only names a schedule.
type ScheduleName struct {
	Schedule string `json:"schedule"`
}

// ScheduleParams gives a schedule its settings.
type ScheduleParams struct {
	Schedule string `json:"schedule"`
	// Spec may leave its name out.
	Spec schedule.Spec `json:"spec"`
}

// ScheduleDeclaration is the request of [DeclareSchedule].
type ScheduleDeclaration struct {
	ScheduleParams
	// Release names the release of the code, as a list of workers does.
	Release string `json:"release"`
}

// DeclaredSchedule is the answer of [DeclareSchedule].
type DeclaredSchedule struct {
	// Changed is set if the call has created the schedule, or replaced its settings.
	Changed bool `json:"changed,omitempty"`
}

// PauseScheduleParams is the request of [PauseSchedule].
type PauseScheduleParams struct {
	Schedule string `json:"schedule"`
	// Reason is for people.
	Reason string `json:"reason,omitempty"`
}

// Triggered is the answer of [TriggerSchedule].
type Triggered struct {
	// Instance is the new orchestration. Empty: an entity got a signal, or the run waits for the one before.
	Instance history.InstanceID `json:"instanceId,omitempty"`
}

// BackfillParams is the request of [BackfillSchedule].
type BackfillParams struct {
	Schedule string `json:"schedule"`
	// From and To are the first and the last moment of the period.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Again also runs times that have run before.
	Again bool `json:"again,omitempty"`
	// AnyNumber lets it run any number of times. Without it, more than 100 are refused.
	AnyNumber bool `json:"anyNumber,omitempty"`
	// DryRun only counts the times. That needs only the role read.
	DryRun bool `json:"dryRun,omitempty"`
}

// Need lets a reader count.
func (r BackfillParams) Need() Need {
	if r.DryRun {
		return Reader
	}
	return Operator
}

// Backfilled is the answer of [BackfillSchedule].
type Backfilled struct {
	// Times is how many times will run, or would.
	Times int64 `json:"times"`
}
