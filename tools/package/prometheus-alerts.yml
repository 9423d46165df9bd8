# Alert rules for lockd. Each runbook_url leads to the remedy in the installed manual.
# A target counts as a node if its job starts with "lockd", if it has the label of the Kubernetes manifest, or if it has
# served lockd's metrics in the last day. Clusters may share a job if their targets differ in `namespace` or `cluster`.
groups:
  - name: lockd
    rules:
      # Dead nodes export no metrics, and service discovery may drop their `up` series too. The first half therefore
      # takes every cluster that was seen in the last day or has an unreachable target, and removes those with a
      # reachable leader. The second half fires, without a job label, if no cluster is known at all.
      - alert: LockdNoLeader
        expr: |
          (
            group by (job, namespace, cluster) (
              last_over_time(lockd_is_leader[1d]) or (up{job=~"lockd.*"} or up{app_kubernetes_io_name="lockd"}) == 0
            )
            unless on (job, namespace, cluster) (lockd_is_leader == 1 unless on (job, namespace, cluster, instance) up == 0)
          )
          or (absent_over_time(lockd_is_leader[1d]) unless on () (up{job=~"lockd.*"} or up{app_kubernetes_io_name="lockd"}) == 0)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.job "lockd" }}: the cluster has no leader and cannot grant locks'
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader
      - alert: LockdNodeDown
        expr: (up{job=~"lockd.*"} or up{app_kubernetes_io_name="lockd"} or (up and last_over_time(lockd_is_leader[1d]))) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-does-not-start-or-exits
      - alert: LockdFollowerGone
        expr: lockd_follower_connected == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the leader has lost contact with node {{ $labels.node_id }}"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-member-is-down
      - alert: LockdFollowerBehind
        expr: lockd_follower_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: node {{ $labels.node_id }} is {{ $value }} entries behind"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind
      - alert: LockdFollowerStalled
        expr: lockd_problem{code="member_stalled"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a follower of {{ $labels.instance }} stores no entries; lockctl health names it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind
      - alert: LockdAddressUnreachable
        expr: lockd_problem{code="address_unreachable"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a client address that does not work; lockctl health names it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-client-address-is-unreachable
      - alert: LockdFailoverSlow
        expr: lockd_problem{code="failover_slow"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a failover from {{ $labels.instance }} would take long enough to stop jobs"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-failover-would-be-slow
      - alert: LockdFilesMissing
        expr: lockd_problem{code="files_missing"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "data files of {{ $labels.instance }} were deleted or replaced"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#files-were-deleted
      - alert: LockdLogDeleted
        expr: lockd_problem{code="log_deleted"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} logs to a deleted file"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#files-were-deleted
      # A node forgets its last backup when it restarts.
      - alert: LockdBackupOld
        expr: time() - max by (job, namespace, cluster) (max_over_time(lockd_last_backup_timestamp_seconds[30d]) != 0) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the last backup is over two days old"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/backups.md#daily-backups
      # Two days allow for a new cluster or a restart of its nodes. The range bridges failed scrapes.
      - alert: LockdNoBackup
        expr: max by (job, namespace, cluster) (max_over_time(lockd_last_backup_timestamp_seconds[1h])) == 0
        for: 2d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: no node knows of a backup"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/backups.md#daily-backups
      - alert: LockdManyElections
        expr: changes(lockd_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value }} elections in 15 minutes"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#requests-are-slow-or-elections-are-frequent
      - alert: LockdSlowDisk
        expr: histogram_quantile(0.99, rate(lockd_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the p99 disk sync time is {{ $value | humanizeDuration }}"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-disk-is-slow
      - alert: LockdDiskLow
        expr: lockd_disk_is_low == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space and refuses new locks while it is the leader"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-disk-is-full-or-failing
      - alert: LockdStatesDiffer
        expr: increase(lockd_digest_alarms_total[1h]) > 0 or max without (code) (lockd_problem{code="states_differ"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has detected that the replicas have different states"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#replicas-disagree
      - alert: LockdAuditLinesDropped
        expr: increase(lockd_audit_lines_dropped_total[1h]) > 0 or max without (code) (lockd_problem{code="audit_failing"}) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is dropping audit log lines"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/security.md#audit-log
      - alert: LockdCannotGrant
        expr: lockd_problem{code=~"commits_stalled|disk_full"} == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: the leader {{ $labels.instance }} cannot grant locks ({{ $labels.code }})"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-disk-is-full-or-failing
      - alert: LockdRestoreDelay
        expr: max by (job, namespace, cluster) (lockd_problem{code="restore_delay"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the restored cluster grants no locks yet; lockctl health names the command that ends the delay"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/backups.md#the-delay-after-a-restore
      - alert: LockdNodeUnusable
        expr: lockd_problem{code=~"loading|not_joined|no_leader|no_majority|catching_up|level_too_low"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs but serves no clients ({{ $labels.code }})"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind
      - alert: LockdCannotForward
        expr: lockd_problem{code="cannot_forward"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot forward its clients to the leader"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-follower-cannot-forward
      # This also reveals two clusters in one scrape job, where the leader of one would hide the death of the other.
      - alert: LockdSeveralLeaders
        expr: sum by (job, namespace, cluster) (lockd_is_leader) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: several nodes lead, so they belong to different clusters"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-nodes-belong-to-different-clusters
      - alert: LockdPeerRejected
        expr: lockd_problem{code=~"peer_rejected|cluster_mismatch"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} and one of its peers reject each other ({{ $labels.code }})"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-nodes-belong-to-different-clusters
      - alert: LockdPeerUnreachable
        expr: lockd_problem{code="peer_unreachable"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot send to a peer that reaches it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-member-is-down
      - alert: LockdPartialPartition
        expr: |
          lockd_problem{code="member_down"} == 1
          and on (job, namespace, cluster) (min by (job, namespace, cluster) (lockd_follower_connected) == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a member that the leader reaches"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-member-is-down
      - alert: LockdDiskFailing
        expr: lockd_problem{code=~"snapshot_failed|disk_stalled"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk ({{ $labels.code }})"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-disk-is-full-or-failing
      - alert: LockdDiskTooSlowToLead
        expr: lockd_problem{code="disk_slow"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} keeps exceeding --slow-disk-threshold"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-disk-is-slow
      - alert: LockdLimitReached
        expr: max by (job, namespace, cluster) (lockd_problem{code="limit_reached"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: the cluster refuses requests at one of its limits; lockctl health names it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#cluster-limits
      - alert: LockdLimitNear
        expr: max by (job, namespace, cluster) (lockd_problem{code="limit_near"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the cluster uses over 90% of one of its limits; lockctl health names it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#cluster-limits
      - alert: LockdConnectionsRefused
        expr: lockd_problem{code=~"accept_failed|connection_limit_reached"} == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses new connections ({{ $labels.code }})"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#connections
      - alert: LockdConnectionsNearLimit
        expr: lockd_problem{code="connection_limit_near"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of its client connections"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#connections
      # The node scales this warning to the lifetime of the certificate, which may be an hour or ten years.
      - alert: LockdCertificateExpiring
        expr: lockd_problem{code="certificate_expiring"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.instance }} is due for renewal"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      # The metric is 0 on a node without TLS.
      - alert: LockdCertificateExpired
        expr: (lockd_certificate_expiry_timestamp_seconds > 0) - time() < 300
        labels: {severity: critical}
        annotations:
          summary: "the certificate of {{ $labels.instance }} has expired, or will within 5 minutes"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#renewing-certificates
      - alert: LockdClientCertificateExpiring
        expr: increase(lockd_expiring_client_handshakes_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a client's certificate is due for renewal; the log of {{ $labels.instance }} names it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      - alert: LockdAuthorityExpiring
        expr: lockd_problem{code="authority_expiring"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the CA certificate of {{ $labels.instance }} is due for renewal"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      - alert: LockdAuthorityExpired
        expr: (lockd_authority_expiry_timestamp_seconds > 0) - time() < 300
        labels: {severity: critical}
        annotations:
          summary: "the CA certificate of {{ $labels.instance }} has expired, or will within 5 minutes"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#renewing-certificates
      - alert: LockdCertificateRevoked
        expr: lockd_problem{code="certificate_revoked"} == 1
        labels: {severity: critical}
        annotations:
          summary: "the certificate of {{ $labels.instance }} is revoked"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#revoking-a-certificate
      - alert: LockdRevocationListExpired
        expr: lockd_problem{code="revocation_list_expired"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has an expired revocation list, and may miss new revocations"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      - alert: LockdTlsFilesRejected
        expr: lockd_tls_files_rejected == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its changed TLS files, and keeps the previous ones"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#a-wrong-file-replaces-nothing
      - alert: LockdPlainConnections
        expr: lockd_plain_connections > 0 and lockd_certificate_expiry_timestamp_seconds > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a certificate, but still serves clients without TLS"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#enabling-tls-on-a-running-cluster
      # A sample: adapt the limit to each of your --metric-prefixes. The empty prefix is left out, because elected
      # leaders hold their locks for days. Only the leader counts, because a follower's state may be old.
      - alert: LockdLongHold
        expr: |
          max by (job, namespace, cluster, prefix) (
            lockd_prefix_oldest_hold_seconds{prefix!=""} and on (job, namespace, cluster, instance) lockd_is_leader == 1
          ) > 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a lock below {{ $labels.prefix }} has been held for {{ $value | humanizeDuration }}"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-lock-is-stuck
      # For each of your --metric-prefixes that ends in "shards/". The rule estimates the number of shards as the 0.9
      # quantile of the last day, and at least 1. It therefore fires for most of a day after you reduce that number, and
      # misses shards that never had an owner. To use the exact number, name your prefix in the first selector, as in
      # prefix="orders/shards/", and replace clamp_min(...) by the number. Only the leader counts, as above.
      - alert: LockdShardsUnowned
        expr: |
          max by (job, namespace, cluster, prefix) (
            lockd_prefix_held_locks{prefix=~".*shards/"} and on (job, namespace, cluster, instance) lockd_is_leader == 1
          ) < clamp_min(
            quantile_over_time(0.9, max by (job, namespace, cluster, prefix) (
              lockd_prefix_held_locks{prefix=~".*shards/"} and on (job, namespace, cluster, instance) lockd_is_leader == 1
            )[1d:1m]), 1
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: shards below {{ $labels.prefix }} have no owner; {{ $value }} are held"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#shards-and-queues
      # A sample for daily jobs: adapt the limit to each of your --metric-jobs. If a job has never succeeded, or its last
      # marker has expired, the metric is 0 and the alert fires too.
      - alert: LockdJobMissing
        expr: time() - max by (job, namespace, cluster, name) (lockd_job_last_success_timestamp_seconds) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the job {{ $labels.name }} has no recent success"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#scheduled-jobs
      # The delay gives another host time to repeat the run.
      - alert: LockdJobFailed
        expr: |
          max by (job, namespace, cluster, name) (
            lockd_job_failed and on (job, namespace, cluster, instance) lockd_is_leader == 1
          ) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the last run of the job {{ $labels.name }} has failed"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#scheduled-jobs
      - alert: LockdQuotaRefusals
        expr: sum by (job, namespace, cluster) (increase(lockd_quota_refusals_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a principal has reached a quota; lockctl usage names it"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/quotas.md
      - alert: LockdPolicyOverride
        expr: lockd_problem{code="policy_override"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still runs with --policy-override"
          runbook_url: file:///usr/share/doc/lockd/docs/operations/security.md#recovering-from-a-lockout
