package rewind

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

// The server's own decisions shift the numbers, so an SDK's child is named after another one than its decision has.
func TestChildrenOfAWorkerKeepTheirIDs(t *testing.T) {
	action, note := []byte{8, 3}, history.Note{InSaga: true}.Extra()
	for name, c := range map[string]struct {
		extra []byte
		kept  int
	}{
		"with its action":       {action, 1},
		"behind a note":         {append(note, action...), 1},
		"in Go, with an own ID": {note, 0},
	} {
		p := NewPast("x")
		err := p.AddEpisode([]history.Event{{ID: 5, Extra: c.extra, Body: &history.SubOrchestrationInstanceCreated{Name: "refund", Instance: "x:0003"}}})
		if lost := p.KeptChildren(0); err != nil || len(lost) != c.kept {
			t.Errorf("%s: %v, %v; want %d", name, lost, err, c.kept)
		}
	}
}
