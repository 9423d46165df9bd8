# Alert rules for lockd. docs/operations/monitoring.md links each alert to its remedy.
# Use one scrape job per cluster, with a name that starts with "lockd".
groups:
  - name: lockd
    rules:
      # Dead nodes export no metrics, and service discovery may drop their `up` series too. The first half therefore
      # takes every cluster that was seen in the last day or has an unreachable target, and removes those with a
      # reachable leader. The second half fires, without a job label, if no cluster is known at all.
      - alert: LockdNoLeader
        expr: |
          (
            group by (job) (last_over_time(lockd_is_leader[1d]) or up{job=~"lockd.*"} == 0)
            unless on (job) (lockd_is_leader == 1 unless on (job, instance) up == 0)
          )
          or (absent_over_time(lockd_is_leader[1d]) unless on () up{job=~"lockd.*"} == 0)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.job "lockd" }}: the cluster has no leader and cannot grant locks'
      - alert: LockdNodeDown
        expr: up{job=~"lockd.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
      - alert: LockdFollowerGone
        expr: lockd_follower_connected == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the leader has lost contact with node {{ $labels.node_id }}"
      - alert: LockdFollowerBehind
        expr: lockd_follower_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: node {{ $labels.node_id }} is {{ $value }} entries behind"
      - alert: LockdManyElections
        expr: changes(lockd_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value }} elections in 15 minutes"
      - alert: LockdSlowDisk
        expr: histogram_quantile(0.99, rate(lockd_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the p99 disk sync time is {{ $value | humanizeDuration }}"
      - alert: LockdDiskLow
        expr: lockd_disk_is_low == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space and refuses new locks while it is the leader"
      - alert: LockdStatesDiffer
        expr: increase(lockd_digest_alarms_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has detected that the replicas have different states"
      - alert: LockdAuditLinesDropped
        expr: increase(lockd_audit_lines_dropped_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is dropping audit log lines"
