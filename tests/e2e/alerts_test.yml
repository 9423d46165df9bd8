# Unit tests for the packaged alert rules: promtool test rules tests/e2e/alerts_test.yml
# In `values`, "1x4" is five samples of 1, and "stale" is the marker that Prometheus writes when a series disappears.
rule_files: [../../tools/package/prometheus-alerts.yml]
evaluation_interval: 1m

tests:
  - name: the nodes run without a leader
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1 1 0 0 1}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdNoLeader, exp_alerts: []}
      - {eval_time: 2m, alertname: LockdNoLeader, exp_alerts: []}
      - eval_time: 3m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}
      - {eval_time: 4m, alertname: LockdNoLeader, exp_alerts: []}

  - name: one node is down and another leads
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1 stale}
      - {series: 'up{job="lockd", instance="a"}', values: 1 0x4}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0 1x4}
      - {series: 'up{job="lockd", instance="b"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: LockdNoLeader, exp_alerts: []}

  - name: the alert keeps firing when the last node dies
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1 stale}
      - {series: 'up{job="lockd", instance="a"}', values: 1 0x10}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0x3 stale}
      - {series: 'up{job="lockd", instance="b"}', values: 1x3 0x7}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}
      - eval_time: 4m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}
      - eval_time: 10m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}

  - name: the last sample of a dead leader does not count
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1 1}
      - {series: 'up{job="lockd", instance="a"}', values: 1 1 0x3}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}

  - name: no node has ever been reachable
    interval: 1m
    input_series:
      - {series: 'up{job="lockd", instance="a"}', values: 0x3}
      - {series: 'up{job="lockd", instance="b"}', values: 0x3}
    alert_rule_test:
      - eval_time: 2m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}

  - name: service discovery drops one of two clusters
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1 1 stale}
      - {series: 'up{job="lockd", instance="a"}', values: 1 1 stale}
      - {series: 'lockd_is_leader{job="lockd-eu", instance="b"}', values: 1x60}
      - {series: 'up{job="lockd-eu", instance="b"}', values: 1x60}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdNoLeader, exp_alerts: []}
      - eval_time: 3m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}
      - eval_time: 1h
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}

  - name: service discovery drops the only cluster for more than a day
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1 1 stale}
      - {series: 'up{job="lockd", instance="a"}', values: 1 1 stale}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}
      - eval_time: 25h
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "lockd: the cluster has no leader and cannot grant locks"}

  - name: a healthy cluster under another job name
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="locks", instance="a"}', values: 1x5}
      - {series: 'up{job="locks", instance="a"}', values: 1x5}
      - {series: 'up{job="web", instance="b"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: LockdNoLeader, exp_alerts: []}

  - name: a node is down
    interval: 1m
    input_series:
      - {series: 'up{job="lockd", instance="a"}', values: 1 0x3}
      - {series: 'up{job="lockd", instance="b"}', values: 1x4}
      - {series: 'up{job="web", instance="c"}', values: 0x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdNodeDown, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations: {summary: "a is unreachable"}

  - name: a follower is disconnected
    interval: 1m
    input_series:
      - {series: 'lockd_follower_connected{job="lockd", instance="a", node_id="2"}', values: 1 0x3}
      - {series: 'lockd_follower_connected{job="lockd", instance="a", node_id="3"}', values: 1x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdFollowerGone, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdFollowerGone
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, node_id: "2"}
            exp_annotations: {summary: "lockd: the leader has lost contact with node 2"}

  - name: a follower lags
    interval: 1m
    input_series:
      - {series: 'lockd_follower_lag_entries{job="lockd", instance="a", node_id="2"}', values: 10001x6}
      - {series: 'lockd_follower_lag_entries{job="lockd", instance="a", node_id="3"}', values: 10000x6}
    alert_rule_test:
      - {eval_time: 4m, alertname: LockdFollowerBehind, exp_alerts: []}
      - eval_time: 5m
        alertname: LockdFollowerBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, node_id: "2"}
            exp_annotations: {summary: "lockd: node 2 is 10001 entries behind"}

  - name: elections are frequent
    interval: 1m
    input_series:
      - {series: 'lockd_term{job="lockd", instance="a"}', values: 1 2 3 4 5x20}
    alert_rule_test:
      - {eval_time: 3m, alertname: LockdManyElections, exp_alerts: []}
      - eval_time: 4m
        alertname: LockdManyElections
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations: {summary: "a has seen 4 elections in 15 minutes"}
      - {eval_time: 20m, alertname: LockdManyElections, exp_alerts: []}

  - name: a disk is slow
    interval: 1m
    input_series:
      - {series: 'lockd_sync_seconds_bucket{job="lockd", instance="a", le="0.1"}', values: 0+98x10}
      - {series: 'lockd_sync_seconds_bucket{job="lockd", instance="a", le="0.5"}', values: 0+100x10}
      - {series: 'lockd_sync_seconds_bucket{job="lockd", instance="a", le="+Inf"}', values: 0+100x10}
      - {series: 'lockd_sync_seconds_bucket{job="lockd", instance="b", le="0.1"}', values: 0+100x10}
      - {series: 'lockd_sync_seconds_bucket{job="lockd", instance="b", le="0.5"}', values: 0+100x10}
      - {series: 'lockd_sync_seconds_bucket{job="lockd", instance="b", le="+Inf"}', values: 0+100x10}
    alert_rule_test:
      - {eval_time: 4m, alertname: LockdSlowDisk, exp_alerts: []}
      - eval_time: 10m
        alertname: LockdSlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations: {summary: "a: the p99 disk sync time is 300ms"}

  - name: a disk is nearly full
    interval: 1m
    input_series:
      - {series: 'lockd_disk_is_low{job="lockd", instance="a"}', values: 0 1}
    alert_rule_test:
      - {eval_time: 0m, alertname: LockdDiskLow, exp_alerts: []}
      - eval_time: 1m
        alertname: LockdDiskLow
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a}
            exp_annotations: {summary: "a is low on disk space and refuses new locks while it is the leader"}

  - name: the replicas differ
    interval: 1m
    input_series:
      - {series: 'lockd_digest_alarms_total{job="lockd", instance="a"}', values: 0 0 1x70}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdStatesDiffer, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdStatesDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a}
            exp_annotations: {summary: "a has detected that the replicas have different states"}
      - {eval_time: 70m, alertname: LockdStatesDiffer, exp_alerts: []}

  - name: audit lines are dropped
    interval: 1m
    input_series:
      - {series: 'lockd_audit_lines_dropped_total{job="lockd", instance="a"}', values: 0 0 5x70}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdAuditLinesDropped, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdAuditLinesDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations: {summary: "a is dropping audit log lines"}
      - {eval_time: 70m, alertname: LockdAuditLinesDropped, exp_alerts: []}
