package meters

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

const ofHub = "taskhub"

// Hubs counts by task hub. It is the HubMeter of [leader.Config], and is safe for concurrent use.
type Hubs struct {
	all                       []prometheus.Collector
	orchestrators, activities *hubTable[runSeries]
	limiters                  *hubTable[limiterSeries]
	streams                   *hubTable[streamSeries]
}

// runSeries are those of an orchestrator or an activity. With a histogram for each outcome, they would be three
// times as many.
type runSeries struct {
	started prometheus.Counter // nil for an activity
	ended   map[string]prometheus.Counter
	seconds prometheus.Observer
}

type limiterSeries struct{ permits, holds prometheus.Counter }

type streamSeries struct{ items, retractions prometheus.Counter }

func newHubs() *Hubs {
	h := &Hubs{}
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, append([]string{ofHub}, labels...))
		h.all = append(h.all, v)
		return v
	}
	histogram := func(name, help string, buckets []float64) *prometheus.HistogramVec {
		v := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, []string{ofHub, "name"})
		h.all = append(h.all, v)
		return v
	}
	h.orchestrators = newRunTable(
		counter("reprise_taskhub_orchestrations_started_total", "Orchestrations whose code has begun to run.", "name"),
		counter("reprise_taskhub_orchestrations_ended_total", "Orchestrations that have ended.", "name", "outcome"),
		histogram("reprise_taskhub_orchestration_seconds", "Time from the start of orchestrations to their end.", orchestrationBuckets),
		history.Completed.String(), history.Failed.String(), history.Canceled.String(), history.Terminated.String())
	h.activities = newRunTable(nil,
		counter("reprise_taskhub_attempts_total", "Attempts of activities that have ended on this node or its workers.", "name", "outcome"),
		histogram("reprise_taskhub_attempt_seconds", "Duration of the attempts of activities on this node or its workers.", attemptBuckets),
		"completed", "failed", "timeout", "canceled", "pending")

	permits := counter("reprise_taskhub_limiter_permits_total", "Permits that the limiter has granted.", "limiter")
	holds := counter("reprise_taskhub_limiter_holds_total", "Holds that activities have asked of the limiter.", "limiter")
	h.limiters = newHubTable(func(hub, name string) *limiterSeries {
		return &limiterSeries{permits.WithLabelValues(hub, name), holds.WithLabelValues(hub, name)}
	})
	items := counter("reprise_taskhub_stream_items_total", "Items that were written or published to streams of this name.", "stream")
	retractions := counter("reprise_taskhub_stream_retractions_total", "How often the items of an attempt were taken back from streams of this name.", "stream")
	h.streams = newHubTable(func(hub, name string) *streamSeries {
		return &streamSeries{items.WithLabelValues(hub, name), retractions.WithLabelValues(hub, name)}
	})
	return h
}

func newRunTable(started, ended *prometheus.CounterVec, seconds *prometheus.HistogramVec, outcomes ...string) *hubTable[runSeries] {
	return newHubTable(func(hub, name string) *runSeries {
		s := &runSeries{ended: make(map[string]prometheus.Counter), seconds: seconds.WithLabelValues(hub, name)}
		if started != nil {
			s.started = started.WithLabelValues(hub, name)
		}
		for _, outcome := range outcomes {
			s.ended[outcome] = ended.WithLabelValues(hub, name, strings.ToLower(outcome))
		}
		return s
	})
}

func (s *runSeries) end(outcome string, took time.Duration) {
	s.ended[outcome].Inc()
	s.seconds.Observe(took.Seconds())
}

// Expect creates the series of orchestrators or activities that may run in a task hub.
func (h *Hubs) Expect(hub history.TaskHub, kind history.WorkKind, names []string) {
	table := h.orchestrators
	if kind == history.ActivityWork {
		table = h.activities
	}
	for _, name := range names {
		table.get(hub, name, expected)
	}
}

// Began is for [leader.Config].HubMeter.
func (h *Hubs) Began(hub history.TaskHub, name string) {
	h.orchestrators.get(hub, name, used).started.Inc()
}

// Ended is for [leader.Config].HubMeter.
func (h *Hubs) Ended(hub history.TaskHub, e leader.Ended) {
	c := unproven
	if e.Ran {
		c = used
	}
	h.orchestrators.get(hub, e.Name, c).end(e.Status.String(), e.Took)
}

// AttemptEnded counts an attempt of an activity.
func (h *Hubs) AttemptEnded(hub history.TaskHub, name string, r contract.ActivityResult) {
	h.activities.get(hub, name, used).end(outcomeOf(r), r.Ran)
}

// Granted is for [leader.Config].HubMeter.
func (h *Hubs) Granted(hub history.TaskHub, limiter string, permits int) {
	h.limiters.get(hub, limiter, used).permits.Add(float64(permits))
}

// Held is for [leader.Config].HubMeter.
func (h *Hubs) Held(hub history.TaskHub, limiter string) {
	h.limiters.get(hub, limiter, used).holds.Inc()
}

// Streamed is for [leader.Config].HubMeter.
func (h *Hubs) Streamed(hub history.TaskHub, stream string, items int) {
	s := h.streams.get(hub, stream, used)
	if s.items.Add(float64(items)); items == 0 {
		s.retractions.Inc()
	}
}
