package goworker

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
)

// metric is a figure that is read from a worker when it is collected.
type metric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*Worker) float64
}

func gauge(name, help string, read func(*Worker) float64) metric {
	return metric{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, read}
}

func counter(name, help string, read func(*Worker) float64) metric {
	return metric{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, read}
}

// metrics have names of their own. With those of a node, sums over a cluster would count some work twice.
var metrics = []metric{
	gauge("reprise_worker_ready", "1 while the worker is connected, and takes work for all its code.", func(w *Worker) float64 {
		if w.Serving() != nil {
			return 0
		}
		return 1
	}),
	counter("reprise_worker_connections_total", "How often a node has taken the worker.", func(w *Worker) float64 {
		w.mu.Lock()
		defer w.mu.Unlock()
		return float64(w.welcomes.count)
	}),
	gauge("reprise_worker_side_connections", "Connections of the worker to further nodes.", func(w *Worker) float64 {
		w.mu.Lock()
		defer w.mu.Unlock()
		return float64(len(w.offer.About.Sides))
	}),
	gauge("reprise_worker_activity_slots", "How many attempts of activities can run in the worker at a time.", func(w *Worker) float64 { return float64(w.cfg.Limits[history.ActivityWork]) }),
	gauge("reprise_worker_activities_abandoned", "Functions of activities that still run although their attempt is over.", func(w *Worker) float64 {
		return float64(w.attempts.code.Abandoned() + w.orchestrators.AbandonedLocals())
	}),
	gauge("reprise_worker_episodes_stuck", "Episodes that have not yielded for longer than ten seconds.", func(w *Worker) float64 { return float64(w.orchestrators.CountStuck()) }),
	gauge("reprise_worker_executions_kept", "Executions that are kept in memory between episodes.", func(w *Worker) float64 { return float64(w.orchestrators.Kept().Executions) }),
	gauge("reprise_worker_executions_kept_bytes", "Approximate memory of the kept executions.", func(w *Worker) float64 { return float64(w.orchestrators.Kept().Bytes) }),
	counter("reprise_worker_executions_kept_hits_total", "Episodes that continued a kept execution.", func(w *Worker) float64 { return float64(w.orchestrators.Kept().Hits) }),
	counter("reprise_worker_executions_kept_misses_total", "Episodes that replayed a history, because the execution was not kept.", func(w *Worker) float64 { return float64(w.orchestrators.Kept().Misses) }),
	gauge("reprise_worker_memory_budget_bytes", "The memory budget of the worker.", func(w *Worker) float64 { return float64(w.cfg.Memory.Total) }),
}

// Describe implements [prometheus.Collector].
func (w *Worker) Describe(to chan<- *prometheus.Desc) {
	for _, m := range metrics {
		to <- m.desc
	}
}

// Collect implements [prometheus.Collector].
func (w *Worker) Collect(to chan<- prometheus.Metric) {
	for _, m := range metrics {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, m.read(w))
	}
}
