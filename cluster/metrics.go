package cluster

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// metrics are the figures that a node counts when something happens. The others, in
// metrictables.go, are read when they are collected.
type metrics struct {
	fsync    prometheus.Histogram
	commit   *prometheus.HistogramVec
	entry    *prometheus.HistogramVec
	lateness *prometheus.HistogramVec
	parked   *prometheus.CounterVec
	byName   *nameMetrics

	once     sync.Once
	registry *prometheus.Registry
}

func newMetrics() *metrics {
	byPartition := []string{"partition"}
	histogram := func(name, help string, first float64, buckets int) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(first, 2, buckets)}
	}
	return &metrics{
		fsync:    prometheus.NewHistogram(histogram("reprise_fsync_seconds", "Duration of the fsyncs of the stores.", 0.0001, 16)),
		commit:   prometheus.NewHistogramVec(histogram("reprise_commit_seconds", "Time from the proposal of an entry to its effects.", 0.00025, 16), byPartition),
		entry:    prometheus.NewHistogramVec(histogram("reprise_entry_bytes", "Sizes of the entries that leaders on this node have committed.", 256, 17), byPartition),
		lateness: prometheus.NewHistogramVec(histogram("reprise_timer_lateness_seconds", "How late timers fired, by the partition's clock.", 0.001, 16), byPartition),
		parked:   prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_parked_total", Help: "How often an instance was parked, by reason."}, []string{"partition", "reason"}),
		byName:   newNameMetrics(),
	}
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{m.fsync, m.commit, m.entry, m.lateness, m.parked, m.byName.started, m.byName.ended, m.byName.attempts}
}

// parkCauses are the reasons of reprise_parked_total.
var parkCauses = []partition.ParkCause{
	partition.Unbound, partition.Nondeterministic, partition.Stuck, partition.Unrecordable, partition.NoRoom,
	partition.LocalActivityUnbound, partition.EndsProcess, partition.NoMemory, partition.Panicked, partition.CodecFailed,
}

// expectSeries creates the series that the node may count next. Prometheus takes the first sample of a series as
// its beginning, so it misses whatever a series has counted by then.
func (n *Node) expectSeries() {
	for g := range n.replicas.All() {
		if g != layout.SystemGroup {
			n.metrics.meter(g)
		}
	}
	m := n.metrics.byName
	m.orchestrators.expect(n.goNames.known(history.OrchestratorWork))
	m.orchestrators.expect(n.directory.Names(history.OrchestratorWork, false))
	m.activities.expect(n.code.Activities())
	m.activities.expect(n.directory.Names(history.ActivityWork, true))
}

// partitionMeter implements [leader.Meter] for one partition.
type partitionMeter struct {
	commit, entry, lateness prometheus.Observer
	parked                  *prometheus.CounterVec
	byName                  *nameMetrics
}

// meter returns the meter of a partition, and creates its series.
func (m *metrics) meter(p uint32) leader.Meter {
	label := strconv.FormatUint(uint64(p), 10)
	for _, why := range parkCauses {
		m.parked.WithLabelValues(label, why.String())
	}
	return &partitionMeter{
		m.commit.WithLabelValues(label), m.entry.WithLabelValues(label), m.lateness.WithLabelValues(label),
		m.parked.MustCurryWith(prometheus.Labels{"partition": label}), m.byName,
	}
}

// Committed implements [leader.Meter].
func (m *partitionMeter) Committed(took time.Duration, bytes int) {
	m.commit.Observe(took.Seconds())
	m.entry.Observe(float64(bytes))
}

// Fired implements [leader.Meter].
func (m *partitionMeter) Fired(late time.Duration) { m.lateness.Observe(late.Seconds()) }

// Parked implements [leader.Meter].
func (m *partitionMeter) Parked(why partition.ParkCause) {
	m.parked.WithLabelValues(why.String()).Inc()
}

// Began implements [leader.Meter].
func (m *partitionMeter) Began(name string) { m.byName.began(name) }

// Ended implements [leader.Meter].
func (m *partitionMeter) Ended(e leader.Ended) { m.byName.orchestrationEnded(e) }

// Collector returns the node's metrics, for a registry of your own. docs/reference/metrics.md
// explains them.
func (n *Node) Collector() prometheus.Collector { return collector{n} }

// Metrics returns a registry with the metrics of the node, of Go's runtime and of the process.
// You can add others.
func (n *Node) Metrics() *prometheus.Registry {
	m := n.metrics
	m.once.Do(func() {
		m.registry = prometheus.NewRegistry()
		m.registry.MustRegister(n.Collector(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	})
	return m.registry
}

// MetricsHandler serves [Node.Metrics] in the format of Prometheus.
func (n *Node) MetricsHandler() http.Handler {
	return promhttp.HandlerFor(n.Metrics(), promhttp.HandlerOpts{Registry: n.Metrics()})
}

// collector reads a node.
type collector struct{ node *Node }

// Describe implements [prometheus.Collector].
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range c.node.metrics.all() {
		m.Describe(to)
	}
	describe(to, nodeMetrics)
	describeCluster(to)
	describe(to, certificateMetrics)
	describe(to, followedMetrics)
	describe(to, partitionMetrics)
	describe(to, ledMetrics)
	describe(to, []metric[leader.Stats]{timersArmed})
	to <- instancesParked
	to <- workItems
	to <- workWait
	to <- heldCodeMetric
	to <- heldActivityMetric
	describe(to, queueMetrics)
	describe(to, raftMetrics)
	describe(to, damageMetrics)
	describe(to, diskMetrics)
	describe(to, storeMetrics)
	describe(to, budgetMetrics)
	describe(to, shareMetrics)
}

// Collect implements [prometheus.Collector].
func (c collector) Collect(to chan<- prometheus.Metric) {
	n := c.node
	n.expectSeries()
	for _, m := range n.metrics.all() {
		m.Collect(to)
	}
	collect(to, nodeMetrics, n)
	n.collectCluster(to)
	n.collectHeldCode(to)
	n.collectHeldActivities(to)
	n.collectMemory(to)
	n.collectWork(to)
	n.collectQueues(to)
	for _, e := range n.secrets.expiries() {
		collect(to, certificateMetrics, e.At.Sub(n.cfg.Clock()), e.Of)
	}
	for _, f := range n.secrets.followed {
		collect(to, followedMetrics, f, f.setting)
	}
	led, all := n.replicas.Stats()
	replicas := n.replicas.All()
	for g := range replicas {
		if _, counted := all[g]; !counted && g != layout.SystemGroup { // it may lead soon
			collect(to, partitionMetrics, leader.Stats{}, label(g))
		}
	}
	for _, p := range slices.Sorted(maps.Keys(all)) {
		collect(to, partitionMetrics, all[p], label(p))
	}
	for _, p := range slices.Sorted(maps.Keys(led)) {
		collect(to, ledMetrics, led[p], label(p))
		collectCounts(to, led[p], label(p))
		n.collectOpen(to, p)
	}
	for _, g := range slices.Sorted(maps.Keys(replicas)) {
		collect(to, raftMetrics, replicas[g].Group.Stats(), label(g))
	}
	damaged := n.host.Damaged()
	for _, g := range n.host.Groups() {
		collect(to, damageMetrics, damaged[g], label(uint32(g)))
	}
	if log, state, err := n.host.DiskUse(); err == nil {
		collect(to, diskMetrics, log, "log")
		collect(to, diskMetrics, state, "state")
	} else {
		n.log.Warn("could not measure the disk space of the stores", "error", err)
	}
	log, state := n.host.StoreMetrics()
	collect(to, storeMetrics, log, "log")
	collect(to, storeMetrics, state, "state")
}

func label(p uint32) string { return strconv.FormatUint(uint64(p), 10) }
