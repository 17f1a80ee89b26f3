package cluster

import (
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// metric is a figure that is read from a T when it is collected.
type metric[T any] struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(T) float64
}

func counter[T any](name, help string, read func(T) float64, labels ...string) metric[T] {
	return metric[T]{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue, read}
}

func gauge[T any](name, help string, read func(T) float64, labels ...string) metric[T] {
	return metric[T]{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, read}
}

func describe[T any](to chan<- *prometheus.Desc, all []metric[T]) {
	for _, m := range all {
		to <- m.desc
	}
}

func collect[T any](to chan<- prometheus.Metric, all []metric[T], from T, labels ...string) {
	for _, m := range all {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, m.read(from), labels...)
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

const ofPartition = "partition"

// nodeMetrics are those of a node as a whole.
var nodeMetrics = []metric[*Node]{
	gauge("reprise_members", "Nodes that this one sees, including itself.", func(n *Node) float64 { return float64(len(n.members.Members())) }),
	gauge("reprise_node_drained", "1 while this node is drained: it gets no new work.", func(n *Node) float64 { return truth(n.drains.has(n.self)) }),
	gauge("reprise_workers_connected", "Workers that are connected to this node.", func(n *Node) float64 { return float64(n.directory.CountHere()) }),
	gauge("reprise_nodes_by_detour", "Nodes that are alive, but that this node reaches only through another one.", func(n *Node) float64 { return float64(len(n.relay.Detours())) }),
	gauge("reprise_clock_ahead_seconds", "How far the node's clock is ahead of the median of all clocks; 0 if that is not known.", func(n *Node) float64 { return n.control.Clocks.State().Ahead.Seconds() }),
	gauge("reprise_disk_slow", "1 while the disk is much slower than those of other nodes. Then the node gives its leaderships away.", func(n *Node) float64 { return truth(n.disk.Problem() != "") }),
	gauge("reprise_groups_failed", "Groups that this node has failed to lead in the last ten minutes. It gives them away.", func(n *Node) float64 { return float64(len(n.control.Fitness.Failures())) }),
	gauge("reprise_groups_leaderless", "Groups with a replica on this node that know no leader.", func(n *Node) float64 { return float64(len(n.diagnosis.leaderlessHere())) }),
	counter("reprise_wrong_tokens_total", "Calls that were refused because of a wrong token.", func(n *Node) float64 { return float64(n.access.Stats().WrongTokens) }),
	gauge("reprise_access_file_bad", "1 while the access file has a mistake. Then the old rules are in force.", func(n *Node) float64 { return truth(n.access.Stats().BadFile) }),
	counter("reprise_audit_errors_total", "Calls without a record in the audit log, because it could not be written.", func(n *Node) float64 { return float64(n.access.Stats().AuditErrors) }),
	gauge("reprise_activity_slots", "How many attempts of activities can run on this node at a time.", func(n *Node) float64 { return float64(n.cfg.Activities) }),
	gauge("reprise_attempts_running", "Attempts of activities that run on this node.", func(n *Node) float64 { return float64(n.runner.Load()) }),
	gauge("reprise_results_held", "Results of activities that no leader has recorded yet.", func(n *Node) float64 { return float64(n.runner.Held()) }),
	counter("reprise_stale_attempts_total", "Attempts that this node refused to run, because the epoch of their leader was over.", func(n *Node) float64 { return float64(n.runner.StaleWork()) }),
	gauge("reprise_executions_kept", "Executions that are kept in memory between episodes.", func(n *Node) float64 { return float64(n.code.Kept().Executions) }),
	gauge("reprise_executions_kept_bytes", "Approximate memory of the kept executions.", func(n *Node) float64 { return float64(n.code.Kept().Bytes) }),
	counter("reprise_executions_kept_hits_total", "Episodes that continued a kept execution.", func(n *Node) float64 { return float64(n.code.Kept().Hits) }),
	counter("reprise_executions_kept_misses_total", "Episodes that replayed a history, because the execution was not kept.", func(n *Node) float64 { return float64(n.code.Kept().Misses) }),
	gauge("reprise_code_withheld", "Orchestrators and entities that this node does not run, because they have not passed preflight.", func(n *Node) float64 { return float64(len(n.code.withheld())) }),
	gauge("reprise_episodes_stuck", "Episodes that have not yielded for longer than ten seconds.", func(n *Node) float64 { return float64(n.code.CountStuck()) }),
	gauge("reprise_activities_abandoned", "Functions of activities that still run although their attempt is over.", func(n *Node) float64 { return float64(n.code.Abandoned()) }),
	counter("reprise_spans_dropped_total", "Spans that were dropped, because more than 4,096 waited or their receiver failed.", func(n *Node) float64 { return float64(n.spans.lost() + n.workerSpans.Dropped()) }),
	counter("reprise_overload_refusals_total", "Requests of this node's callers that were refused under load.", func(n *Node) float64 { return float64(n.router.Refusals.Total()) }),
	counter("reprise_stale_entries_total", "Entries that were refused when they were applied, because their leader had lost its leadership.", func(n *Node) float64 { return float64(n.host.SkippedWrites()) }),
	gauge("reprise_disk_free_bytes", "Free space on the disk of the data directory; 0 if that is not known.", func(n *Node) float64 { return float64(n.space.State().Free) }),
	gauge("reprise_disk_size_bytes", "Size of the disk of the data directory; 0 if that is not known.", func(n *Node) float64 { return float64(n.space.State().Size) }),
	gauge("reprise_disk_low", "1 while little space is free: if a majority of nodes is like this, nothing new can start.", func(n *Node) float64 { return truth(n.space.State().Low) }),
	gauge("reprise_disk_full", "1 while nearly no space is free: if a majority of nodes is like this, nothing runs.", func(n *Node) float64 { return truth(n.space.State().Full) }),
	gauge("reprise_disk_late", "1 while a write or an fsync takes longer than a quarter of the time after which the node stops because of its disk.", func(n *Node) float64 { return truth(n.host.DiskLate()) }),
}

// certificateMetrics are those of the TLS certificates. Their value is the time that is left.
var certificateMetrics = []metric[time.Duration]{
	gauge("reprise_certificate_expires_seconds", "Time until the node's own TLS certificate, or that of the authority that signed it, expires; negative afterwards.", func(left time.Duration) float64 { return left.Seconds() }, "certificate"),
}

// followedMetrics are those of files that the node reads again when they change.
var followedMetrics = []metric[*followed]{
	gauge("reprise_stale_files", "1 while changed files cannot be used, so that their old contents stay in use.", func(f *followed) float64 { return truth(f.stale.Load()) }, "files"),
}

// partitionMetrics count what the leaders on this node have done, including earlier ones.
var partitionMetrics = []metric[leader.Stats]{
	counter("reprise_turns_total", "Turns: episodes recorded, and ends made by the server.", func(s leader.Stats) float64 { return float64(s.Turns) }, ofPartition),
	counter("reprise_leader_busy_seconds_total", "Time in which the one goroutine that leads the partition has worked.", func(s leader.Stats) float64 { return s.Busy.Seconds() }, ofPartition),
	counter("reprise_mail_stored_total", "Messages stored in inboxes, because their instance had no turn soon enough.", func(s leader.Stats) float64 { return float64(s.Stored) }, ofPartition),
	counter("reprise_letters_delivered_total", "Messages from other instances that were delivered.", func(s leader.Stats) float64 { return float64(s.Delivered) }, ofPartition),
	counter("reprise_stale_results_total", "Results of activities that were refused as stale.", func(s leader.Stats) float64 { return float64(s.StaleResults) }, ofPartition),
	counter("reprise_purged_total", "Orchestrations that were deleted because of the settings of their task hub.", func(s leader.Stats) float64 { return float64(s.Purged) }, ofPartition),
	counter("reprise_failed_signals_total", "Signals to entities whose operations have failed.", func(s leader.Stats) float64 { return float64(s.FailedSignals) }, ofPartition),
	counter("reprise_permits_total", "Permits that limiters have granted.", func(s leader.Stats) float64 { return float64(s.Permits) }, ofPartition),
	counter("reprise_limiter_holds_total", "Holds that activities have asked of limiters.", func(s leader.Stats) float64 { return float64(s.LimiterHolds) }, ofPartition),
	counter("reprise_stream_items_total", "Items that were written or published to streams.", func(s leader.Stats) float64 { return float64(s.StreamItems) }, ofPartition),
	counter("reprise_stream_retractions_total", "How often the items of an attempt were taken back from a stream.", func(s leader.Stats) float64 { return float64(s.StreamRetractions) }, ofPartition),
	counter("reprise_untaken_events_total", "Events that an instance had not taken at its end.", func(s leader.Stats) float64 { return float64(s.UntakenEvents) }, ofPartition),
	counter("reprise_dropped_events_total", "Events that an orchestration or an entity sent to an instance that had ended or did not exist.", func(s leader.Stats) float64 { return float64(s.DroppedEvents) }, ofPartition),
	counter("reprise_late_episodes_total", "Episodes that came back to an instance that had ended.", func(s leader.Stats) float64 { return float64(s.LateEpisodes) }, ofPartition),
}

// ledMetrics are those of the leaders that are on this node now.
var ledMetrics = []metric[leader.Stats]{
	gauge("reprise_leading", "1 for each partition that this node leads.", func(leader.Stats) float64 { return 1 }, ofPartition),
	gauge("reprise_entries_in_flight", "Entries proposed and not applied.", func(s leader.Stats) float64 { return float64(s.InFlight) }, ofPartition),
	gauge("reprise_instances_loaded", "Instances in the leader's memory.", func(s leader.Stats) float64 { return float64(s.Instances) }, ofPartition),
	gauge("reprise_instances_runnable", "Instances that wait for a turn.", func(s leader.Stats) float64 { return float64(s.Runnable) }, ofPartition),
	gauge("reprise_episodes_running", "Episodes that run.", func(s leader.Stats) float64 { return float64(s.Episodes) }, ofPartition),
	gauge("reprise_attempts_dispatched", "Attempts of activities that nodes have been given and whose result has not come.", func(s leader.Stats) float64 { return float64(s.Attempts) }, ofPartition),
	gauge("reprise_attempts_queued", "Attempts that wait for a node with room.", func(s leader.Stats) float64 { return float64(s.QueuedAttempts) }, ofPartition),
	gauge("reprise_timers_loaded", "Timers in the leader's memory: those that are due first.", func(s leader.Stats) float64 { return float64(s.Timers) }, ofPartition),
	gauge("reprise_instances_waiting_for_memory", "Instances that wait for the memory of a replay or of large messages.", func(s leader.Stats) float64 { return float64(s.WaitingForMemory) }, ofPartition),
	gauge("reprise_waiters", "Callers that wait for an instance.", func(s leader.Stats) float64 { return float64(s.Waiters) }, ofPartition),
	gauge("reprise_watchers", "Callers that watch an instance.", func(s leader.Stats) float64 { return float64(s.Watchers) }, ofPartition),
	gauge("reprise_stream_readers", "Readers that wait for the next item of a stream.", func(s leader.Stats) float64 { return float64(s.StreamReaders) }, ofPartition),
	gauge("reprise_purges_blocked", "Task hubs in which nothing is purged, because their archive cannot be written.", func(s leader.Stats) float64 { return float64(s.HubsBlocked) }, ofPartition),
	gauge("reprise_outbox_letters", "Messages to other partitions that these have not recorded yet.", func(s leader.Stats) float64 { return float64(s.Outbox) }, ofPartition),
}

var (
	timersArmed     = gauge("reprise_timers_armed", "Timers that are armed: of orchestrations, of retries and limits of activities, of scheduled starts and operations.", func(s leader.Stats) float64 { return float64(s.Counts.Timers) }, ofPartition)
	instancesParked = prometheus.NewDesc("reprise_instances_parked", "Instances that are parked, by reason.", []string{ofPartition, "reason"}, nil)
)

// collectCounts collects the counts of a partition's rows, if its leader has counted them.
func collectCounts(to chan<- prometheus.Metric, s leader.Stats, p string) {
	if !s.Counted {
		return
	}
	collect(to, []metric[leader.Stats]{timersArmed}, s, p)
	forMemory := min(int64(s.ParkedForMemory), s.Counts.Parked[partition.NoRoom])
	s.Counts.Parked[partition.NoRoom] -= forMemory
	to <- prometheus.MustNewConstMetric(instancesParked, prometheus.GaugeValue, float64(forMemory), p, partition.NoMemory.String())
	for why, n := range s.Counts.AllParked() {
		if why := partition.ParkCause(why); why != partition.NotParked {
			to <- prometheus.MustNewConstMetric(instancesParked, prometheus.GaugeValue, float64(n), p, why.String())
		}
	}
}

// raftMetrics are those of the replicas on this node. Partition 0 is the system group.
var raftMetrics = []metric[raftlog.Stats]{
	gauge("reprise_raft_term", "The newest term.", func(s raftlog.Stats) float64 { return float64(s.Term) }, ofPartition),
	gauge("reprise_raft_leader", "1 where this replica leads.", func(s raftlog.Stats) float64 { return truth(s.Role == "leader") }, ofPartition),
	gauge("reprise_raft_leader_known", "1 where this replica knows a leader.", func(s raftlog.Stats) float64 { return truth(s.Leader != "") }, ofPartition),
	gauge("reprise_raft_contact_seconds", "Time since the last contact with the leader; 0 on the leader, -1 if there was none.", func(s raftlog.Stats) float64 { return contact(s) }, ofPartition),
	gauge("reprise_raft_applied_index", "The newest applied index of the log.", func(s raftlog.Stats) float64 { return float64(s.Applied) }, ofPartition),
	gauge("reprise_raft_commit_index", "The newest index that is known to be committed.", func(s raftlog.Stats) float64 { return float64(s.Commit) }, ofPartition),
	gauge("reprise_raft_last_index", "The newest index of the log.", func(s raftlog.Stats) float64 { return float64(s.LastIndex) }, ofPartition),
	gauge("reprise_raft_log_bytes", "Approximate size of the log.", func(s raftlog.Stats) float64 { return float64(s.LogBytes) }, ofPartition),
	gauge("reprise_raft_voters", "Voters of the newest configuration.", func(s raftlog.Stats) float64 { return voters(s) }, ofPartition),
	counter("reprise_raft_elections_total", "Elections that this replica began.", func(s raftlog.Stats) float64 { return float64(s.Elections) }, ofPartition),
	counter("reprise_raft_reigns_total", "How often this replica gained leadership.", func(s raftlog.Stats) float64 { return float64(s.Leaderships) }, ofPartition),
	counter("reprise_raft_snapshots_installed_total", "Snapshots that this replica installed.", func(s raftlog.Stats) float64 { return float64(s.Installs) }, ofPartition),
}

// damageMetrics are those of all replicas on this node, also of the ones that do not run. Their
// value is why the replica does not run.
var damageMetrics = []metric[string]{
	gauge("reprise_raft_quarantined", "1 where the replica does not run, because it is damaged or its state differs from that of the majority.", func(reason string) float64 { return truth(reason != "") }, ofPartition),
}

func contact(s raftlog.Stats) float64 {
	if s.Contact < 0 {
		return -1
	}
	return s.Contact.Seconds()
}

func voters(s raftlog.Stats) float64 {
	count := 0.0
	for _, server := range s.Servers {
		count += truth(server.Voter)
	}
	return count
}

const ofStore = "store"

// diskMetrics are those of the files of a store. Their value is how much disk space these take.
var diskMetrics = []metric[int64]{
	gauge("reprise_store_disk_bytes", "Disk space that all files of the store take.", func(bytes int64) float64 { return float64(bytes) }, ofStore),
}

// storeMetrics are a choice of Pebble's.
var storeMetrics = []metric[*pebble.Metrics]{
	gauge("reprise_store_memtable_bytes", "Size of the memtables of the store.", func(m *pebble.Metrics) float64 { return float64(m.MemTable.Size) }, ofStore),
	gauge("reprise_store_wal_bytes", "Disk space of the write-ahead log of the store.", func(m *pebble.Metrics) float64 { return float64(m.WAL.PhysicalSize) }, ofStore),
	counter("reprise_store_wal_written_bytes_total", "Bytes written to the write-ahead log of the store.", func(m *pebble.Metrics) float64 { return float64(m.WAL.BytesWritten) }, ofStore),
	counter("reprise_store_flushes_total", "Memtables that were flushed.", func(m *pebble.Metrics) float64 { return float64(m.Flush.Count) }, ofStore),
	counter("reprise_store_compactions_total", "Compactions.", func(m *pebble.Metrics) float64 { return float64(m.Compact.Count) }, ofStore),
	gauge("reprise_store_compactions_running", "Compactions that run.", func(m *pebble.Metrics) float64 { return float64(m.Compact.NumInProgress) }, ofStore),
	gauge("reprise_store_compaction_debt_bytes", "Bytes that are to be compacted.", func(m *pebble.Metrics) float64 { return float64(m.Compact.EstimatedDebt) }, ofStore),
	gauge("reprise_store_l0_sublevels", "Sublevels of level 0; writes stop if there are too many.", func(m *pebble.Metrics) float64 { return float64(m.Levels[0].Sublevels) }, ofStore),
	gauge("reprise_store_read_amplification", "How many tables a read may have to look at.", func(m *pebble.Metrics) float64 { return float64(m.ReadAmp()) }, ofStore),
	counter("reprise_store_ingests_total", "Tables that were ingested from snapshots of other replicas.", func(m *pebble.Metrics) float64 { return float64(m.Ingest.Count) }, ofStore),
	gauge("reprise_store_cache_bytes", "Size of the block cache, which both stores share.", func(m *pebble.Metrics) float64 { return float64(m.BlockCache.Size) }, ofStore),
	counter("reprise_store_cache_hits_total", "Blocks found in the cache.", func(m *pebble.Metrics) float64 { return float64(m.BlockCache.Hits) }, ofStore),
	counter("reprise_store_cache_misses_total", "Blocks not found in the cache.", func(m *pebble.Metrics) float64 { return float64(m.BlockCache.Misses) }, ofStore),
}
