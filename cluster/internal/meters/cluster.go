package meters

import (
	"cmp"
	"errors"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
)

// ofCluster labels the metrics that rules combine across nodes. So the rules stay right if one Prometheus
// watches several clusters, whatever labels their targets have.
const ofCluster = "cluster_id"

var (
	buildInfo     = prometheus.NewDesc("reprise_build_info", "Always 1. The labels name the release of Reprise and the commit of the program.", []string{"release", "revision", "go_version"}, nil)
	nodeInfo      = prometheus.NewDesc("reprise_node_info", "Always 1. The labels name this node, its cluster and its zone.", []string{ofCluster, "node_name", "zone"}, nil)
	peerDown      = prometheus.NewDesc("reprise_peer_down", "1 while another node of the cluster is not alive, as this node sees it.", []string{ofCluster, "peer"}, nil)
	lastBackup    = prometheus.NewDesc("reprise_last_backup_timestamp_seconds", "When the last backup was completed; 0 if the cluster has recorded none.", []string{ofCluster}, nil)
	clusterPaused = prometheus.NewDesc("reprise_cluster_paused", "1 while nothing runs, because the cluster was restored with a pause.", nil, nil)
	clusterFrozen = prometheus.NewDesc("reprise_cluster_frozen", "1 from the beginning of a freeze until the thaw.", nil, nil)
	instancesOpen = prometheus.NewDesc("reprise_instances_open", "Orchestrations that have not ended.", []string{ofPartition}, nil)
	openOfHub     = prometheus.NewDesc("reprise_taskhub_instances_open", "Orchestrations that have not ended, in the partitions that this node leads.", []string{ofHub}, nil)
)

func describeCluster(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{buildInfo, nodeInfo, peerDown, lastBackup, clusterPaused, clusterFrozen, instancesOpen, openOfHub} {
		to <- d
	}
}

// collectCluster collects which node this is, and what it knows of its cluster.
func (ps *Parts) collectCluster(to chan<- prometheus.Metric) {
	set := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	set(buildInfo, 1, layout.Release, revision(), runtime.Version())
	l := ps.Layouts.Current()
	if l == nil {
		return
	}
	set(nodeInfo, 1, l.Cluster, string(ps.Self), ps.ZoneOf(l, ps.Self))
	set(clusterPaused, Truth(l.Paused))
	set(clusterFrozen, Truth(l.Freeze.Stage != freeze.Thawed))
	for _, name := range l.Names() {
		if name != ps.Self {
			alive, _ := ps.Members.IsAlive(name)
			set(peerDown, Truth(!alive), l.Cluster, string(name))
		}
	}
	set(lastBackup, float64(max(l.LastBackup.Unix(), 0)), l.Cluster) // the zero time is negative
}

// collectOpen collects the open orchestrations of a partition, if this node leads it, and adds them to sums.
func (ps *Parts) collectOpen(to chan<- prometheus.Metric, p uint32, sums map[history.TaskHub]int64) {
	l, _ := ps.Replicas.Leader(p)
	if l == nil {
		return
	}
	byHub, err := l.OpenInstances()
	if err != nil {
		if !errors.Is(err, api.ErrNotLeading) {
			ps.Log.Warn("could not count the open instances", "partition", p, "error", err)
		}
		return
	}
	delete(byHub, jobs.Hub)
	var open int64
	for hub, count := range byHub {
		sums[hub] += count
		open += count
	}
	to <- prometheus.MustNewConstMetric(instancesOpen, prometheus.GaugeValue, float64(open), label(p))
}

// collectOpenOfHubs collects the [maxNames] task hubs with the most. The rest counts without a task hub.
func collectOpenOfHubs(to chan<- prometheus.Metric, open map[history.TaskHub]int64) {
	var rest int64
	for i, hub := range slices.SortedFunc(maps.Keys(open), func(a, b history.TaskHub) int { return cmp.Or(cmp.Compare(open[b], open[a]), cmp.Compare(a, b)) }) {
		if i < maxNames {
			to <- prometheus.MustNewConstMetric(openOfHub, prometheus.GaugeValue, float64(open[hub]), string(hub))
		} else {
			rest += open[hub]
		}
	}
	to <- prometheus.MustNewConstMetric(openOfHub, prometheus.GaugeValue, float64(rest), "")
}

// revision returns the commit from which the program was built; empty if Go has not recorded it.
var revision = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return ""
})
