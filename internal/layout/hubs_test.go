package layout

import (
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
