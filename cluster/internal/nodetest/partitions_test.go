//go:build long

package nodetest

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestWarnsOfIgnoredPartitions(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	r := newRealNodes(t, "a")
	for _, c := range []struct{ configured, warnings int }{{1, 0}, {0, 0}, {24, 1}} {
		var log safeBuffer
		cfg := r.configs["a"]
		cfg.Partitions, cfg.Logger = c.configured, slog.New(slog.NewTextHandler(&log, nil))
		r.configs["a"] = cfg
		if err := r.start("a").Ready(r.ctx); err != nil {
			t.Fatal(err)
		}
		r.stop("a")
		if got := strings.Count(log.String(), "ignored the configured number"); got != c.warnings {
			t.Errorf("%d partitions configured: %d warnings, want %d", c.configured, got, c.warnings)
		}
	}
}
