package cluster

import (
	"log/slog"
	"strings"
	"testing"
)

// The table is that of docs/scaling.md.
func TestDefaultPartitions(t *testing.T) {
	for _, c := range []struct{ nodes, cores, want int }{{1, 2, 6}, {3, 8, 6}, {3, 16, 15}, {3, 64, 24}, {5, 16, 25}, {20, 64, MaxPartitions}} {
		if got := partitionsFor(c.nodes, c.cores); got != c.want {
			t.Errorf("%d nodes with %d cores get %d partitions, want %d", c.nodes, c.cores, got, c.want)
		}
	}
}

func TestWarnsOfIgnoredPartitions(t *testing.T) {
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
