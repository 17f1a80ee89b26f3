package cluster

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/meters"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/layout"
)

// Collector returns the node's metrics, for a registry of your own. docs/reference/metrics.md
// explains them.
func (n *Node) Collector() prometheus.Collector { return collector{n} }

// Metrics returns a registry with the metrics of the node, of Go's runtime and of the process.
// You can add others.
func (n *Node) Metrics() *prometheus.Registry {
	n.registryOnce.Do(func() {
		n.registry = prometheus.NewRegistry()
		n.registry.MustRegister(n.Collector(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	})
	return n.registry
}

// MetricsHandler serves [Node.Metrics] in the format of Prometheus. Behind a guard of [Node.Web], callers get only
// the task hubs that the access file lets them see.
func (n *Node) MetricsHandler() http.Handler {
	all := promhttp.HandlerFor(n.Metrics(), promhttp.HandlerOpts{Registry: n.Metrics()})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sees := func(hub string) bool { return n.access.Sees(r.Context(), hub) }
		if sees("*") {
			all.ServeHTTP(w, r)
			return
		}
		promhttp.HandlerFor(meters.Visible(n.Metrics(), sees), promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// collector reads a node.
type collector struct{ node *Node }

// Describe implements [prometheus.Collector].
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range c.node.metrics.All() {
		m.Describe(to)
	}
	meters.DescribeParts(to)
	meters.Describe(to, nodeMetrics)
	suspects.DescribeMetrics(to)
	meters.Describe(to, budgetMetrics)
	meters.Describe(to, shareMetrics)
}

// Collect implements [prometheus.Collector].
func (c collector) Collect(to chan<- prometheus.Metric) {
	n := c.node
	n.expectSeries()
	meters.Collect(to, nodeMetrics, n)
	parts := meters.Parts{
		Self: n.self, Log: n.log, Clock: n.cfg.Clock, Host: n.host, Secrets: n.secrets,
		Members: n.members, Layouts: n.layouts, Replicas: n.replicas, ZoneOf: n.members.ZoneOf, Hubs: n.metrics.Hubs,
	}
	parts.Collect(n.ctx, to) // first, because it creates the counters of limiters
	for _, m := range n.metrics.All() {
		m.Collect(to)
	}
	n.warden.Collect(to)
	n.collectMemory(to)
}

// spanTaker returns the function that leaders call. Without [Config].Spans, the spans go to Go workers that want them.
func (n *Node) spanTaker() func(history.Span) {
	if n.spans == nil {
		return n.workerSpans.Take
	}
	return n.spans.Take
}

// nodeMetrics are those of a node as a whole.
var nodeMetrics = []meters.Metric[*Node]{
	meters.Gauge("reprise_members", "Nodes that this one sees, including itself.", func(n *Node) float64 { return float64(len(n.members.Members())) }),
	meters.Gauge("reprise_node_drained", "1 while this node is drained: it gets no new work.", func(n *Node) float64 { return meters.Truth(n.hosts.Drains.Has(n.self)) }),
	meters.Gauge("reprise_workers_connected", "Workers that are connected to this node.", func(n *Node) float64 { return float64(n.hosts.Directory.CountHere()) }),
	meters.Gauge("reprise_nodes_by_detour", "Nodes that are alive, but that this node reaches only through another one.", func(n *Node) float64 { return float64(len(n.relay.Detours())) }),
	meters.Gauge("reprise_clock_ahead_seconds", "How far the node's clock is ahead of the median of all clocks; 0 if that is not known.", func(n *Node) float64 { return n.control.Clocks.State().Ahead.Seconds() }),
	meters.Gauge("reprise_disk_slow", "1 while the disk is much slower than those of other nodes. Then the node gives its leaderships away.", func(n *Node) float64 { return meters.Truth(n.disk.Problem() != "") }),
	meters.Gauge("reprise_groups_failed", "Groups that this node has failed to lead in the last ten minutes. It gives them away.", func(n *Node) float64 { return float64(len(n.control.Fitness.Failures())) }),
	meters.Gauge("reprise_groups_leaderless", "Groups with a replica on this node that know no leader.", func(n *Node) float64 { return float64(len(n.diagnosis.leaderlessHere())) }),
	meters.Counter("reprise_wrong_tokens_total", "Calls that were refused because of a wrong token.", func(n *Node) float64 { return float64(n.access.Stats().WrongTokens) }),
	meters.Gauge("reprise_access_file_bad", "1 while the access file has a mistake. Then the old rules are in force.", func(n *Node) float64 { return meters.Truth(n.access.Stats().BadFile) }),
	meters.Gauge("reprise_token_expiry_timestamp_seconds", "The earliest expiry of a token in the access file, even if it has passed; 0 if there is none.", func(n *Node) float64 { return float64(max(n.access.Stats().TokenExpiry.Unix(), 0)) }),
	meters.Gauge("reprise_issuers_down", "Issuers in the access file whose keys this node could not fetch.", func(n *Node) float64 { return float64(n.access.Stats().IssuersDown) }),
	meters.Counter("reprise_audit_errors_total", "Calls without a record in the audit log, because it could not be written.", func(n *Node) float64 { return float64(n.access.Stats().AuditErrors) }),
	meters.Gauge("reprise_activity_slots", "How many attempts of activities can run on this node at a time.", func(n *Node) float64 { return float64(n.cfg.Activities) }),
	meters.Gauge("reprise_attempts_running", "Attempts of activities that run on this node.", func(n *Node) float64 { return float64(n.hosts.Runner.Load()) }),
	meters.Gauge("reprise_results_held", "Results of activities that no leader has recorded yet.", func(n *Node) float64 { return float64(n.hosts.Runner.Held()) }),
	meters.Counter("reprise_stale_attempts_total", "Attempts that this node refused to run, because the epoch of their leader was over.", func(n *Node) float64 { return float64(n.hosts.Runner.StaleWork()) }),
	meters.Gauge("reprise_executions_kept", "Executions that are kept in memory between episodes.", func(n *Node) float64 { return float64(n.code.Kept().Executions) }),
	meters.Gauge("reprise_executions_kept_bytes", "Approximate memory of the kept executions.", func(n *Node) float64 { return float64(n.code.Kept().Bytes) }),
	meters.Counter("reprise_executions_kept_hits_total", "Episodes that continued a kept execution.", func(n *Node) float64 { return float64(n.code.Kept().Hits) }),
	meters.Counter("reprise_executions_kept_misses_total", "Episodes that replayed a history, because the execution was not kept.", func(n *Node) float64 { return float64(n.code.Kept().Misses) }),
	meters.Gauge("reprise_code_withheld", "Orchestrators and entities that this node does not run, because they have not passed preflight.", func(n *Node) float64 { return float64(len(n.code.Withheld())) }),
	meters.Gauge("reprise_episodes_stuck", "Episodes that have not yielded for longer than ten seconds.", func(n *Node) float64 { return float64(n.code.CountStuck()) }),
	meters.Gauge("reprise_activities_abandoned", "Functions of activities that still run although their attempt is over.", func(n *Node) float64 { return float64(n.code.Abandoned()) }),
	meters.Counter("reprise_spans_dropped_total", "Spans that were dropped, because more than 4,096 waited or their receiver failed.", func(n *Node) float64 { return float64(n.spans.Lost() + n.workerSpans.Dropped()) }),
	meters.Counter("reprise_overload_refusals_total", "Requests of this node's callers that were refused under load.", func(n *Node) float64 { return float64(n.router.Refusals.Total()) }),
	meters.Counter("reprise_stale_entries_total", "Entries that were refused when they were applied, because their leader had lost its leadership.", func(n *Node) float64 { return float64(n.host.SkippedWrites()) }),
	meters.Gauge("reprise_disk_free_bytes", "Free space on the disk of the data directory; 0 if that is not known.", func(n *Node) float64 { return float64(n.space.State().Free) }),
	meters.Gauge("reprise_disk_size_bytes", "Size of the disk of the data directory; 0 if that is not known.", func(n *Node) float64 { return float64(n.space.State().Size) }),
	meters.Gauge("reprise_disk_low", "1 while little space is free: if a majority of nodes is like this, nothing new can start.", func(n *Node) float64 { return meters.Truth(n.space.State().Low) }),
	meters.Gauge("reprise_disk_full", "1 while nearly no space is free: if a majority of nodes is like this, nothing runs.", func(n *Node) float64 { return meters.Truth(n.space.State().Full) }),
	meters.Gauge("reprise_damaged_files", "Files of the stores in which the node has found damage.", func(n *Node) float64 { return float64(len(n.host.DamagedFiles())) }),
	meters.Counter("reprise_scrub_read_bytes_total", "Bytes that the node has read to find damage.", func(n *Node) float64 {
		bytes, _ := n.host.Scrubbed()
		return float64(bytes)
	}),
	meters.Gauge("reprise_scrub_age_seconds", "Time since the node last finished reading all its data to find damage; until then, since its first start.", func(n *Node) float64 {
		_, completed := n.host.Scrubbed()
		return time.Since(completed).Seconds()
	}),
	meters.Gauge("reprise_disk_late", "1 while a write or an fsync takes longer than a quarter of the time after which the node stops because of its disk.", func(n *Node) float64 { return meters.Truth(n.host.DiskLate()) }),
}

// expectSeries creates the series that the node may count next. Prometheus takes the first sample of a series as
// its beginning, so it misses whatever a series has counted by then.
func (n *Node) expectSeries() {
	for g := range n.replicas.All() {
		if g != layout.SystemGroup {
			n.metrics.Meter(g)
		}
	}
	ofNodes := builtin.Without(n.hosts.GoNames.Known(history.OrchestratorWork)) // most activities never run as a job
	n.metrics.ExpectOrchestrators(ofNodes)
	n.metrics.ExpectOrchestrators(builtin.Without(n.hosts.Directory.Names(history.OrchestratorWork, false)))
	n.metrics.ExpectActivities(n.code.Activities())
	n.metrics.ExpectActivities(n.hosts.Directory.Names(history.ActivityWork, true))
	n.metrics.Hubs.Expect(history.DefaultTaskHub, history.OrchestratorWork, ofNodes)
	n.metrics.Hubs.Expect(history.DefaultTaskHub, history.ActivityWork, n.code.Activities())
	for _, kind := range []history.WorkKind{history.OrchestratorWork, history.ActivityWork} {
		for hub, names := range n.hosts.Directory.NamesByHub(kind, kind == history.ActivityWork) {
			if kind == history.OrchestratorWork {
				names = builtin.Without(names)
			}
			n.metrics.Hubs.Expect(hub, kind, names)
		}
	}
}
