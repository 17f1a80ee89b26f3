package meters

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// queueMetrics are those of the queues that the leaders on this node own.
var queueMetrics = []Metric[partition.ListedQueue]{
	Gauge("reprise_queue_holding", "Runs that have a place in the queue.", func(q partition.ListedQueue) float64 { return float64(q.State.Holding) }, "hub", "queue"),
	Gauge("reprise_queue_waiting", "Runs that wait for a place in the queue.", func(q partition.ListedQueue) float64 { return float64(q.State.Waiting) }, "hub", "queue"),
	Gauge("reprise_queue_paused", "1 while the whole queue is paused.", func(q partition.ListedQueue) float64 { return Truth(q.State.Set.Paused) }, "hub", "queue"),
	Counter("reprise_queue_refused_total", "Starts that the queue has refused.", func(q partition.ListedQueue) float64 { return float64(q.Refused) }, "hub", "queue"),
	Counter("reprise_queue_evicted_total", "Runs that the queue has canceled for newer ones.", func(q partition.ListedQueue) float64 { return float64(q.Evicted) }, "hub", "queue"),
}

// collectQueues collects the first [maxNames] queues.
func (ps *Parts) collectQueues(to chan<- prometheus.Metric) {
	var all []partition.ListedQueue
	for _, l := range ps.Replicas.Leaders() {
		owned, err := l.OwnedQueues(maxNames - len(all))
		if err != nil && !errors.Is(err, leader.ErrNotLeading) {
			ps.Log.Warn("could not read the queues", "error", err)
		}
		all = append(all, owned...)
	}
	for _, q := range all {
		Collect(to, queueMetrics, q, string(q.Address.Hub), q.State.Name)
	}
}
