package meters

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// Counted are the figures that a node counts when something happens. The others, in
// tables.go, are read when they are collected.
type Counted struct {
	Hubs *Hubs

	fsync    prometheus.Histogram
	commit   *prometheus.HistogramVec
	entry    *prometheus.HistogramVec
	lateness *prometheus.HistogramVec
	parked   *prometheus.CounterVec
	byName   *nameMetrics
}

// NewCounted returns figures that are all 0.
func NewCounted() *Counted {
	byPartition := []string{"partition"}
	histogram := func(name, help string, first float64, buckets int) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(first, 2, buckets)}
	}
	return &Counted{
		Hubs:     newHubs(),
		fsync:    prometheus.NewHistogram(histogram("reprise_fsync_seconds", "Duration of the fsyncs of the stores.", 0.0001, 16)),
		commit:   prometheus.NewHistogramVec(histogram("reprise_commit_seconds", "Time from the proposal of an entry to its effects.", 0.00025, 16), byPartition),
		entry:    prometheus.NewHistogramVec(histogram("reprise_entry_bytes", "Sizes of the entries that leaders on this node have committed.", 256, 17), byPartition),
		lateness: prometheus.NewHistogramVec(histogram("reprise_timer_lateness_seconds", "How late timers fired, by the partition's clock.", 0.001, 16), byPartition),
		parked:   prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_parked_total", Help: "How often an instance was parked, by reason."}, []string{"partition", "reason"}),
		byName:   newNameMetrics(),
	}
}

// Fsync counts an fsync of the stores.
func (m *Counted) Fsync(took time.Duration) { m.fsync.Observe(took.Seconds()) }

// AttemptEnded counts an attempt of an activity, by its name and in its task hub.
func (m *Counted) AttemptEnded(hub history.TaskHub, name string, r contract.ActivityResult) {
	m.byName.attemptEnded(name, r)
	m.Hubs.AttemptEnded(hub, name, r)
}

// ExpectOrchestrators creates the series of orchestrators that may run.
func (m *Counted) ExpectOrchestrators(all []string) { m.byName.orchestrators.expect(all) }

// ExpectActivities creates the series of activities that may run.
func (m *Counted) ExpectActivities(all []string) { m.byName.activities.expect(all) }

// All returns the collectors of the figures.
func (m *Counted) All() []prometheus.Collector {
	return append([]prometheus.Collector{m.fsync, m.commit, m.entry, m.lateness, m.parked, m.byName.started, m.byName.ended, m.byName.attempts}, m.Hubs.all...)
}

// parkCauses are the reasons of reprise_parked_total.
var parkCauses = []partition.ParkCause{
	partition.Unbound, partition.Nondeterministic, partition.Stuck, partition.Unrecordable, partition.NoRoom,
	partition.LocalActivityUnbound, partition.EndsProcess, partition.NoMemory, partition.Panicked, partition.CodecFailed, partition.NeedsDecision,
}

// partitionMeter implements [leader.Meter] for one partition.
type partitionMeter struct {
	commit, entry, lateness prometheus.Observer
	parked                  *prometheus.CounterVec
	byName                  *nameMetrics
}

// Meter returns the meter of a partition, and creates its series.
func (m *Counted) Meter(p uint32) leader.Meter {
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
