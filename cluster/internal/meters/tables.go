package meters

import (
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Metric is a figure that is read from a T when it is collected.
type Metric[T any] struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(T) float64
}

// Counter returns a metric that only rises.
func Counter[T any](name, help string, read func(T) float64, labels ...string) Metric[T] {
	return Metric[T]{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue, read}
}

// Gauge returns a metric that rises and falls.
func Gauge[T any](name, help string, read func(T) float64, labels ...string) Metric[T] {
	return Metric[T]{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, read}
}

// Describe describes a table of metrics.
func Describe[T any](to chan<- *prometheus.Desc, all []Metric[T]) {
	for _, m := range all {
		to <- m.desc
	}
}

// Collect reads a table of metrics from one value.
func Collect[T any](to chan<- prometheus.Metric, all []Metric[T], from T, labels ...string) {
	for _, m := range all {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, m.read(from), labels...)
	}
}

// Truth returns 1 for true, and 0 for false.
func Truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

const ofPartition = "partition"

// certificateMetrics are those of the TLS certificates. Their value is the time that is left.
var certificateMetrics = []Metric[time.Duration]{
	Gauge("reprise_certificate_expires_seconds", "Time until the node's own TLS certificate, or that of the authority that signed it, expires; negative afterwards.", func(left time.Duration) float64 { return left.Seconds() }, "certificate"),
}

// followedMetrics are those of files that the node reads again when they change.
var followedMetrics = []Metric[*local.Followed]{
	Gauge("reprise_stale_files", "1 while changed files cannot be used, so that their old contents stay in use.", func(f *local.Followed) float64 { return Truth(f.Stale.Load()) }, "files"),
}

// partitionMetrics count what the leaders on this node have done, including earlier ones.
var partitionMetrics = []Metric[leader.Stats]{
	Counter("reprise_turns_total", "Turns: episodes recorded, and ends made by the server.", func(s leader.Stats) float64 { return float64(s.Turns) }, ofPartition),
	Counter("reprise_leader_busy_seconds_total", "Time in which the one goroutine that leads the partition has worked.", func(s leader.Stats) float64 { return s.Busy.Seconds() }, ofPartition),
	Counter("reprise_mail_stored_total", "Messages stored in inboxes, because their instance had no turn soon enough.", func(s leader.Stats) float64 { return float64(s.Stored) }, ofPartition),
	Counter("reprise_letters_delivered_total", "Messages from other instances that were delivered.", func(s leader.Stats) float64 { return float64(s.Delivered) }, ofPartition),
	Counter("reprise_stale_results_total", "Results of activities that were refused as stale.", func(s leader.Stats) float64 { return float64(s.StaleResults) }, ofPartition),
	Counter("reprise_purged_total", "Orchestrations that were deleted because of the settings of their task hub.", func(s leader.Stats) float64 { return float64(s.Purged) }, ofPartition),
	Counter("reprise_entities_expired_total", "Idle entities that were deleted because of the settings of their task hub.", func(s leader.Stats) float64 { return float64(s.Expired) }, ofPartition),
	Counter("reprise_failed_signals_total", "Signals to entities whose operations have failed.", func(s leader.Stats) float64 { return float64(s.FailedSignals) }, ofPartition),
	Counter("reprise_permits_total", "Permits that limiters have granted.", func(s leader.Stats) float64 { return float64(s.Permits) }, ofPartition),
	Counter("reprise_limiter_holds_total", "Holds that activities have asked of limiters.", func(s leader.Stats) float64 { return float64(s.LimiterHolds) }, ofPartition),
	Counter("reprise_stream_items_total", "Items that were written or published to streams.", func(s leader.Stats) float64 { return float64(s.StreamItems) }, ofPartition),
	Counter("reprise_stream_retractions_total", "How often the items of an attempt were taken back from a stream.", func(s leader.Stats) float64 { return float64(s.StreamRetractions) }, ofPartition),
	Counter("reprise_mismatched_starts_total", "Starts that met a run of another orchestrator, started nothing, and gave no error.", func(s leader.Stats) float64 { return float64(s.MismatchedStarts) }, ofPartition),
	Counter("reprise_untaken_events_total", "Events that an instance had not taken at its end.", func(s leader.Stats) float64 { return float64(s.UntakenEvents) }, ofPartition),
	Counter("reprise_dropped_events_total", "Events that an orchestration or an entity sent to an instance that had ended or did not exist.", func(s leader.Stats) float64 { return float64(s.DroppedEvents) }, ofPartition),
	Counter("reprise_early_episodes_total", "Episodes that a Go worker sent with the result of an activity, which saved a trip.", func(s leader.Stats) float64 { return float64(s.EarlyEpisodes) }, ofPartition),
	Counter("reprise_early_episodes_missed_total", "Episodes that a Go worker began behind an activity, and that saved no trip.", func(s leader.Stats) float64 { return float64(s.EarlyMisses) }, ofPartition),
	Counter("reprise_late_episodes_total", "Episodes that came back to an instance that had ended.", func(s leader.Stats) float64 { return float64(s.LateEpisodes) }, ofPartition),
}

// ledMetrics are those of the leaders that are on this node now.
var ledMetrics = []Metric[leader.Stats]{
	Gauge("reprise_leading", "1 for each partition that this node leads.", func(leader.Stats) float64 { return 1 }, ofPartition),
	Gauge("reprise_entries_in_flight", "Entries proposed and not applied.", func(s leader.Stats) float64 { return float64(s.InFlight) }, ofPartition),
	Gauge("reprise_instances_loaded", "Instances in the leader's memory.", func(s leader.Stats) float64 { return float64(s.Instances) }, ofPartition),
	Gauge("reprise_instances_runnable", "Instances that wait for a turn.", func(s leader.Stats) float64 { return float64(s.Runnable) }, ofPartition),
	Gauge("reprise_episodes_running", "Episodes that run.", func(s leader.Stats) float64 { return float64(s.Episodes) }, ofPartition),
	Gauge("reprise_attempts_dispatched", "Attempts of activities that nodes have been given and whose result has not come.", func(s leader.Stats) float64 { return float64(s.Attempts) }, ofPartition),
	Gauge("reprise_attempts_queued", "Attempts that wait for a node with room.", func(s leader.Stats) float64 { return float64(s.QueuedAttempts) }, ofPartition),
	Gauge("reprise_timers_loaded", "Timers in the leader's memory: those that are due first.", func(s leader.Stats) float64 { return float64(s.Timers) }, ofPartition),
	Gauge("reprise_instances_waiting_for_memory", "Instances that wait for the memory of a replay or of large messages.", func(s leader.Stats) float64 { return float64(s.WaitingForMemory) }, ofPartition),
	Gauge("reprise_waiters", "Callers that wait for an instance.", func(s leader.Stats) float64 { return float64(s.Waiters) }, ofPartition),
	Gauge("reprise_watchers", "Callers that watch an instance.", func(s leader.Stats) float64 { return float64(s.Watchers) }, ofPartition),
	Gauge("reprise_stream_readers", "Readers that wait for the next item of a stream.", func(s leader.Stats) float64 { return float64(s.StreamReaders) }, ofPartition),
	Gauge("reprise_purges_blocked", "Task hubs in which nothing is purged, because their archive cannot be written.", func(s leader.Stats) float64 { return float64(s.HubsBlocked) }, ofPartition),
	Gauge("reprise_retention_lag_seconds", "For how long an orchestration or entity has been due that retention has not deleted yet.", func(s leader.Stats) float64 { return s.RetentionLag.Seconds() }, ofPartition),
	Gauge("reprise_outbox_letters", "Messages to other partitions that these have not recorded yet.", func(s leader.Stats) float64 { return float64(s.Outbox) }, ofPartition),
}

var (
	timersArmed     = Gauge("reprise_timers_armed", "Timers that are armed: of orchestrations, of retries and limits of activities, of scheduled starts and operations.", func(s leader.Stats) float64 { return float64(s.Counts.Timers) }, ofPartition)
	instancesParked = prometheus.NewDesc("reprise_instances_parked", "Instances that are parked, by reason.", []string{ofPartition, "reason"}, nil)
)

// collectCounts collects the counts of a partition's rows, if its leader has counted them.
func collectCounts(to chan<- prometheus.Metric, s leader.Stats, p string) {
	if !s.Counted {
		return
	}
	Collect(to, []Metric[leader.Stats]{timersArmed}, s, p)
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
var raftMetrics = []Metric[raftlog.Stats]{
	Gauge("reprise_raft_term", "The newest term.", func(s raftlog.Stats) float64 { return float64(s.Term) }, ofPartition),
	Gauge("reprise_raft_leader", "1 where this replica leads.", func(s raftlog.Stats) float64 { return Truth(s.Role == "leader") }, ofPartition),
	Gauge("reprise_raft_leader_known", "1 where this replica knows a leader.", func(s raftlog.Stats) float64 { return Truth(s.Leader != "") }, ofPartition),
	Gauge("reprise_raft_contact_seconds", "Time since the last contact with the leader; 0 on the leader, -1 if there was none.", func(s raftlog.Stats) float64 { return contact(s) }, ofPartition),
	Gauge("reprise_raft_applied_index", "The newest applied index of the log.", func(s raftlog.Stats) float64 { return float64(s.Applied) }, ofPartition),
	Gauge("reprise_raft_commit_index", "The newest index that is known to be committed.", func(s raftlog.Stats) float64 { return float64(s.Commit) }, ofPartition),
	Gauge("reprise_raft_last_index", "The newest index of the log.", func(s raftlog.Stats) float64 { return float64(s.LastIndex) }, ofPartition),
	Gauge("reprise_raft_log_bytes", "Approximate size of the log.", func(s raftlog.Stats) float64 { return float64(s.LogBytes) }, ofPartition),
	Gauge("reprise_raft_log_kept_bytes", "The part of the log that a leader keeps only for followers that are behind.", func(s raftlog.Stats) float64 { return float64(s.KeptBytes) }, ofPartition),
	Gauge("reprise_raft_followers_behind", "Followers of this leader that are catching up.", func(s raftlog.Stats) float64 { return float64(len(s.CatchingUp)) }, ofPartition),
	Gauge("reprise_raft_followers_stuck", "Followers of this leader that cannot catch up.", stuckFollowers, ofPartition),
	Gauge("reprise_raft_voters", "Voters of the newest configuration.", func(s raftlog.Stats) float64 { return voters(s) }, ofPartition),
	Counter("reprise_raft_elections_total", "Elections that this replica began.", func(s raftlog.Stats) float64 { return float64(s.Elections) }, ofPartition),
	Counter("reprise_raft_reigns_total", "How often this replica gained leadership.", func(s raftlog.Stats) float64 { return float64(s.Leaderships) }, ofPartition),
	Counter("reprise_raft_snapshots_installed_total", "Snapshots that this replica installed.", func(s raftlog.Stats) float64 { return float64(s.Installs) }, ofPartition),
}

// damageMetrics are those of all replicas on this node, also of the ones that do not run. Their
// value is why the replica does not run.
var damageMetrics = []Metric[string]{
	Gauge("reprise_raft_quarantined", "1 where the replica does not run, because it is damaged or its state differs from that of the majority.", func(reason string) float64 { return Truth(reason != "") }, ofPartition),
}

func contact(s raftlog.Stats) float64 {
	if s.Contact < 0 {
		return -1
	}
	return s.Contact.Seconds()
}

func stuckFollowers(s raftlog.Stats) (n float64) {
	for _, c := range s.CatchingUp {
		n += Truth(c.Code != "")
	}
	return n
}

func voters(s raftlog.Stats) float64 {
	count := 0.0
	for _, server := range s.Servers {
		count += Truth(server.Voter)
	}
	return count
}

const ofStore = "store"

// diskMetrics are those of the files of a store. Their value is how much disk space these take.
var diskMetrics = []Metric[int64]{
	Gauge("reprise_store_disk_bytes", "Disk space that all files of the store take.", func(bytes int64) float64 { return float64(bytes) }, ofStore),
}

// storeMetrics are a choice of Pebble's.
var storeMetrics = []Metric[*pebble.Metrics]{
	Gauge("reprise_store_memtable_bytes", "Size of the memtables of the store.", func(m *pebble.Metrics) float64 { return float64(m.MemTable.Size) }, ofStore),
	Gauge("reprise_store_wal_bytes", "Disk space of the write-ahead log of the store.", func(m *pebble.Metrics) float64 { return float64(m.WAL.PhysicalSize) }, ofStore),
	Counter("reprise_store_wal_written_bytes_total", "Bytes written to the write-ahead log of the store.", func(m *pebble.Metrics) float64 { return float64(m.WAL.BytesWritten) }, ofStore),
	Counter("reprise_store_flushes_total", "Memtables that were flushed.", func(m *pebble.Metrics) float64 { return float64(m.Flush.Count) }, ofStore),
	Counter("reprise_store_compactions_total", "Compactions.", func(m *pebble.Metrics) float64 { return float64(m.Compact.Count) }, ofStore),
	Gauge("reprise_store_compactions_running", "Compactions that run.", func(m *pebble.Metrics) float64 { return float64(m.Compact.NumInProgress) }, ofStore),
	Gauge("reprise_store_compaction_debt_bytes", "Bytes that are to be compacted.", func(m *pebble.Metrics) float64 { return float64(m.Compact.EstimatedDebt) }, ofStore),
	Gauge("reprise_store_l0_sublevels", "Sublevels of level 0; writes stop if there are too many.", func(m *pebble.Metrics) float64 { return float64(m.Levels[0].Sublevels) }, ofStore),
	Gauge("reprise_store_read_amplification", "How many tables a read may have to look at.", func(m *pebble.Metrics) float64 { return float64(m.ReadAmp()) }, ofStore),
	Counter("reprise_store_ingests_total", "Tables that were ingested from snapshots of other replicas.", func(m *pebble.Metrics) float64 { return float64(m.Ingest.Count) }, ofStore),
	Gauge("reprise_store_cache_bytes", "Size of the block cache, which both stores share.", func(m *pebble.Metrics) float64 { return float64(m.BlockCache.Size) }, ofStore),
	Counter("reprise_store_cache_hits_total", "Blocks found in the cache.", func(m *pebble.Metrics) float64 { return float64(m.BlockCache.Hits) }, ofStore),
	Counter("reprise_store_cache_misses_total", "Blocks not found in the cache.", func(m *pebble.Metrics) float64 { return float64(m.BlockCache.Misses) }, ofStore),
}
