# Alert rules for Reprise. docs/operate/alerts.md explains each alert, and what to do.
#
# The rules need no particular job name or target label. Those that combine nodes group by cluster_id,
# so one Prometheus can watch several clusters. Scrape at least once a minute.
groups:
  - name: reprise-nodes
    rules:
      # Most of the other nodes must agree: a node that is cut off sees all others as down.
      - alert: RepriseNodeDown
        expr: avg by (cluster_id, peer) (reprise_peer_down) > 0.5
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Node {{ $labels.peer }} of cluster {{ $labels.cluster_id }} is down."}
      - alert: RepriseClusterDown
        expr: |
          max by (cluster_id) (last_over_time(reprise_node_info[1d]))
          unless max by (cluster_id) (reprise_node_info)
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "No node of cluster {{ $labels.cluster_id }} answers Prometheus."}
      - alert: RepriseHasNoLeader
        expr: reprise_groups_leaderless > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} knows no leader for {{ $value }} groups."}
      - alert: RepriseNodeNotScraped
        expr: up == 0 and on (job, instance) last_over_time(reprise_members[1d])
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Prometheus cannot read the metrics of {{ $labels.instance }}."}
      - alert: RepriseNodeHasNoCluster
        expr: reprise_build_info unless on (job, instance) reprise_node_info
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} runs, but has not joined or created a cluster."}
      - alert: RepriseNodeKeepsRestarting
        expr: changes(process_start_time_seconds[30m]) > 3 and on (job, instance) last_over_time(reprise_members[30m])
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes."}
      # The range keeps the alert going while the node restarts.
      - alert: RepriseNodeStaysDrained
        expr: last_over_time(reprise_node_drained[15m]) > 0
        for: 6h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has been drained for hours, and gets no new work."}
      - alert: RepriseClusterStaysPaused
        expr: last_over_time(reprise_cluster_paused[15m]) > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The cluster of {{ $labels.instance }} was restored with a pause, and still runs nothing."}
      - alert: RepriseClusterStaysFrozen
        expr: last_over_time(reprise_cluster_frozen[15m]) > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The cluster of {{ $labels.instance }} has been frozen for an hour, and accepts no change."}
      - alert: RepriseNodeCannotLead
        expr: reprise_groups_failed > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has failed to lead {{ $value }} groups."}
      - alert: RepriseLinkIsCut
        expr: reprise_nodes_by_detour > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} reaches {{ $value }} nodes only through another node."}
      - alert: RepriseClockIsWrong
        expr: abs(reprise_clock_ahead_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."}

  - name: reprise-disks
    rules:
      - alert: RepriseDiskIsLow
        expr: reprise_disk_low > 0
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} is nearly full."}
      - alert: RepriseDiskIsSlow
        expr: reprise_disk_slow > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} is much slower than those of other nodes."}
      - alert: RepriseDiskHangs
        expr: reprise_disk_late > 0
        labels: {severity: warning}
        annotations: {summary: "A write on {{ $labels.instance }} has not returned for seconds."}
      - alert: RepriseReplicaCannotCatchUp
        expr: sum without (partition) (reprise_raft_followers_stuck) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} replicas cannot catch up with their leader on {{ $labels.instance }}."}
      - alert: RepriseReplicaIsDamaged
        expr: sum without (partition) (reprise_raft_quarantined) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} replicas on {{ $labels.instance }} are damaged, and have not been replaced."}
      - alert: RepriseFileIsDamaged
        expr: reprise_damaged_files > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has found damage in {{ $value }} of its files."}
      - alert: RepriseScrubIsLate
        expr: reprise_scrub_age_seconds > 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has not checked all its data for {{ $value | humanizeDuration }}."}
      - alert: ReprisePurgesAreBlocked
        expr: max without (partition) (reprise_purges_blocked) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot write to the archive of a task hub, and purges nothing there."}
      - alert: RepriseRetentionLags
        expr: max without (partition) (reprise_retention_lag_seconds) > 3600
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "Retention on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind."}

  # The ranges keep these alerts going while all nodes restart.
  - name: reprise-backups
    rules:
      - alert: RepriseBackupIsOld
        expr: time() - (max by (cluster_id) (max_over_time(reprise_last_backup_timestamp_seconds[15m])) > 0) > 26 * 3600
        labels: {severity: critical}
        annotations: {summary: "The last backup of cluster {{ $labels.cluster_id }} is {{ $value | humanizeDuration }} old."}
      - alert: RepriseHasNoBackup
        expr: max by (cluster_id) (max_over_time(reprise_last_backup_timestamp_seconds[15m])) == 0
        for: 26h
        labels: {severity: warning}
        annotations: {summary: "Cluster {{ $labels.cluster_id }} has not recorded any backup."}

  - name: reprise-load
    rules:
      - alert: RepriseIsOverloaded
        expr: rate(reprise_overload_refusals_total[5m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} refuses {{ $value | humanize }} requests a second because of overload."}
      - alert: RepriseActivitiesWait
        expr: sum without (partition) (reprise_attempts_queued) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} attempts of activities on {{ $labels.instance }} wait for a node or worker."}
      - alert: RepriseInstanceIsTooLarge
        expr: sum without (partition) (reprise_instances_parked{reason="memory"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} instances do not fit into the memory of {{ $labels.instance }}."}

  # Queues and limiters move between nodes. The subqueries keep their alerts going meanwhile.
  - name: reprise-task-hubs
    rules:
      - alert: RepriseQueueStaysPaused
        expr: |
          max_over_time(max by (cluster_id, taskhub, queue) (
            reprise_taskhub_queue_waiting * reprise_taskhub_queue_paused
            * on (job, instance) group_left (cluster_id) reprise_node_info)[5m:1m]) > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} runs wait in the paused queue {{ $labels.queue }} of task hub {{ $labels.taskhub }}."}
      - alert: RepriseQueueBacklogGrows
        expr: |
          delta(max by (cluster_id, taskhub, queue) (
            reprise_taskhub_queue_waiting
            * on (job, instance) group_left (cluster_id) reprise_node_info)[30m:1m]) > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "More and more runs wait in queue {{ $labels.queue }} of task hub {{ $labels.taskhub }}."}
      - alert: RepriseQueueRefusesStarts
        expr: |
          sum by (cluster_id, taskhub, queue) (
            rate(reprise_taskhub_queue_refused_total[5m])
            * on (job, instance) group_left (cluster_id) reprise_node_info) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The queue {{ $labels.queue }} of task hub {{ $labels.taskhub }} keeps refusing starts."}
      - alert: RepriseLimiterGrantsNothing
        expr: |
          max_over_time(max by (cluster_id, taskhub, limiter) (
            reprise_taskhub_limiter_waiting
            * on (job, instance) group_left (cluster_id) reprise_node_info)[5m:1m]) > 0
          and max_over_time(sum by (cluster_id, taskhub, limiter) (
            rate(reprise_taskhub_limiter_permits_total[5m])
            * on (job, instance) group_left (cluster_id) reprise_node_info)[5m:1m]) == 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} attempts wait for limiter {{ $labels.limiter }} of task hub {{ $labels.taskhub }}, which grants no permit."}
      - alert: RepriseLimiterBacklogGrows
        expr: |
          delta(max by (cluster_id, taskhub, limiter) (
            reprise_taskhub_limiter_waiting
            * on (job, instance) group_left (cluster_id) reprise_node_info)[30m:1m]) > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "More and more attempts wait for limiter {{ $labels.limiter }} of task hub {{ $labels.taskhub }}."}
      - alert: RepriseStreamKeepsRetracting
        expr: |
          sum by (cluster_id, taskhub, stream) (
            rate(reprise_taskhub_stream_retractions_total[5m])
            * on (job, instance) group_left (cluster_id) reprise_node_info) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Attempts keep failing after they have written to stream {{ $labels.stream }} of task hub {{ $labels.taskhub }}."}

  - name: reprise-code
    rules:
      # The last part sees what a new node has counted before its first scrape.
      - alert: RepriseCodeDoesNotFit
        expr: |
          max without (partition) (
            reprise_instances_parked{reason="nondeterministic"} > 0
            or increase(reprise_parked_total{reason="nondeterministic"}[1h]) > 0
            or reprise_parked_total{reason="nondeterministic"} > (
              last_over_time(reprise_parked_total{reason="nondeterministic"}[1d] offset 1h)
              or 0 * reprise_parked_total{reason="nondeterministic"}))
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has parked instances, because the code does not fit their history."}
      - alert: RepriseCodeIsWithheld
        expr: reprise_code_withheld > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The program on {{ $labels.instance }} has not passed preflight."}
      - alert: RepriseCodeIsMissing
        expr: sum without (partition, reason) (reprise_instances_parked{reason=~"unbound|incomplete"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} instances on {{ $labels.instance }} wait for code that no node or worker has."}
      - alert: RepriseOrchestrationsFail
        expr: |
          (sum by (cluster_id, name) (
            increase(reprise_orchestration_seconds_count{outcome="failed",name!~"reprise.batch-part:.*"}[10m])
            * on (job, instance) group_left (cluster_id) reprise_node_info) >= 5)
          / sum by (cluster_id, name) (
            increase(reprise_orchestration_seconds_count{outcome=~"completed|failed"}[10m])
            * on (job, instance) group_left (cluster_id) reprise_node_info)
          > 0.25
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $value | humanizePercentage }} of the orchestrations {{ $labels.name }} fail in cluster {{ $labels.cluster_id }}."}
      - alert: RepriseCodeIsHeld
        expr: reprise_activity_held > 0 or reprise_code_held > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.activity }}{{ $labels.code }} has ended several processes, and is quarantined."}
      - alert: RepriseCodeIsStuck
        expr: |
          reprise_episodes_stuck > 0
          or sum without (partition, reason) (reprise_instances_parked{reason=~"stuck|unrecordable|panicked|codec"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "An orchestrator on {{ $labels.instance }} loops, blocks, panics, waits for its codec, or decides what cannot be stored."}
      - alert: RepriseRewindNeedsDecision
        expr: sum without (partition, reason) (reprise_instances_parked{reason="decision"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} rewound runs on {{ $labels.instance }} need a decision."}
      - alert: RepriseActivityDoesNotEnd
        expr: reprise_activities_abandoned > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} activities on {{ $labels.instance }} ignore the end of their context."}
      - alert: RepriseUpgradeIsUnfinished
        expr: |
          count by (cluster_id) (count by (cluster_id, release) (
            reprise_build_info * on (job, instance) group_left (cluster_id) reprise_node_info)) > 1
        for: 6h
        labels: {severity: warning}
        annotations: {summary: "The nodes of cluster {{ $labels.cluster_id }} run {{ $value }} releases of Reprise."}

  - name: reprise-security
    rules:
      - alert: RepriseCertificateExpires
        expr: reprise_certificate_expires_seconds < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} has less than 14 days left."}
      - alert: RepriseFilesAreStale
        expr: reprise_stale_files > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot use its changed {{ $labels.files }} files."}
      - alert: RepriseAccessFileIsBad
        expr: reprise_access_file_bad > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The access file of {{ $labels.instance }} has a mistake, so the old rules are in force."}
      - alert: RepriseTokenExpires
        expr: (reprise_token_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "A token in the access file of {{ $labels.instance }} has expired, or has less than 14 days left."}
      - alert: RepriseIssuerIsDown
        expr: reprise_issuers_down > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot fetch the keys of {{ $value }} issuers."}
      # The second part sees what a new node has counted before its first scrape.
      - alert: RepriseAuditRecordsAreLost
        expr: |
          increase(reprise_audit_errors_total[15m]) > 0
          or (reprise_audit_errors_total > 0 unless last_over_time(reprise_audit_errors_total[1d] offset 15m))
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has served calls that it could not write to its audit log."}
