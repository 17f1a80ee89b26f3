package meters

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxNames is how many names of orchestrators, and how many of activities, have metrics of their
// own. Each costs memory here and in Prometheus.
const maxNames = 1000

// maxExpectedNames is how many of them may go to names that have not run. So a worker that lists very many names
// leaves room for those that run.
const maxExpectedNames = maxNames / 2

// otherNames is the label of all names beyond maxNames.
const otherNames = "other"

const minute, hour, day = 60, 3600, 24 * 3600

var (
	orchestrationBuckets = []float64{0.01, 0.1, 1, 10, minute, 10 * minute, hour, 6 * hour, day, 7 * day, 30 * day}
	attemptBuckets       = []float64{0.001, 0.01, 0.1, 0.5, 1, 5, 10, minute, 10 * minute, hour}
)

// nameMetrics count by the names of orchestrators and activities. The leader of a partition counts its
// orchestrations when their beginning or end is committed. The node that runs an attempt counts
// that.
type nameMetrics struct {
	orchestrators, activities names

	started  *prometheus.CounterVec
	ended    *prometheus.HistogramVec
	attempts *prometheus.HistogramVec
}

func newNameMetrics() *nameMetrics {
	histogram := func(name, help string, buckets []float64) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, []string{"name", "outcome"})
	}
	m := &nameMetrics{
		started:  prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_orchestrations_started_total", Help: "Orchestrations whose code has begun to run."}, []string{"name"}),
		ended:    histogram("reprise_orchestration_seconds", "Time from the start of orchestrations to their end.", orchestrationBuckets),
		attempts: histogram("reprise_attempt_seconds", "Duration of the attempts of activities that ran on this node.", attemptBuckets),
	}
	m.orchestrators.create = func(label string) *nameSeries {
		for _, outcome := range []string{"completed", "failed", "canceled", "terminated"} {
			m.ended.WithLabelValues(label, outcome)
		}
		return &nameSeries{label, m.started.WithLabelValues(label), m.ended.WithLabelValues(label, "completed")}
	}
	m.activities.create = func(label string) *nameSeries {
		for _, outcome := range []string{"completed", "failed", "timeout"} { // each has 13 series, and few activities have the others
			m.attempts.WithLabelValues(label, outcome)
		}
		return &nameSeries{label: label, completed: m.attempts.WithLabelValues(label, "completed")}
	}
	m.orchestrators.other = m.orchestrators.create(otherNames)
	m.activities.other = m.activities.create(otherNames)
	return m
}

// began counts an orchestration whose code has run for the first time.
func (m *nameMetrics) began(name string) {
	m.orchestrators.series(name, true).started.Inc()
}

// orchestrationEnded counts an orchestration that has ended. Clients choose the names of those that
// no code has run, so these get no label of their own.
func (m *nameMetrics) orchestrationEnded(e leader.Ended) {
	s := m.orchestrators.series(e.Name, e.Ran)
	if e.Status == history.Completed {
		s.completed.Observe(e.Took.Seconds())
		return
	}
	m.ended.WithLabelValues(s.label, strings.ToLower(e.Status.String())).Observe(e.Took.Seconds())
}

// attemptEnded counts an attempt of an activity.
func (m *nameMetrics) attemptEnded(name string, r contract.ActivityResult) {
	s, outcome := m.activities.series(name, true), outcomeOf(r)
	if outcome == "completed" {
		s.completed.Observe(r.Ran.Seconds())
		return
	}
	m.attempts.WithLabelValues(s.label, outcome).Observe(r.Ran.Seconds())
}

func outcomeOf(r contract.ActivityResult) string {
	outcome := "completed"
	switch {
	case r.Pending:
		outcome = "pending"
	case r.Failure == nil:
	case r.Failure.Type == history.FailureTimeout:
		outcome = "timeout"
	case r.Failure.Type == history.FailureCanceled:
		outcome = "canceled"
	default:
		outcome = "failed"
	}
	return outcome
}

// nameSeries keeps the series of a name that count most often, because finding one costs more than counting.
type nameSeries struct {
	label     string
	started   prometheus.Counter // nil for an activity
	completed prometheus.Observer
}

// names are those that have metrics of their own: the first maxNames that a node sees. They are safe
// for concurrent use.
type names struct {
	create func(label string) *nameSeries // creates the series of a new label, at 0
	other  *nameSeries

	mu    sync.RWMutex // guards known
	known map[string]*nameSeries
}

// series returns the series of a name. A new name gets a label of its own only if add is set.
func (n *names) series(name string, add bool) *nameSeries {
	if add {
		return n.seriesWithin(name, maxNames)
	}
	return n.seriesWithin(name, 0)
}

// expect gives labels to names that may run.
func (n *names) expect(all []string) {
	for _, name := range all {
		n.seriesWithin(name, maxExpectedNames)
	}
}

// seriesWithin returns the series of a name. A new name gets a label of its own if fewer than limit have one.
func (n *names) seriesWithin(name string, limit int) *nameSeries {
	n.mu.RLock()
	s, ok := n.known[name]
	full := len(n.known) >= limit
	n.mu.RUnlock()
	switch {
	case ok:
		return s
	case full:
		return n.other
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.known == nil {
		n.known = make(map[string]*nameSeries)
	}
	if _, ok := n.known[name]; !ok && len(n.known) >= limit {
		return n.other
	}
	s = n.create(strings.ToValidUTF8(name, "\uFFFD")) // Prometheus takes nothing else
	n.known[name] = s
	return s
}
