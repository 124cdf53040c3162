# Each alert's comment names the rules with which `controlplane notify` posts the same fault without Prometheus.
groups:
- name: controlplane
  rules:
  - alert: ControlPlaneNoLeader
    # notify: none, because only the leader posts
    expr: absent(controlplane_raft_is_leader == 1)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "No reachable server is the leader. Start a majority of the servers."

  - alert: ControlPlaneMemberLost
    # notify: ServerProblems
    expr: controlplane_raft_member_reachable == 0 and on (instance) controlplane_raft_is_leader == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "The leader does not reach {{ $labels.member }}. Start it, or remove the member."

  - alert: ControlPlaneMemberLagging
    # notify: none, because a member that stops responding is posted, and a slow one catches up
    expr: controlplane_raft_member_lag_entries > 5000
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} is {{ $value }} entries behind. Check its disk and network."

  - alert: ControlPlaneFrequentElections
    # notify: none, because it needs a history, which each new leader lacks
    expr: changes(controlplane_raft_term[1h]) > 5
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "The leader keeps changing. Check the servers' disks, CPU and network."

  - alert: ControlPlaneDiskFull
    # notify: ServerProblems, disk
    expr: controlplane_disk_full == 1 or controlplane_disk_free_bytes < 1e6
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The disk of {{ $labels.instance }} is full. Free space on it."

  - alert: ControlPlaneDiskLow
    # notify: disk, disk-pressure
    expr: controlplane_disk_free_bytes / controlplane_disk_size_bytes < 0.1 or controlplane_disk_free_inodes / controlplane_disk_inodes < 0.05
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The disk of {{ $labels.instance }} is low on space or inodes. Free space on it."

  - alert: ControlPlaneSlowDisk
    # notify: none, because it needs rates over time, and a survey has one sample
    expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "fsync is slow on {{ $labels.instance }}. Give its data directory an SSD of its own."

  - alert: ControlPlaneStoreNearQuota
    # notify: store-quota
    expr: max((controlplane_store_used_bytes or etcd_mvcc_db_total_size_in_use_in_bytes) / etcd_server_quota_backend_bytes) > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The store uses over 80 % of its quota. Delete objects, or raise --quota."

  - alert: ControlPlaneStoreAlarm
    # notify: store-alarm
    expr: max(controlplane_store_alarms) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The store has a NOSPACE or CORRUPT alarm. See docs/operations/store.md."

  - alert: ControlPlaneImageBlobsMissing
    # notify: missing-blobs, lost-blobs
    expr: controlplane_registry_missing_blobs > 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} lacks {{ $value }} image blobs. Run `controlplane doctor`."

  - alert: ControlPlaneRegistryNearQuota
    # notify: registry-quota
    expr: max by (quota) (controlplane_registry_quota_used_ratio) > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Images use {{ $value | humanizePercentage }} of the {{ $labels.quota }} quota. Run `controlplane doctor`."

  - alert: ControlPlaneBackupStale
    # notify: backup
    expr: time() - max(controlplane_backup_last_success_timestamp_seconds)
      > 2 * max(controlplane_backup_interval_seconds)
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "Two scheduled backups were missed. Run `controlplane doctor`."

  - alert: ControlPlaneVolumeBackupFailing
    # notify: BackupProblems
    expr: max by (claim) (controlplane_volume_backup_failing) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "The last backup of {{ $labels.claim }} failed. Run `controlplane get volumebackups -A`."

  - alert: ControlPlaneVolumeBackupStale
    # notify: claim-backup
    expr: max by (claim) (controlplane_volume_backup_stale) == 1
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.claim }} missed two scheduled backups. Run `controlplane get volumebackups -A`."

  - alert: ControlPlaneCertificateExpiring
    # notify: ca, certificate
    expr: controlplane_certificate_expiration_timestamp_seconds{certificate="ca"} - time() < 90 * 86400
      or controlplane_certificate_expiration_timestamp_seconds - time() < 14 * 86400
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires soon. Run `controlplane doctor`."

  - alert: ControlPlaneClockSkew
    # notify: clock
    expr: abs(controlplane_time_seconds - timestamp(controlplane_time_seconds)) > 2
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The clock of {{ $labels.instance }} differs from Prometheus'. Enable NTP."

  - alert: ControlPlaneRequestErrors
    # notify: none, because it needs rates over time, and a survey has one sample
    expr: sum(rate(controlplane_requests_total{code=~"5.."}[5m])) / sum(rate(controlplane_requests_total[5m])) > 0.05
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Over 5 % of the requests fail. Read the servers' logs."

  - alert: ControlPlaneAuditEventsLost
    # notify: none, because it needs rates over time, and a survey has one sample
    expr: increase(apiserver_audit_error_total[10m]) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} cannot write its audit log. Check that disk."

  - alert: ControlPlaneNodeDown
    # notify: ProblemDetector, agent
    expr: up{job="controlplane-nodes"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The agent of {{ $labels.instance }} does not respond. Start it."

  - alert: ControlPlanePodsPending
    # notify: PodProblem
    expr: sum by (reason) (controlplane_pending_pods) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} pods are pending ({{ $labels.reason }}). Run `controlplane explain-pending`."

  - alert: ControlPlaneReconcileErrors
    # notify: none, because it needs rates over time; the workloads that it harms are posted
    expr: sum by (controller) (rate(controller_runtime_reconcile_errors_total[5m])) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.controller }} keeps failing. Read the Warning events and the leader's log."
