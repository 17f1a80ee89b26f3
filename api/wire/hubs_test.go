package wire

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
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
