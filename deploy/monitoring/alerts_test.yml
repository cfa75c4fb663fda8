# For `promtool test rules`. Each alert must fire for "bad" and for nothing else.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: up{job="metastore",instance="good"}
        values: 1+0x40
      - series: up{job="metastore",instance="bad"}
        values: 0+0x40
    alert_rule_test:
      - alertname: MetaStoreDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, job: metastore}
            exp_annotations:
              summary: Prometheus cannot scrape the node.
              description: Check the process, the network and the scrape credentials.
  - interval: 1m
    input_series:
      - series: up{job="metastore",namespace="good",instance="replaced"}
        values: 1+0x10 stale
      - series: up{job="metastore",namespace="good",instance="new"}
        values: _x11 1+0x30
      - series: up{job="metastore",namespace="bad",instance="1"}
        values: 1+0x10 stale
      - series: up{job="metastore",namespace="bad",instance="2"}
        values: 1+0x10 stale
      - series: up{job="other",namespace="good"}
        values: 1+0x10 stale
    alert_rule_test:
      - alertname: MetaStoreClusterGone
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: bad, job: metastore}
            exp_annotations:
              summary: Prometheus finds no node of the cluster.
              description: Check why its pods are missing or pending. If you removed it, silence this alert.
  - interval: 1m
    input_series:
      - series: metastore_raft_leader_id{instance="good"}
        values: 1+0x29 0 2+0x9
      - series: metastore_raft_leader_id{instance="bad"}
        values: 0+0x40
    alert_rule_test:
      - alertname: MetaStoreNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad}
            exp_annotations:
              summary: The node knows no leader.
              description: Start or reconnect a majority of the voters.
  - interval: 1m
    input_series:
      - series: metastore_raft_alarms{instance="good"}
        values: 0+0x40
      - series: metastore_raft_alarms{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreRaftAlarm
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad}
            exp_annotations:
              summary: The node has raised a Raft alarm.
              description: Follow the remedy shown by metaStore status.
  - interval: 1m
    input_series:
      - series: metastore_raft_state_differs{instance="good"}
        values: 0+0x40
      - series: metastore_raft_state_differs{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreStateDiffers
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad}
            exp_annotations:
              summary: Replicas hold different data.
              description: Keep the directory of the node that exits, and replace that node.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="state_damaged",instance="good"}
        values: _x29 1 stale
      - series: metastore_alarm{name="state_damaged",instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreDamaged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, name: state_damaged}
            exp_annotations:
              summary: The node has a damaged file and has not repaired it.
              description: Follow the remedy shown by metaStore status.
  - interval: 1m
    input_series:
      - series: metastore_raft_peer_state_health{peer="3",instance="good"}
        values: 0+0x20 2+0x20
      - series: metastore_raft_peer_state_health{peer="3",instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStorePeerDamaged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, peer: "3"}
            exp_annotations:
              summary: Node 3 is still waiting for the repair of its state.
              description: Check its log and free disk space, and stop no other member.
  - interval: 1m
    input_series:
      - series: metastore_repairs_last_day{instance="good"}
        values: 0+0x40
      - series: metastore_repairs_last_day{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreRepaired
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The node has repaired damaged files in the last day.
              description: Check its disk and memory, and replace the machine if this recurs.
  - interval: 1m
    input_series:
      - series: metastore_scrub_overdue{instance="good"}
        values: 0+0x20 1+0x20
      - series: metastore_scrub_overdue{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreScrubOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: No scrub has completed in two intervals, so damage can go unnoticed.
              description: Look for read errors in the log, or raise scrub-rate.
  - interval: 1m
    input_series:
      - series: metastore_scrub_errors_total{instance="good"}
        values: 1+0x40
      - series: metastore_scrub_errors_total{instance="bad"}
        values: 0+0x20 1+0x20
    alert_rule_test:
      - alertname: MetaStoreScrubFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: A scrub could not list or read a file.
              description: The log gives the cause. After a read error, replace the disk.
  - interval: 1m
    input_series:
      - series: metastore_disk_nearly_full{instance="good"}
        values: 0+0x40
      - series: metastore_disk_nearly_full{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreDiskFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad}
            exp_annotations:
              summary: Writes are refused for lack of disk space.
              description: Delete keys or enlarge the disks.
  - interval: 1m
    input_series:
      - series: metastore_disk_free_bytes{instance="good"}
        values: 16+0x40
      - series: metastore_disk_free_bytes{instance="bad"}
        values: 14+0x40
      - series: metastore_disk_size_bytes{instance="good"}
        values: 100+0x40
      - series: metastore_disk_size_bytes{instance="bad"}
        values: 100+0x40
    alert_rule_test:
      - alertname: MetaStoreDiskLow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: Less than 15% of the data volume is free.
              description: Delete keys or enlarge the disk.
  - interval: 1m
    input_series:
      - series: metastore_raft_peer_up{peer="2",instance="good"}
        values: 1+0x28 0 0 1+0x9
      - series: metastore_raft_peer_up{peer="2",instance="bad"}
        values: 0+0x40
    alert_rule_test:
      - alertname: MetaStorePeerDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, peer: "2"}
            exp_annotations:
              summary: The node has no contact with node 2.
              description: Check that node and the network, or remove it if it is permanently lost.
  - interval: 1m
    input_series:
      - series: metastore_raft_peer_lag_entries{peer="2",instance="good"}
        values: 9000+0x40
      - series: metastore_raft_peer_lag_entries{peer="2",instance="bad"}
        values: 11000+0x40
      - series: metastore_raft_peer_up{peer="2",instance="good"}
        values: 1+0x40
      - series: metastore_raft_peer_up{peer="2",instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStorePeerLagging
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, peer: "2"}
            exp_annotations:
              summary: Node 2 is more than 10,000 entries behind.
              description: Check its disk and network, and snapshot-rate on the leader.
  - interval: 1m
    input_series:
      - series: metastore_raft_leader_changes_total{instance="good"}
        values: 1+0x25 4+0x14
      - series: metastore_raft_leader_changes_total{instance="bad"}
        values: 0+1x40
    alert_rule_test:
      - alertname: MetaStoreFrequentElections
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The leader changed more than five times in 15 minutes.
              description: Check network and fsync latency, or raise election-timeout.
  - interval: 1m
    input_series:
      - series: metastore_raft_proposals_failed_total{outcome="unknown",instance="good"}
        values: 7+0x40
      - series: metastore_raft_proposals_failed_total{outcome="unknown",instance="bad"}
        values: 0+1x40
    alert_rule_test:
      - alertname: MetaStoreProposalsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, outcome: unknown}
            exp_annotations:
              summary: Writes have timed out.
              description: Check that a majority is reachable and that its disks keep up.
  - interval: 1m
    input_series:
      - series: metastore_raft_snapshots_failed_total{instance="good"}
        values: 0+0x25 1+0x14
      - series: metastore_raft_snapshots_failed_total{instance="bad"}
        values: 0+1x40
    alert_rule_test:
      - alertname: MetaStoreSnapshotsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: Snapshot transfers fail repeatedly.
              description: Check the receiver's log and free disk space.
  - interval: 1m
    input_series:
      - series: metastore_raft_log_fsync_seconds_bucket{le="0.065536",instance="good"}
        values: 0+995x40
      - series: metastore_raft_log_fsync_seconds_bucket{le="0.065536",instance="bad"}
        values: 0+900x40
      - series: metastore_raft_log_fsync_seconds_bucket{le="0.131072",instance="good"}
        values: 0+1000x40
      - series: metastore_raft_log_fsync_seconds_bucket{le="0.131072",instance="bad"}
        values: 0+1000x40
      - series: metastore_raft_log_fsync_seconds_bucket{le="+Inf",instance="good"}
        values: 0+1000x40
      - series: metastore_raft_log_fsync_seconds_bucket{le="+Inf",instance="bad"}
        values: 0+1000x40
    alert_rule_test:
      - alertname: MetaStoreSlowFsync
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The 99th percentile of fsync latency exceeds 100 ms.
              description: Move other work off the disk or use a faster one.
  - interval: 1m
    input_series:
      - series: metastore_rocksdb_write_stall_seconds_total{instance="good"}
        values: 0+5x40
      - series: metastore_rocksdb_write_stall_seconds_total{instance="bad"}
        values: 0+7x40
    alert_rule_test:
      - alertname: MetaStoreWriteStalls
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: RocksDB stalls writes more than 10% of the time.
              description: Reduce the write load or use a faster disk.
  - interval: 1m
    input_series:
      - series: metastore_rocksdb_bytes_per_lookup{instance="good"}
        values: 9000x40
      - series: metastore_rocksdb_lookups_total{instance="good"}
        values: 0+6000x40
      - series: metastore_rocksdb_bytes_per_lookup{instance="idle"}
        values: 400000x40
      - series: metastore_rocksdb_lookups_total{instance="idle"}
        values: 0+6x40
      - series: metastore_rocksdb_bytes_per_lookup{instance="bad"}
        values: 400000x40
      - series: metastore_rocksdb_lookups_total{instance="bad"}
        values: 0+6000x40
    alert_rule_test:
      - alertname: MetaStoreCostlyLookups
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: A lookup reads over 32 KiB more than its result.
              description: Raise block-cache or set it to auto, give the node more memory, or add a shard.
  - interval: 1m
    input_series:
      - series: metastore_resident_memory_bytes{instance="good"}
        values: 89+0x40
      - series: metastore_resident_memory_bytes{instance="bad"}
        values: 91+0x40
      - series: metastore_memory_limit_bytes{instance="good"}
        values: 100+0x40
      - series: metastore_memory_limit_bytes{instance="bad"}
        values: 100+0x40
    alert_rule_test:
      - alertname: MetaStoreMemoryHigh
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The node uses more than 90% of its memory limit.
              description: Raise the limit. MEMORY STATS shows what holds the memory.
  - interval: 1m
    input_series:
      - series: metastore_raft_clocks_differ{instance="good"}
        values: 0+0x40
      - series: metastore_raft_clocks_differ{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreClocksDiffer
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: A peer's clock differs by more than a second.
              description: Synchronize the clocks.
  - interval: 1m
    input_series:
      - series: metastore_last_backup_failed{instance="good"}
        values: 0+0x40
      - series: metastore_last_backup_failed{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreBackupFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The last backup failed.
              description: Fix the cause given in the log. Scheduled backups retry; BGSAVE does not.
  - interval: 1m
    input_series:
      - series: metastore_log_archive_failed{instance="good"}
        values: 0+0x40
      - series: metastore_log_archive_failed{instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreLogArchiveFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: New writes cannot be restored from the log archive.
              description: Check the volume of backup-dir; the status page gives the cause.
  - interval: 1m
    input_series:
      - series: metastore_last_backup_timestamp_seconds{job="never",instance="a"}
        values: 0+0x3000
      - series: metastore_last_backup_timestamp_seconds{job="good",instance="b"}
        values: 60+0x3000
      - series: metastore_last_backup_timestamp_seconds{job="good",instance="c"}
        values: 90000+0x3000
      - series: metastore_last_backup_timestamp_seconds{job="bad",instance="d"}
        values: 60+0x3000
    alert_rule_test:
      - alertname: MetaStoreBackupOld
        eval_time: 49h
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations:
              summary: The newest backup of the cluster is more than two days old.
              description: Run BGSAVE and check its schedule.
  - interval: 1m
    input_series:
      - series: metastore_tls_certificate_expiry_timestamp_seconds{instance="good"}
        values: 1296000+0x40
      - series: metastore_tls_certificate_expiry_timestamp_seconds{instance="bad"}
        values: 1123200+0x40
    alert_rule_test:
      - alertname: MetaStoreCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The TLS certificate or its CA expires within 14 days.
              description: Renew the files, which the node then loads. If it refuses them, its log gives the cause.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="no_leader",job="good"}
        values: 1+0x40
      - series: metastore_alarm{name="import_failed",job="bad",instance="1"}
        values: 1+0x40
      - series: metastore_alarm{name="import_failed",job="bad",instance="2"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreImportFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: bad}
            exp_annotations:
              summary: The live import has stopped, and the cluster stays read-only.
              description: Fix the cause shown by metaStore status, and repeat REPLICAOF.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="import_link_down",job="good"}
        values: _x29 1 1 stale
      - series: metastore_alarm{name="import_link_down",job="bad",instance="1"}
        values: 1+0x40
      - series: metastore_alarm{name="import_link_down",job="bad",instance="2"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreImportLinkDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations:
              summary: The live import cannot reach its source, so the copy is falling behind.
              description: Check the source, the credentials and the TLS options.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="shard_detached",job="good"}
        values: _x29 1 1 stale
      - series: metastore_alarm{name="shard_detached",job="bad",instance="1"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreShardDetached
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: bad}
            exp_annotations:
              summary: A restored shard serves no slots.
              description: Run metaStore shard attach, with a shard that kept running as --url.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="shard_move_stuck",job="good"}
        values: _x30 1 stale
      - series: metastore_alarm{name="shard_move_stuck",job="bad",instance="1"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreMoveStuck
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: bad}
            exp_annotations:
              summary: A slot move is waiting for another shard, and its slots may be unavailable.
              description: Start or reconnect the shard that metaStore status names.
  - interval: 1m
    input_series:
      - series: metastore_shard_moves_aborted_total{job="good",shard="0"}
        values: 0+0x19 1+0x20
      - series: metastore_shard_moves_aborted_total{job="bad",shard="1"}
        values: 0+1x40
    alert_rule_test:
      - alertname: MetaStoreMovesAborting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, shard: "1"}
            exp_annotations:
              summary: Slot moves from shard 1 are aborted repeatedly.
              description: Remove the cause shown by metaStore status, or run SHARD CANCEL.
  - interval: 1m
    input_series:
      - series: metastore_commands_refused_total{instance="good",error="OOM"}
        values: 0+0x9 7+0x30
      - series: metastore_commands_refused_total{instance="bad",error="OOM"}
        values: 0+0x27 1+0x12
    alert_rule_test:
      - alertname: MetaStoreWritesRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, error: OOM}
            exp_annotations:
              summary: Commands were refused with OOM.
              description: MISCONF means a full disk, OOM maxmemory or command-memory, and READONLY a live import.
  - interval: 1m
    input_series:
      - series: metastore_connections_rejected_total{instance="good"}
        values: 0+0x9 7+0x30
      - series: metastore_connections_rejected_total{instance="bad"}
        values: 0+0x27 1+0x12
    alert_rule_test:
      - alertname: MetaStoreConnectionsRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The node has refused connections.
              description: Look for leaked connections, and check maxclients, the limit on open files and protected-mode.
  - interval: 1m
    input_series:
      - series: metastore_command_latency_seconds_bucket{instance="good",kind="write",le="0.131072"}
        values: 0+995x40
      - series: metastore_command_latency_seconds_bucket{instance="good",kind="write",le="0.524288"}
        values: 0+1000x40
      - series: metastore_command_latency_seconds_bucket{instance="good",kind="write",le="+Inf"}
        values: 0+1000x40
      - series: metastore_command_latency_seconds_bucket{instance="bad",kind="write",le="0.131072"}
        values: 0+950x40
      - series: metastore_command_latency_seconds_bucket{instance="bad",kind="write",le="0.524288"}
        values: 0+1000x40
      - series: metastore_command_latency_seconds_bucket{instance="bad",kind="write",le="+Inf"}
        values: 0+1000x40
    alert_rule_test:
      - alertname: MetaStoreSlowCommands
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, kind: write}
            exp_annotations:
              summary: The 99th percentile of write latency exceeds 250 ms.
              description: Run metaStore doctor, also with --slow-commands and --hot-keys.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="standby_failed",instance="good"}
        values: 1+0x40
      - series: metastore_alarm{name="stale_rdb_file",instance="bad"}
        values: 1+0x40
      - series: metastore_alarm{name="backup_damaged",instance="bad"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreBackupDamaged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, name: backup_damaged}
            exp_annotations:
              summary: A file in backup-dir was damaged or missing.
              description: Check that volume, and verify the older backups with metaStore check --from.
      - alertname: MetaStoreStaleRdbFile
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, name: stale_rdb_file}
            exp_annotations:
              summary: A backup job may be copying an RDB file that is never renewed.
              description: Follow the remedy shown by metaStore status.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="standby_missing",namespace="good",job="db"}
        values: _x27 1+0x10
      - series: metastore_alarm{name="standby_missing",namespace="bad",job="db",instance="1"}
        values: 1+0x40
      - series: metastore_alarm{name="standby_missing",namespace="bad",job="db",instance="2"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreStandbyMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: bad, job: db}
            exp_annotations:
              summary: A standby is not connected, so it lacks new writes.
              description: Start the standby that metaStore status names, or run STANDBY FORGET.
  - interval: 1m
    input_series:
      - series: metastore_alarm{name="standby_behind",namespace="good",job="db"}
        values: _x27 1+0x10
      - series: metastore_alarm{name="standby_behind",namespace="bad",job="db",instance="1"}
        values: 1+0x40
      - series: metastore_alarm{name="standby_behind",namespace="bad",job="db",instance="2"}
        values: 1+0x40
    alert_rule_test:
      - alertname: MetaStoreStandbyBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: bad, job: db}
            exp_annotations:
              summary: A standby is still copying the data or lacks recent writes.
              description: Check the network and the load of the standby that metaStore status names.
