# Prometheus alert rules. Use one scrape job per cluster, with "metastore" in its name.
groups:
  - name: metastore
    rules:
      - alert: MetaStoreDown
        expr: up{job=~".*metastore.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape the node.
          description: Check the process, the network and the scrape credentials.
      # A pod without an address is no target, so its `up` series ends instead of becoming 0.
      - alert: MetaStoreClusterGone
        expr: >-
          count by (namespace, job) (last_over_time(up{job=~".*metastore.*"}[1d]))
          unless count by (namespace, job) (up{job=~".*metastore.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus finds no node of the cluster.
          description: Check why its pods are missing or pending. If you removed it, silence this alert.
      - alert: MetaStoreNoLeader
        expr: metastore_raft_leader_id == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node knows no leader.
          description: Start or reconnect a majority of the voters.
      - alert: MetaStoreRaftAlarm
        expr: metastore_raft_alarms > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node has raised a Raft alarm.
          description: Follow the remedy shown by metaStore status.
      - alert: MetaStoreStateDiffers
        expr: metastore_raft_state_differs > 0
        labels: {severity: critical}
        annotations:
          summary: Replicas hold different data.
          description: Keep the directory of the node that exits, and replace that node.
      - alert: MetaStoreDamaged
        expr: metastore_alarm{name=~"state_damaged|log_damaged"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node has a damaged file and has not repaired it.
          description: Follow the remedy shown by metaStore status.
      - alert: MetaStorePeerDamaged
        expr: metastore_raft_peer_state_health > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.peer }} is still waiting for the repair of its state.
          description: Check its log and free disk space, and stop no other member.
      - alert: MetaStoreRepaired
        expr: metastore_repairs_last_day > 0
        labels: {severity: warning}
        annotations:
          summary: The node has repaired damaged files in the last day.
          description: Check its disk and memory, and replace the machine if this recurs.
      - alert: MetaStoreScrubOverdue
        expr: metastore_scrub_overdue == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: No scrub has completed in two intervals, so damage can go unnoticed.
          description: Look for read errors in the log, or raise scrub-rate.
      - alert: MetaStoreScrubFailing
        expr: increase(metastore_scrub_errors_total[2h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A scrub could not list or read a file.
          description: The log gives the cause. After a read error, replace the disk.
      - alert: MetaStoreDiskFull
        expr: metastore_disk_nearly_full == 1
        labels: {severity: critical}
        annotations:
          summary: Writes are refused for lack of disk space.
          description: Delete keys or enlarge the disks.
      - alert: MetaStoreDiskLow
        expr: metastore_disk_free_bytes / metastore_disk_size_bytes < 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Less than 15% of the data volume is free.
          description: Delete keys or enlarge the disk.
      - alert: MetaStorePeerDown
        expr: metastore_raft_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The node has no contact with node {{ $labels.peer }}.
          description: Check that node and the network, or remove it if it is permanently lost.
      - alert: MetaStorePeerLagging
        expr: metastore_raft_peer_lag_entries > 10000 and metastore_raft_peer_up == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.peer }} is more than 10,000 entries behind.
          description: Check its disk and network, and snapshot-rate on the leader.
      - alert: MetaStoreFrequentElections
        expr: increase(metastore_raft_leader_changes_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader changed more than five times in 15 minutes.
          description: Check network and fsync latency, or raise election-timeout.
      - alert: MetaStoreProposalsFailing
        expr: increase(metastore_raft_proposals_failed_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Writes have timed out.
          description: Check that a majority is reachable and that its disks keep up.
      - alert: MetaStoreSnapshotsFailing
        expr: increase(metastore_raft_snapshots_failed_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: Snapshot transfers fail repeatedly.
          description: Check the receiver's log and free disk space.
      - alert: MetaStoreSlowFsync
        expr: histogram_quantile(0.99, rate(metastore_raft_log_fsync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of fsync latency exceeds 100 ms.
          description: Move other work off the disk or use a faster one.
      - alert: MetaStoreWriteStalls
        expr: rate(metastore_rocksdb_write_stall_seconds_total[5m]) > 0.1 or metastore_rocksdb_write_stopped == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: RocksDB stalls writes more than 10% of the time.
          description: Reduce the write load or use a faster disk.
      - alert: MetaStoreCostlyLookups
        expr: metastore_rocksdb_bytes_per_lookup > 32768 and rate(metastore_rocksdb_lookups_total[5m]) > 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A lookup reads over 32 KiB more than its result.
          description: Raise block-cache or set it to auto, give the node more memory, or add a shard.
      - alert: MetaStoreMemoryHigh
        expr: metastore_resident_memory_bytes / metastore_memory_limit_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The node uses more than 90% of its memory limit.
          description: Raise the limit. MEMORY STATS shows what holds the memory.
      - alert: MetaStoreClocksDiffer
        expr: metastore_raft_clocks_differ > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A peer's clock differs by more than a second.
          description: Synchronize the clocks.
      - alert: MetaStoreBackupFailed
        expr: metastore_last_backup_failed == 1
        labels: {severity: warning}
        annotations:
          summary: The last backup failed.
          description: Fix the cause given in the log. Scheduled backups retry; BGSAVE does not.
      - alert: MetaStoreBackupDamaged
        expr: metastore_alarm{name="backup_damaged"} == 1
        labels: {severity: warning}
        annotations:
          summary: A file in backup-dir was damaged or missing.
          description: Check that volume, and verify the older backups with metaStore check --from.
      - alert: MetaStoreStaleRdbFile
        expr: metastore_alarm{name="stale_rdb_file"} == 1
        labels: {severity: warning}
        annotations:
          summary: A backup job may be copying an RDB file that is never renewed.
          description: Follow the remedy shown by metaStore status.
      - alert: MetaStoreLogArchiveFailing
        expr: metastore_log_archive_failed == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: New writes cannot be restored from the log archive.
          description: Check the volume of backup-dir; the status page gives the cause.
      - alert: MetaStoreBackupOld
        expr: time() - (max by (namespace, job) (metastore_last_backup_timestamp_seconds) != 0) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: The newest backup of the cluster is more than two days old.
          description: Run BGSAVE and check its schedule.
      - alert: MetaStoreCertificateExpiring
        expr: metastore_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The TLS certificate or its CA expires within 14 days.
          description: Renew the files, which the node then loads. If it refuses them, its log gives the cause.
      - alert: MetaStoreImportFailed
        expr: max by (namespace, job) (metastore_alarm{name="import_failed"}) == 1
        labels: {severity: critical}
        annotations:
          summary: The live import has stopped, and the cluster stays read-only.
          description: Fix the cause shown by metaStore status, and repeat REPLICAOF.
      - alert: MetaStoreImportLinkDown
        expr: max by (namespace, job) (metastore_alarm{name="import_link_down"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The live import cannot reach its source, so the copy is falling behind.
          description: Check the source, the credentials and the TLS options.
      - alert: MetaStoreShardDetached
        expr: max by (namespace, job) (metastore_alarm{name="shard_detached"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A restored shard serves no slots.
          description: Run metaStore shard attach, with a shard that kept running as --url.
      - alert: MetaStoreMoveStuck
        expr: max by (namespace, job) (metastore_alarm{name="shard_move_stuck"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A slot move is waiting for another shard, and its slots may be unavailable.
          description: Start or reconnect the shard that metaStore status names.
      - alert: MetaStoreMovesAborting
        expr: max by (namespace, job, shard) (increase(metastore_shard_moves_aborted_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: Slot moves from shard {{ $labels.shard }} are aborted repeatedly.
          description: Remove the cause shown by metaStore status, or run SHARD CANCEL.
      - alert: MetaStoreWritesRefused
        expr: increase(metastore_commands_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Commands were refused with {{ $labels.error }}.
          description: MISCONF means a full disk, OOM maxmemory or command-memory, and READONLY a live import.
      - alert: MetaStoreConnectionsRefused
        expr: increase(metastore_connections_rejected_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The node has refused connections.
          description: Look for leaked connections, and check maxclients, the limit on open files and protected-mode.
      - alert: MetaStoreSlowCommands
        expr: histogram_quantile(0.99, rate(metastore_command_latency_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of {{ $labels.kind }} latency exceeds 250 ms.
          description: Run metaStore doctor, also with --slow-commands and --hot-keys.
      - alert: MetaStoreStandbyMissing
        expr: max by (namespace, job) (metastore_alarm{name="standby_missing"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A standby is not connected, so it lacks new writes.
          description: Start the standby that metaStore status names, or run STANDBY FORGET.
      - alert: MetaStoreStandbyBehind
        expr: max by (namespace, job) (metastore_alarm{name="standby_behind"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A standby is still copying the data or lacks recent writes.
          description: Check the network and the load of the standby that metaStore status names.
