package wire

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// HubSettings reads the settings of a task hub. Whether it is being deleted is not part of m.
func HubSettings(m *reprisev1.TaskHubSettings) history.HubSettings {
	return history.HubSettings{
		Retain: history.Retention{
			Completed: m.GetRetainCompleted().AsDuration(), Failed: m.GetRetainFailed().AsDuration(),
			Canceled: m.GetRetainCanceled().AsDuration(), Terminated: m.GetRetainTerminated().AsDuration(),
			Entities: m.GetRetainEntities().AsDuration(),
		},
		Archive: m.GetArchive(), EncryptTo: m.GetEncryptTo(), ParkNondeterministic: m.GetParkNondeterministic(),
		Limits: history.HubLimits{
			StartsPerSecond: int(m.GetStartsPerSecond()), OpenInstances: int(m.GetOpenInstances()),
			StoredBytes: m.GetStoredBytes(), ConcurrentActivities: int(m.GetConcurrentActivities()),
		},
	}
}

// FromHubSettings writes the settings of a task hub.
func FromHubSettings(s history.HubSettings) *reprisev1.TaskHubSettings {
	return &reprisev1.TaskHubSettings{
		RetainCompleted: retention(s.Retain.Completed), RetainFailed: retention(s.Retain.Failed),
		RetainCanceled: retention(s.Retain.Canceled), RetainTerminated: retention(s.Retain.Terminated), Archive: s.Archive,
		StartsPerSecond: int64(s.Limits.StartsPerSecond), OpenInstances: int64(s.Limits.OpenInstances),
		StoredBytes: s.Limits.StoredBytes, ConcurrentActivities: int64(s.Limits.ConcurrentActivities), EncryptTo: s.EncryptTo,
		ParkNondeterministic: s.ParkNondeterministic, RetainEntities: retention(s.Retain.Entities),
	}
}

func retention(d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(d)
}
