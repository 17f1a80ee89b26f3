//go:build long

package server

import (
	"log/slog"
	"testing"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
)

// A job remembers who started it, and what for.
func TestJobHasCaller(t *testing.T) {
	control, err := access.Open(access.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	b := &oneJob{}
	_, conn := dialWith(t, &fake{others: others{b}}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)})
	_, err = reprisev1.NewJobServiceClient(conn).StartJob(t.Context(), &reprisev1.StartJobRequest{
		Filter: &reprisev1.InstanceFilter{Name: "o"}, Change: &reprisev1.Change{Action: "raise", Event: "go", Reason: "why"},
	})
	if r := b.started; err != nil || r.Caller != "anonymous" || r.Filter.Name != "o" || r.Change.Action != history.Raise || r.Change.Event != "go" || r.Change.Reason != "why" {
		t.Errorf("started %+v, %v", r, err)
	}
}
