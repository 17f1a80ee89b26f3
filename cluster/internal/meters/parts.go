package meters

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Parts are the parts of a node whose metrics are read when they are collected.
type Parts struct {
	Self     peer.NodeID
	Log      *slog.Logger
	Clock    func() time.Time
	Host     *raftlog.Host
	Secrets  *local.Secrets
	Members  *local.Members
	Layouts  *local.Layouts
	Replicas *local.Replicas
	Hubs     *Hubs
	ZoneOf   func(*layout.Layout, peer.NodeID) string
}

// DescribeParts describes what [Parts.Collect] collects.
func DescribeParts(to chan<- *prometheus.Desc) {
	describeCluster(to)
	Describe(to, certificateMetrics)
	Describe(to, followedMetrics)
	Describe(to, partitionMetrics)
	Describe(to, ledMetrics)
	Describe(to, []Metric[leader.Stats]{timersArmed})
	to <- instancesParked
	to <- workItems
	to <- workWait
	Describe(to, queueMetrics)
	Describe(to, limiterMetrics)
	Describe(to, raftMetrics)
	Describe(to, damageMetrics)
	Describe(to, diskMetrics)
	Describe(to, storeMetrics)
}

// Collect reads the parts. ctx ends the wait for busy leaders.
func (ps *Parts) Collect(ctx context.Context, to chan<- prometheus.Metric) {
	ps.collectCluster(to)
	ps.collectWork(ctx, to)
	ps.collectQueues(to)
	ps.collectLimiters(to)
	for _, e := range ps.Secrets.Expiries() {
		Collect(to, certificateMetrics, e.At.Sub(ps.Clock()), e.Of)
	}
	for _, f := range ps.Secrets.Followed {
		Collect(to, followedMetrics, f, f.Setting)
	}
	led, all := ps.Replicas.Stats()
	replicas := ps.Replicas.All()
	for g := range replicas {
		if _, counted := all[g]; !counted && g != layout.SystemGroup { // it may lead soon
			Collect(to, partitionMetrics, leader.Stats{}, label(g))
		}
	}
	for _, p := range slices.Sorted(maps.Keys(all)) {
		Collect(to, partitionMetrics, all[p], label(p))
	}
	open := make(map[history.TaskHub]int64)
	for _, p := range slices.Sorted(maps.Keys(led)) {
		Collect(to, ledMetrics, led[p], label(p))
		collectCounts(to, led[p], label(p))
		ps.collectOpen(to, p, open)
	}
	collectOpenOfHubs(to, open)
	for _, g := range slices.Sorted(maps.Keys(replicas)) {
		Collect(to, raftMetrics, replicas[g].Group.Stats(), label(g))
	}
	damaged := ps.Host.Damaged()
	for _, g := range ps.Host.Groups() {
		Collect(to, damageMetrics, damaged[g], label(uint32(g)))
	}
	if log, state, err := ps.Host.DiskUse(); err == nil {
		Collect(to, diskMetrics, log, "log")
		Collect(to, diskMetrics, state, "state")
	} else {
		ps.Log.Warn("could not measure the disk space of the stores", "error", err)
	}
	log, state := ps.Host.StoreMetrics()
	Collect(to, storeMetrics, log, "log")
	Collect(to, storeMetrics, state, "state")
}

func label(p uint32) string { return strconv.FormatUint(uint64(p), 10) }
