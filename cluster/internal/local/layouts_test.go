package local

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
)

func TestRepairNeedsLevel(t *testing.T) {
	ls := &Layouts{newest: &layout.Layout{FormatLevel: layout.ManagementLevel - 1}}
	if err := ls.NeedsLevel(layout.ManagementLevel, "a retry by hand"); !errors.Is(err, ErrNeedsUpgrade) || !strings.Contains(err.Error(), `run "reprise cluster upgrade"`) {
		t.Error(err)
	}
	ls.newest.FormatLevel++
	if err := ls.NeedsLevel(layout.ManagementLevel, "a retry by hand"); err != nil {
		t.Error(err)
	}
}
