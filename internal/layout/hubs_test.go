package layout

import (
	"bytes"
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// The end of the deletion would drop a setting that was acknowledged.
func TestSingleSettingOfDeletedHub(t *testing.T) {
	l, err := New("c", []Node{{Name: "a"}}, 1).WithHub("h", &history.HubSettings{Deleted: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.WithHub("h", &history.HubSettings{Archive: "/a"}, history.HubArchive); !errors.Is(err, ErrHubDeleted) {
		t.Errorf("got %v, want %v", err, ErrHubDeleted)
	}
}

// A node of release 0.6 protects the runs of a task hub only if its stored settings say so.
func TestEachStoredHubAsksForProtections(t *testing.T) {
	l, err := New("c", []Node{{Name: "a"}}, 1).WithHub("h", &history.HubSettings{})
	if err != nil {
		t.Fatal(err)
	}
	if stored := l.Encode(); bytes.Count(stored, []byte(`"edition":2`)) != 2 {
		t.Errorf("want it for h and for all others: %s", stored)
	}
}
