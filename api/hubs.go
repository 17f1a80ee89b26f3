package api

import (
	"encoding/json"

	"github.com/reprise-run/reprise/history"
)

// The operations on task hubs, and on the releases of their Go workers.
var (
	GetTaskHub = declare[None, TaskHub](Operation{
		Name: "GetTaskHub", Need: Reader,
		Summary: "Describes the task hub of the call: its settings, and how much it has.",
	})
	ListTaskHubs = declare[None, TaskHubList](Operation{
		Name: "ListTaskHubs", Need: ReaderOfAll,
		Summary: "Lists the task hubs that have orchestrations, or settings of their own.",
	})
	SetTaskHub = declare[SetTaskHubParams, None](Operation{
		Name: "SetTaskHub", Need: AdminOfAll, Effect: Deletes,
		Summary: "Changes the settings of a task hub. A shorter retention purges older instances at once.",
	})
	PreviewTaskHub = declare[SetTaskHubParams, TaskHubPreview](Operation{
		Name: "PreviewTaskHub", Need: ReaderOfAll, Slow: true,
		Summary: "Says what SetTaskHub would delete with the same request, and changes nothing.",
	})
	DeleteTaskHub = declare[TaskHubName, None](Operation{
		Name: "DeleteTaskHub", Need: AdminOfAll, Effect: Deletes,
		Summary: "Begins to end and delete everything in a task hub.",
	})

	ListReleases = declare[None, history.Releases](Operation{
		Name: "ListReleases", Need: Reader, Slow: true,
		Summary: "Describes the releases of the workers of a task hub, and its canary.",
	})
	SetCanary = declare[CanaryParams, CanaryChange](Operation{
		Name: "SetCanary", Need: Operator, Effect: Changes,
		Summary: "Gives a release of the workers a share of the new runs, or changes that share.",
	})
	EndCanary = declare[None, None](Operation{
		Name: "EndCanary", Need: Operator, Effect: Changes,
		Summary: "Lets all releases take all runs again.",
	})
	WithdrawRelease = declare[ReleaseName, None](Operation{
		Name: "WithdrawRelease", Need: Operator, Effect: Changes,
		Summary: "Takes all work from the workers of a release. Its runs wait.",
	})
	ReadmitRelease = declare[ReleaseName, None](Operation{
		Name: "ReadmitRelease", Need: Operator, Effect: Changes,
		Summary: "Lets a withdrawn release take work again.",
	})
	MoveRuns = declare[ReleaseName, None](Operation{
		Name: "MoveRuns", Need: Operator, Effect: Deletes,
		Summary: "Withdraws a release, and lets other releases take its runs with the inputs that it has made.",
	})
)

// TaskHub describes a task hub. Without a name, it stands for all that have no settings of their own.
type TaskHub struct {
	Name history.TaskHub `json:"name"`
	// Own is set if the task hub has settings of its own.
	Own      bool                `json:"own"`
	Settings history.HubSettings `json:"settings"`
	// Open and Ended count the orchestrations.
	Open  int64 `json:"open"`
	Ended int64 `json:"ended"`
	// Bytes is the size of all histories and states of entities.
	Bytes int64 `json:"bytes"`
}

// MarshalJSON writes the settings as [SetTaskHub] takes them.
func (h TaskHub) MarshalJSON() ([]byte, error) {
	type plain TaskHub
	return json.Marshal(struct {
		plain
		Settings HubSettings `json:"settings"`
	}{plain(h), HubSettings(h.Settings)})
}

// HubSettings are the settings of a task hub without the constant that nodes store with them for release 0.6.
type HubSettings history.HubSettings

// TaskHubList is the answer of [ListTaskHubs].
type TaskHubList struct {
	// TaskHubs are sorted by name. The first one has none: it stands for all without settings of their own.
	TaskHubs []TaskHub `json:"taskHubs"`
}

// TaskHubName is a request that only names a task hub.
type TaskHubName struct {
	TaskHub history.TaskHub `json:"taskHub"`
}

// SetTaskHubParams is the request of [SetTaskHub] and [PreviewTaskHub]. It has either TaskHub or Others, and either Settings or Reset.
type SetTaskHubParams struct {
	TaskHub history.TaskHub `json:"taskHub,omitempty"`
	// Others stands for all task hubs without settings of their own.
	Others bool `json:"others,omitempty"`
	// Settings are the new settings. Their canary, and whether the task hub is deleted, do not count.
	Settings *HubSettings `json:"settings,omitempty"`
	// Fields name the settings that change, such as retain_failed. Settings must have no others. Empty: all of them.
	Fields []history.HubField `json:"fields,omitempty"`
	// PlainArchive allows a change that gives the task hub an archive without keys, or removes them.
	PlainArchive bool `json:"plainArchive,omitempty"`
	// Reset gives the task hub the settings of all others from now on.
	Reset bool `json:"reset,omitempty"`
	// KeepLess allows a change that shortens a retention, keeps fewer executions, or removes the archive.
	KeepLess bool `json:"keepLess,omitempty"`
}

// TaskHubPreview is the answer of [PreviewTaskHub].
type TaskHubPreview struct {
	// Consequences say, for people, for how long instances would stay, and how many that deletes.
	Consequences []string `json:"consequences,omitempty"`
	// Losses say in which ways a task hub that is not empty would keep less. A person should confirm them.
	Losses []string `json:"losses,omitempty"`
	// Deletions have the numbers that the consequences name.
	Deletions []Deletion `json:"deletions,omitempty"`
	// Incomplete is set if a count has not come to its end. A consequence says why.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Deletion counts what a shorter retention deletes in one task hub.
type Deletion struct {
	TaskHub history.TaskHub `json:"taskHub"`
	// Field names the setting, such as retain_failed. For retain_entities, the numbers are upper bounds.
	Field history.HubField `json:"field"`
	// Now counts those whose time is over.
	Now int64 `json:"now"`
	// Soon counts those whose time ends within an hour.
	Soon int64 `json:"soon"`
}

// CanaryParams is the request of [SetCanary].
type CanaryParams struct {
	// Release names the release, as a list of workers does. Its workers need not be connected yet.
	Release string `json:"release"`
	// Percent is its share of the new runs, from 0 to 100.
	Percent float64 `json:"percent"`
	// AutoStop sets the share to 0 when its runs fail clearly more often than those of other releases.
	// Without it, a release that is the canary already keeps its choice, and any other gets true.
	AutoStop *bool `json:"autoStop,omitempty"`
}

// CanaryChange is the answer of [SetCanary].
type CanaryChange struct {
	// Canary is the canary after the change.
	Canary history.Canary `json:"canary"`
	// Warning says, for people, that no worker of the release is connected. The canary is set all the same.
	Warning string `json:"warning,omitempty"`
}

// ReleaseName is a request that only names a release of the Go workers.
type ReleaseName struct {
	Release string `json:"release"`
}
