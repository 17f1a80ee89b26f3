package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestOlderNodeGetsNoGuard(t *testing.T) {
	c, change := connect(t, []*fakeNode{{}}), Change{Action: history.Rewind, Guard: &history.Guard{}}
	_, errPreview := c.Preview(t.Context(), "i", change)
	_, _, errJob := c.StartJob(t.Context(), Filter{}, change)
	for i, err := range []error{errPreview, errJob, c.RewindWith(t.Context(), "i", RewindOptions{Guard: change.Guard})} {
		if !errors.Is(err, ErrNotSupported) || !strings.Contains(err.Error(), "a guarded rewind needs format level 7") {
			t.Errorf("call %d: %v", i, err)
		}
	}
}
