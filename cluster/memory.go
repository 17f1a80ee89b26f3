package cluster

import (
	"fmt"
	"log/slog"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/cluster/internal/meters"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/raftlog"
)

// MemoryBudget returns the shares of the node's memory, for the servers of this module. Programs read the metrics.
func (n *Node) MemoryBudget() memory.Budget { return n.memory }

func cores() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }

// sizeLog gives the stores and the Raft groups their shares.
func sizeLog(cfg *raftlog.Config, b memory.Budget) {
	s := b.Stores(cores(), memory.MaxFiles())
	cfg.CacheBytes, cfg.MemTableBytes, cfg.OpenFiles, cfg.Compactions = s.CacheBytes, s.MemTableBytes, s.OpenFiles, s.Compactions
	cfg.TransitBytes = b.Transit
	cfg.Unapplied = b.Replays // so the next large turn or request waits until the last one is written
	// If the size of the disk is unknown, it counts as large.
	if disk, err := cfg.FS.GetDiskUsage(cfg.FS.PathDir(cfg.Dir)); err == nil {
		cfg.FitDisk(disk.TotalBytes)
	}
}

// leaderBudget returns the budget for the leader of a partition. The node may come to lead all of them, and each
// leader has three small caches.
func (n *Node) leaderBudget() memory.Budget {
	b, partitions := n.memory, MaxPartitions
	if l := n.layouts.Current(); l != nil {
		partitions = max(len(l.Partitions), 1)
	}
	b.LeaderCache = max(b.Total, memory.Minimum) / 32 / 3 / int64(partitions)
	return b
}

// logBudget says how much memory the node has, and warns if that is too little, or more than there is.
func logBudget(log *slog.Logger, l memory.Limit) {
	if l.Bytes < l.Minimum() {
		log.Warn("the memory budget is below the minimum; the node may use more, and be killed for it",
			"budget", mebibytes(l.Bytes), "minimum", mebibytes(l.Minimum()), "source", l.Source)
		return
	}
	if available := memory.Available(); l.Bytes > available {
		log.Warn("the memory budget is more than the cgroup or the machine has; the node may be killed under load",
			"budget", mebibytes(l.Bytes), "available", mebibytes(available), "source", l.Source)
		return
	}
	log.Info("set the memory budget", "budget", mebibytes(l.Bytes), "source", l.Source)
}

// mebibytes writes less than 1 MiB in bytes, so that a forgotten unit shows.
func mebibytes(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%dB", n)
	}
	return fmt.Sprintf("%dMiB", n>>20)
}

// share is a part of the budget, in bytes.
type share struct{ size, used int64 }

var (
	budgetMetrics = []meters.Metric[memory.Budget]{
		meters.Gauge("reprise_memory_budget_bytes", "The memory budget of the node, with its source.", func(b memory.Budget) float64 { return float64(b.Total) }, "source"),
	}
	shareMetrics = []meters.Metric[share]{
		meters.Gauge("reprise_memory_share_bytes", "Sizes of the shares of the memory budget.", func(s share) float64 { return float64(s.size) }, "share"),
		meters.Gauge("reprise_memory_used_bytes", "How much of each share is used.", func(s share) float64 { return float64(s.used) }, "share"),
	}
)

func (n *Node) collectMemory(to chan<- prometheus.Metric) {
	b := n.memory
	of := func(p *memory.Pool) share { return share{p.Size(), p.Used()} }
	log, state := n.host.StoreMetrics()
	meters.Collect(to, budgetMetrics, b, string(b.Limit.Source))
	for name, s := range map[string]share{
		"stores":       {b.BlockCache + b.MemTables, state.BlockCache.Size + int64(log.MemTable.Size+state.MemTable.Size)},
		"executions":   {b.Executions, n.code.Kept().Bytes},
		"replays":      {b.Replays.Size() + b.LightReplays.Size(), b.Replays.Used() + b.LightReplays.Used()},
		"instances":    of(b.Instances),
		"attempts":     of(b.Attempts),
		"calls":        of(b.Calls),
		"requests":     of(b.Requests),
		"waits":        of(b.Waits),
		"answers":      of(b.Answers),
		"to-workers":   of(b.ToWorkers),
		"from-workers": of(b.FromWorkers),
	} {
		meters.Collect(to, shareMetrics, s, name)
	}
}
