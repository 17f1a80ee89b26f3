package wire

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/hubsettings"
)

// Settings stay the same on their way to the node and back.
func TestHubSettings(t *testing.T) {
	want := history.HubSettings{
		Retain:  history.Retention{Completed: 1, Failed: time.Hour, Canceled: 0, Terminated: 3 * time.Second, Entities: time.Minute},
		Archive: "/a", Limits: history.HubLimits{StartsPerSecond: 5, OpenInstances: 6, StoredBytes: 7, ConcurrentActivities: 8},
	}
	if got := HubSettings(FromHubSettings(want)); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestEachHubSettingHasItsWireField(t *testing.T) {
	all := history.HubSettings{
		Retain:  history.Retention{Completed: 1, Failed: 2, Canceled: 3, Terminated: 4, Entities: 5},
		Limits:  history.HubLimits{StartsPerSecond: 6, OpenInstances: 7, StoredBytes: 8, ConcurrentActivities: 9},
		Archive: "/a", EncryptTo: "age1", KeepExecutions: 10, AcceptPlain: true,
	}
	d := durationpb.New
	sent := &reprisev1.TaskHubSettings{
		RetainCompleted: d(1), RetainFailed: d(2), RetainCanceled: d(3), RetainTerminated: d(4), RetainEntities: d(5),
		StartsPerSecond: 6, OpenInstances: 7, StoredBytes: 8, ConcurrentActivities: 9,
		Archive: "/a", EncryptTo: "age1", KeepExecutions: 10, AcceptPlain: true,
	}
	protectHub(sent)
	if !proto.Equal(FromHubSettings(all), sent) || HubSettings(sent) != all {
		t.Errorf("wrote %v, and read %+v", FromHubSettings(all), HubSettings(sent))
	}
	if none := (history.HubSettings{}); HubSettings(FromHubSettings(none)) != none || HubSettings(nil) != none {
		t.Errorf("without settings: wrote %v, and read %+v", FromHubSettings(none), HubSettings(nil))
	}
	if fields := sent.ProtoReflect().Descriptor().Fields().Len(); fields != len(hubsettings.Table) {
		t.Errorf("the message has %d fields, and the table %d rows", fields, len(hubsettings.Table))
	}
}
