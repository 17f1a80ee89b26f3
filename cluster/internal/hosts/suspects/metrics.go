package suspects

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
)

// maxHeldSeries bounds the series of held turns, of held attempts, and of the held names of activities.
const maxHeldSeries = 20

var (
	heldCodeMetric = prometheus.NewDesc("reprise_code_held",
		"1 for code that is quarantined because it ends the process; at most 20 series. Without instance_id, all instances of the code are quarantined.",
		[]string{"code", "taskhub", "instance_id"}, nil)
	heldActivityMetric = prometheus.NewDesc("reprise_activity_held",
		"1 for an activity that is quarantined because it ends its process; at most 40 series. Without instance_id, all its attempts are quarantined.",
		[]string{"activity", "taskhub", "instance_id"}, nil)
)

// DescribeMetrics sends the descriptions for [Warden.Collect].
func DescribeMetrics(to chan<- *prometheus.Desc) {
	to <- heldCodeMetric
	to <- heldActivityMetric
}

// Collect sends the metrics of what is held.
func (w *Warden) Collect(to chan<- prometheus.Metric) {
	var sent [][3]string // the series of one group, each once
	send := func(metric *prometheus.Desc, code string, hub history.TaskHub, id history.InstanceID) {
		labels := [3]string{code, string(hub), string(id)}
		for i, label := range labels {
			labels[i] = strings.ToValidUTF8(label, "\uFFFD") // Prometheus takes nothing else
		}
		if len(sent) < maxHeldSeries && !slices.Contains(sent, labels) {
			sent = append(sent, labels)
			to <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, 1, labels[:]...)
		}
	}
	for _, s := range w.Turns.heldTurns() {
		send(heldCodeMetric, s.code(), s.Hub, s.Instance)
	}
	sent = nil
	for _, s := range w.table.held(func(s subject) bool { return s.Kind == activityKind }) {
		send(heldActivityMetric, s.Name, s.Hub, "")
	}
	sent = nil
	for l := range w.cfg.Leaders {
		for _, h := range l.HeldActivities() {
			send(heldActivityMetric, h.Activity, h.Hub, h.Instance)
		}
	}
}
