package cluster

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// This file connects the warden, which finds activities that end the process; see package suspects.

func (n *Node) newWarden() *suspects.Warden {
	return suspects.New(suspects.Config{
		Self: n.self, Process: n.process, Program: programOf(n.cfg), FS: n.cfg.FS, Dir: n.cfg.DataDir,
		InGo: func(work history.Work) bool { return n.hosts.NodesBind(n.hosts.BoundAs(work)) },
		Own:  jobs.Activities(), OnWorker: n.runsOnWorker, Nodes: n.members.Names,
		Leaders: func(yield func(suspects.Leader) bool) {
			for _, l := range n.router.AllHere() {
				if !yield(l) {
					return
				}
			}
		},
		WorkerProgram: n.hosts.GoWorkerProgram, RPC: n.rpc, Log: n.log, Ctx: n.ctx, Tasks: &n.tasks,
	})
}

func (n *Node) runsOnWorker(id leader.AttemptID) bool {
	return n.hosts.Pool.Runs(id) || n.hosts.Gateway.Runs(id)
}

var heldActivityMetric = prometheus.NewDesc("reprise_activity_held",
	"1 for an activity that is quarantined because it ends its process; at most 40 series. Without instance_id, all its attempts are quarantined.",
	[]string{"activity", "taskhub", "instance_id"}, nil)

func (n *Node) collectHeldActivities(to chan<- prometheus.Metric) {
	series := heldSeries{to: to, metric: heldActivityMetric}
	for _, h := range n.warden.HeldNames() {
		series.add(maxHeldSeries, h.Activity, h.Hub, "")
	}
	most := len(series.sent) + maxHeldSeries
	for _, l := range n.replicas.Leaders() {
		for _, h := range l.HeldActivities() {
			series.add(most, h.Activity, h.Hub, h.Instance)
		}
	}
}

// maxHeldSeries bounds the series of held code, of held activities, and of their held names.
const maxHeldSeries = 20

// heldSeries sends each series of a metric once.
type heldSeries struct {
	to     chan<- prometheus.Metric
	metric *prometheus.Desc
	sent   [][3]string
}

func (s *heldSeries) add(most int, code string, hub history.TaskHub, id history.InstanceID) {
	labels := [3]string{code, string(hub), string(id)}
	for i, label := range labels {
		labels[i] = strings.ToValidUTF8(label, "\uFFFD") // Prometheus takes nothing else
	}
	if len(s.sent) < most && !slices.Contains(s.sent, labels) {
		s.sent = append(s.sent, labels)
		s.to <- prometheus.MustNewConstMetric(s.metric, prometheus.GaugeValue, 1, labels[:]...)
	}
}
