package meters

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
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
	const minute, hour, day = 60, 3600, 24 * 3600
	m := &nameMetrics{
		started:  prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_orchestrations_started_total", Help: "Orchestrations whose code has begun to run."}, []string{"name"}),
		ended:    histogram("reprise_orchestration_seconds", "Time from the start of orchestrations to their end.", []float64{0.01, 0.1, 1, 10, minute, 10 * minute, hour, 6 * hour, day, 7 * day, 30 * day}),
		attempts: histogram("reprise_attempt_seconds", "Duration of the attempts of activities that ran on this node.", []float64{0.001, 0.01, 0.1, 0.5, 1, 5, 10, minute, 10 * minute, hour}),
	}
	m.orchestrators.create = func(label string) {
		m.started.WithLabelValues(label)
		for _, outcome := range []string{"completed", "failed", "canceled", "terminated"} {
			m.ended.WithLabelValues(label, outcome)
		}
	}
	m.activities.create = func(label string) {
		for _, outcome := range []string{"completed", "failed", "timeout"} { // each has 13 series, and few activities have the others
			m.attempts.WithLabelValues(label, outcome)
		}
	}
	m.orchestrators.create(otherNames)
	m.activities.create(otherNames)
	return m
}

// began counts an orchestration whose code has run for the first time.
func (m *nameMetrics) began(name string) {
	m.started.WithLabelValues(m.orchestrators.label(name, true)).Inc()
}

// orchestrationEnded counts an orchestration that has ended. Clients choose the names of those that
// no code has run, so these get no label of their own.
func (m *nameMetrics) orchestrationEnded(e leader.Ended) {
	m.ended.WithLabelValues(m.orchestrators.label(e.Name, e.Ran), strings.ToLower(e.Status.String())).Observe(e.Took.Seconds())
}

// attemptEnded counts an attempt of an activity.
func (m *nameMetrics) attemptEnded(name string, r leader.ActivityResult) {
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
	m.attempts.WithLabelValues(m.activities.label(name, true), outcome).Observe(r.Ran.Seconds())
}

// names are those that have metrics of their own: the first maxNames that a node sees. They are safe
// for concurrent use.
type names struct {
	create func(label string) // creates the series of a new label, at 0

	mu    sync.RWMutex // guards known
	known map[string]string
}

// label returns the label for a name. A new name gets one of its own only if add is set.
func (n *names) label(name string, add bool) string {
	if add {
		return n.labelWithin(name, maxNames)
	}
	return n.labelWithin(name, 0)
}

// expect gives labels to names that may run.
func (n *names) expect(all []string) {
	for _, name := range all {
		n.labelWithin(name, maxExpectedNames)
	}
}

// labelWithin returns the label for a name. A new name gets one of its own if fewer than limit have one.
func (n *names) labelWithin(name string, limit int) string {
	n.mu.RLock()
	label, ok := n.known[name]
	full := len(n.known) >= limit
	n.mu.RUnlock()
	switch {
	case ok:
		return label
	case full:
		return otherNames
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.known == nil {
		n.known = make(map[string]string)
	}
	if _, ok := n.known[name]; !ok && len(n.known) >= limit {
		return otherNames
	}
	label = strings.ToValidUTF8(name, "\uFFFD") // Prometheus takes nothing else
	n.known[name] = label
	n.create(label)
	return label
}
