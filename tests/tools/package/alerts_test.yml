# Unit tests for the packaged alert rules: promtool test rules tests/tools/package/alerts_test.yml
# In `values`, "1x4" is five samples of 1, and "stale" is the marker that Prometheus writes when a series disappears.
rule_files: [../../../tools/package/prometheus-alerts.yml]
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
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader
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
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader
      - eval_time: 4m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader
      - eval_time: 10m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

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
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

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
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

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
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader
      - eval_time: 1h
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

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
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader
      - eval_time: 25h
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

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
            exp_annotations:
              summary: "a is unreachable"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-does-not-start-or-exits

  - name: pods are down in the job that scrapes all annotated pods
    interval: 1m
    input_series:
      - {series: 'up{job="kubernetes-pods", instance="seen"}', values: 1 0x3}
      - {series: 'lockd_is_leader{job="kubernetes-pods", instance="seen"}', values: 0 stale}
      - {series: 'up{job="kubernetes-pods", instance="new", app_kubernetes_io_name="lockd"}', values: _ 0x3}
      - {series: 'up{job="kubernetes-pods", instance="web", app_kubernetes_io_name="web"}', values: 1 0x3}
    alert_rule_test:
      - eval_time: 2m
        alertname: LockdNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: kubernetes-pods, instance: seen}
            exp_annotations:
              summary: "seen is unreachable"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-does-not-start-or-exits
          - exp_labels: {severity: warning, job: kubernetes-pods, instance: new, app_kubernetes_io_name: lockd}
            exp_annotations:
              summary: "new is unreachable"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-does-not-start-or-exits

  - name: in that job, a second cluster has never come up
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="kubernetes-pods", namespace="a", instance="a"}', values: 1x3}
      - {series: 'up{job="kubernetes-pods", namespace="b", instance="b", app_kubernetes_io_name="lockd"}', values: 0x3}
    alert_rule_test:
      - eval_time: 2m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: kubernetes-pods, namespace: b}
            exp_annotations:
              summary: "kubernetes-pods: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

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
            exp_annotations:
              summary: "lockd: the leader has lost contact with node 2"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-member-is-down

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
            exp_annotations:
              summary: "lockd: node 2 is 10001 entries behind"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind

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
            exp_annotations:
              summary: "a has seen 4 elections in 15 minutes"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#requests-are-slow-or-elections-are-frequent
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
            exp_annotations:
              summary: "a: the p99 disk sync time is 300ms"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-disk-is-slow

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
            exp_annotations:
              summary: "a is low on disk space and refuses new locks while it is the leader"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-disk-is-full-or-failing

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
            exp_annotations:
              summary: "a has detected that the replicas have different states"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#replicas-disagree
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
            exp_annotations:
              summary: "a is dropping audit log lines"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/security.md#audit-log
      - {eval_time: 70m, alertname: LockdAuditLinesDropped, exp_alerts: []}

  - name: the leader cannot grant locks
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="disk_full"}', values: 0 1x1 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="disk_full"}', values: 0x3}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdCannotGrant, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdCannotGrant
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a, code: disk_full}
            exp_annotations:
              summary: "lockd: the leader a cannot grant locks (disk_full)"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-disk-is-full-or-failing
      - {eval_time: 3m, alertname: LockdCannotGrant, exp_alerts: []}

  - name: a restored cluster is still in its delay
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="restore_delay"}', values: 1x3 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="restore_delay"}', values: 1x3 0}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdRestoreDelay
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd}
            exp_annotations:
              summary: "lockd: the restored cluster grants no locks yet; lockctl health names the command that ends the delay"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/backups.md#the-delay-after-a-restore
      - {eval_time: 4m, alertname: LockdRestoreDelay, exp_alerts: []}

  - name: a node is cut off
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="no_majority"}', values: 0 1x3 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="no_majority"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 2m, alertname: LockdNodeUnusable, exp_alerts: []}
      - eval_time: 3m
        alertname: LockdNodeUnusable
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: no_majority}
            exp_annotations:
              summary: "a runs but serves no clients (no_majority)"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind
      - {eval_time: 5m, alertname: LockdNodeUnusable, exp_alerts: []}

  - name: a node does not catch up
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="catching_up"}', values: 0 1x3 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="catching_up"}', values: 0 1 0x3}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdNodeUnusable
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: catching_up}
            exp_annotations:
              summary: "a runs but serves no clients (catching_up)"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind

  - name: a follower has no trunk to the leader
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="cannot_forward"}', values: 0 1x2 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="cannot_forward"}', values: 0 1 0x2}
    alert_rule_test:
      - eval_time: 2m
        alertname: LockdCannotForward
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: cannot_forward}
            exp_annotations:
              summary: "a cannot forward its clients to the leader"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-follower-cannot-forward
      - {eval_time: 4m, alertname: LockdCannotForward, exp_alerts: []}

  - name: two nodes lead
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x5}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 1 0 1x3}
    alert_rule_test:
      - {eval_time: 2m, alertname: LockdSeveralLeaders, exp_alerts: []}
      - eval_time: 3m
        alertname: LockdSeveralLeaders
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations:
              summary: "lockd: several nodes lead, so they belong to different clusters"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-nodes-belong-to-different-clusters

  - name: a peer belongs to another cluster
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="cluster_mismatch"}', values: 0 1x2 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="cluster_mismatch"}', values: 0x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdPeerRejected, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdPeerRejected
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: cluster_mismatch}
            exp_annotations:
              summary: "a and one of its peers reject each other (cluster_mismatch)"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-nodes-belong-to-different-clusters
      - {eval_time: 4m, alertname: LockdPeerRejected, exp_alerts: []}

  - name: a link works one way
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="peer_unreachable"}', values: 0 1x2 0}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdPeerUnreachable, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdPeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: peer_unreachable}
            exp_annotations:
              summary: "a cannot send to a peer that reaches it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-member-is-down
      - {eval_time: 4m, alertname: LockdPeerUnreachable, exp_alerts: []}

  - name: two followers cannot reach each other
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="b", code="member_down"}', values: 1x12}
      - {series: 'lockd_follower_connected{job="lockd", instance="a", node_id="2"}', values: 1x12}
      - {series: 'lockd_follower_connected{job="lockd", instance="a", node_id="3"}', values: 0x5 1x6}
    alert_rule_test:
      - {eval_time: 10m, alertname: LockdPartialPartition, exp_alerts: []}
      - eval_time: 11m
        alertname: LockdPartialPartition
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: b, code: member_down}
            exp_annotations:
              summary: "b cannot reach a member that the leader reaches"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-member-is-down

  - name: a disk hangs
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="disk_stalled"}', values: 0 1x2 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="disk_stalled"}', values: 0x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdDiskFailing, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdDiskFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: disk_stalled}
            exp_annotations:
              summary: "a cannot write to its disk (disk_stalled)"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-disk-is-full-or-failing
      - {eval_time: 4m, alertname: LockdDiskFailing, exp_alerts: []}

  - name: a disk stays slow, and another is slow only briefly
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="disk_slow"}', values: 0 1x2 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="disk_slow"}', values: 0 1 0x2}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdDiskTooSlowToLead, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdDiskTooSlowToLead
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: disk_slow}
            exp_annotations:
              summary: "the disk of a keeps exceeding --slow-disk-threshold"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-disk-is-slow
      - {eval_time: 4m, alertname: LockdDiskTooSlowToLead, exp_alerts: []}

  - name: a limit is reached
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="limit_reached"}', values: 0 1x1}
      - {series: 'lockd_problem{job="lockd", instance="b", code="limit_reached"}', values: 0 1x1}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdLimitReached, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdLimitReached
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd}
            exp_annotations:
              summary: "lockd: the cluster refuses requests at one of its limits; lockctl health names it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#cluster-limits

  - name: a limit is nearly reached
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="limit_near"}', values: 0 1x5}
      - {series: 'lockd_problem{job="lockd", instance="b", code="limit_near"}', values: 0 1x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: LockdLimitNear, exp_alerts: []}
      - eval_time: 6m
        alertname: LockdLimitNear
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd}
            exp_annotations:
              summary: "lockd: the cluster uses over 90% of one of its limits; lockctl health names it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#cluster-limits

  - name: a node refuses connections
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="connection_limit_reached"}', values: 0 1x1 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="connection_limit_reached"}', values: 0x3}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdConnectionsRefused, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdConnectionsRefused
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a, code: connection_limit_reached}
            exp_annotations:
              summary: "a refuses new connections (connection_limit_reached)"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#connections
      - {eval_time: 3m, alertname: LockdConnectionsRefused, exp_alerts: []}

  - name: a node has few connections left
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="connection_limit_near"}', values: 0 1x6 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="connection_limit_near"}', values: 0x8}
    alert_rule_test:
      - {eval_time: 5m, alertname: LockdConnectionsNearLimit, exp_alerts: []}
      - eval_time: 6m
        alertname: LockdConnectionsNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: connection_limit_near}
            exp_annotations:
              summary: "a uses over 90% of its client connections"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/sizing.md#connections
      - {eval_time: 8m, alertname: LockdConnectionsNearLimit, exp_alerts: []}

  - name: a certificate is not renewed
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="certificate_expiring"}', values: 0 1x2 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="certificate_expiring"}', values: 0x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdCertificateExpiring, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: certificate_expiring}
            exp_annotations:
              summary: "the certificate of a is due for renewal"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      - {eval_time: 4m, alertname: LockdCertificateExpiring, exp_alerts: []}

  - name: a client connects once with a certificate that is due
    interval: 10m
    input_series:
      - {series: 'lockd_expiring_client_handshakes_total{job="lockd", instance="a"}', values: 0 0 1x7}
    alert_rule_test:
      - {eval_time: 10m, alertname: LockdClientCertificateExpiring, exp_alerts: []}
      - eval_time: 20m
        alertname: LockdClientCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations:
              summary: "a client's certificate is due for renewal; the log of a names it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      - {eval_time: 80m, alertname: LockdClientCertificateExpiring, exp_alerts: []}

  - name: of two one-hour certificates, only one is renewed
    interval: 1m
    input_series:
      - {series: 'lockd_certificate_expiry_timestamp_seconds{job="lockd", instance="a"}', values: 3600x70}
      - {series: 'lockd_certificate_expiry_timestamp_seconds{job="lockd", instance="b"}', values: 3600x39 6000x30}
      - {series: 'lockd_certificate_expiry_timestamp_seconds{job="lockd", instance="c"}', values: 0x70}
    alert_rule_test:
      - {eval_time: 54m, alertname: LockdCertificateExpired, exp_alerts: []}
      - eval_time: 56m
        alertname: LockdCertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a}
            exp_annotations:
              summary: "the certificate of a has expired, or will within 5 minutes"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#renewing-certificates

  - name: a CA certificate is not renewed
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="authority_expiring"}', values: 0 1x2 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="authority_expiring"}', values: 0x4}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdAuthorityExpiring, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdAuthorityExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: authority_expiring}
            exp_annotations:
              summary: "the CA certificate of a is due for renewal"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry
      - {eval_time: 4m, alertname: LockdAuthorityExpiring, exp_alerts: []}

  - name: of two one-hour CA certificates, only one is renewed
    interval: 1m
    input_series:
      - {series: 'lockd_authority_expiry_timestamp_seconds{job="lockd", instance="a"}', values: 3600x70}
      - {series: 'lockd_authority_expiry_timestamp_seconds{job="lockd", instance="b"}', values: 3600x39 6000x30}
      - {series: 'lockd_authority_expiry_timestamp_seconds{job="lockd", instance="c"}', values: 0x70}
    alert_rule_test:
      - {eval_time: 54m, alertname: LockdAuthorityExpired, exp_alerts: []}
      - eval_time: 56m
        alertname: LockdAuthorityExpired
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a}
            exp_annotations:
              summary: "the CA certificate of a has expired, or will within 5 minutes"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#renewing-certificates

  - name: a node's certificate is revoked, and a list expires
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="certificate_revoked"}', values: 0 1x6}
      - {series: 'lockd_problem{job="lockd", instance="a", code="revocation_list_expired"}', values: 0 1x6}
    alert_rule_test:
      - {eval_time: 0m, alertname: LockdCertificateRevoked, exp_alerts: []}
      - eval_time: 1m
        alertname: LockdCertificateRevoked
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a, code: certificate_revoked}
            exp_annotations:
              summary: "the certificate of a is revoked"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#revoking-a-certificate
      - {eval_time: 5m, alertname: LockdRevocationListExpired, exp_alerts: []}
      - eval_time: 6m
        alertname: LockdRevocationListExpired
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: revocation_list_expired}
            exp_annotations:
              summary: "a has an expired revocation list, and may miss new revocations"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#expiry

  - name: new TLS files are rejected
    interval: 1m
    input_series:
      - {series: 'lockd_tls_files_rejected{job="lockd", instance="a"}', values: 1 0 1x3}
    alert_rule_test:
      - {eval_time: 3m, alertname: LockdTlsFilesRejected, exp_alerts: []}
      - eval_time: 4m
        alertname: LockdTlsFilesRejected
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations:
              summary: "a cannot use its changed TLS files, and keeps the previous ones"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#a-wrong-file-replaces-nothing

  - name: plain clients remain under --tls optional
    interval: 1m
    input_series:
      - {series: 'lockd_plain_connections{job="lockd", instance="a"}', values: 2x60}
      - {series: 'lockd_certificate_expiry_timestamp_seconds{job="lockd", instance="a"}', values: 99999x60}
      - {series: 'lockd_plain_connections{job="lockd", instance="b"}', values: 2x60}
      - {series: 'lockd_certificate_expiry_timestamp_seconds{job="lockd", instance="b"}', values: 0x60}
    alert_rule_test:
      - {eval_time: 59m, alertname: LockdPlainConnections, exp_alerts: []}
      - eval_time: 60m
        alertname: LockdPlainConnections
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations:
              summary: "a has a certificate, but still serves clients without TLS"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/certificates.md#enabling-tls-on-a-running-cluster

  - name: a quota refuses requests
    interval: 1m
    input_series:
      - {series: 'lockd_quota_refusals_total{job="lockd", instance="a"}', values: 0 0 3x20}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdQuotaRefusals, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdQuotaRefusals
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd}
            exp_annotations:
              summary: "lockd: a principal has reached a quota; lockctl usage names it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/quotas.md
      - {eval_time: 15m, alertname: LockdQuotaRefusals, exp_alerts: []}

  - name: a policy override is left in place
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="policy_override"}', values: 0 1x16 0}
      - {series: 'lockd_problem{job="lockd", instance="b", code="policy_override"}', values: 0x18}
    alert_rule_test:
      - {eval_time: 15m, alertname: LockdPolicyOverride, exp_alerts: []}
      - eval_time: 16m
        alertname: LockdPolicyOverride
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: policy_override}
            exp_annotations:
              summary: "a still runs with --policy-override"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/security.md#recovering-from-a-lockout
      - {eval_time: 18m, alertname: LockdPolicyOverride, exp_alerts: []}

  - name: one of two clusters in the same job dies
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", namespace="eu", instance="a"}', values: 1 stale}
      - {series: 'up{job="lockd", namespace="eu", instance="a"}', values: 1 0x4}
      - {series: 'lockd_is_leader{job="lockd", namespace="us", instance="b"}', values: 1x5}
      - {series: 'up{job="lockd", namespace="us", instance="b"}', values: 1x5}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, namespace: eu}
            exp_annotations:
              summary: "lockd: the cluster has no leader and cannot grant locks"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#the-cluster-has-no-leader

  - name: the nodes are in contact, but something does not work
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="member_stalled"}', values: 0 1 1}
      - {series: 'lockd_problem{job="lockd", instance="a", code="address_unreachable"}', values: 0 1 1}
      - {series: 'lockd_problem{job="lockd", instance="a", code="failover_slow"}', values: 0 1 1}
      - {series: 'lockd_problem{job="lockd", instance="a", code="files_missing"}', values: 0 1 1}
      - {series: 'lockd_problem{job="lockd", instance="a", code="log_deleted"}', values: 0 1 1}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdFollowerStalled, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdFollowerStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: member_stalled}
            exp_annotations:
              summary: "a follower of a stores no entries; lockctl health names it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-node-is-behind
      - {eval_time: 1m, alertname: LockdAddressUnreachable, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdAddressUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: address_unreachable}
            exp_annotations:
              summary: "a reports a client address that does not work; lockctl health names it"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-client-address-is-unreachable
      - {eval_time: 1m, alertname: LockdFailoverSlow, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdFailoverSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: failover_slow}
            exp_annotations:
              summary: "a failover from a would take long enough to stop jobs"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-failover-would-be-slow
      - {eval_time: 1m, alertname: LockdFilesMissing, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdFilesMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a, code: files_missing}
            exp_annotations:
              summary: "data files of a were deleted or replaced"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#files-were-deleted
      - {eval_time: 1m, alertname: LockdLogDeleted, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdLogDeleted
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a, code: log_deleted}
            exp_annotations:
              summary: "a logs to a deleted file"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#files-were-deleted

  - name: the age of a backup outlasts its node
    interval: 1m
    input_series:
      - {series: 'lockd_last_backup_timestamp_seconds{job="lockd", instance="a"}', values: -172700 stale}  # Tests begin at time 0.
      - {series: 'lockd_last_backup_timestamp_seconds{job="lockd-test", instance="b"}', values: 0x2}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdBackupOld, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd}
            exp_annotations:
              summary: "lockd: the last backup is over two days old"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/backups.md#daily-backups

  - name: a cluster never had a backup, and a short outage does not hide that
    interval: 4m
    input_series:
      - {series: 'lockd_last_backup_timestamp_seconds{job="lockd", instance="a"}', values: 0x300 _x5 0x420}
      - {series: 'lockd_last_backup_timestamp_seconds{job="saved", instance="b"}', values: 0x730}
      - {series: 'lockd_last_backup_timestamp_seconds{job="saved", instance="c"}', values: 0x360 86400x370}
      - {series: 'lockd_last_backup_timestamp_seconds{job="retired", instance="d"}', values: 0x300 stale}
    alert_rule_test:
      - {eval_time: 47h, alertname: LockdNoBackup, exp_alerts: []}
      - eval_time: 48h
        alertname: LockdNoBackup
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd}
            exp_annotations:
              summary: "lockd: no node knows of a backup"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/backups.md#daily-backups

  - name: problems outlast the counters that first showed them
    interval: 1m
    input_series:
      - {series: 'lockd_problem{job="lockd", instance="a", code="audit_failing"}', values: 1x3}
      - {series: 'lockd_problem{job="lockd", instance="a", code="states_differ"}', values: 1x3}
    alert_rule_test:
      - eval_time: 3m
        alertname: LockdAuditLinesDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, instance: a}
            exp_annotations:
              summary: "a is dropping audit log lines"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/security.md#audit-log
      - eval_time: 3m
        alertname: LockdStatesDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: lockd, instance: a}
            exp_annotations:
              summary: "a has detected that the replicas have different states"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#replicas-disagree

  - name: a job is missing after 26 hours, and stays so when its marker expires, until it succeeds
    interval: 5m
    input_series:
      # Successes at 1 min and 27 h. The first marker expires at 26.5 h. Node b is down by then, and returns with old state.
      - {series: 'lockd_job_last_success_timestamp_seconds{job="lockd", instance="a", name="report"}', values: 60x317 0x5 97200x2}
      - {series: 'lockd_job_last_success_timestamp_seconds{job="lockd", instance="b", name="report"}', values: 60x310 _x13 60x2}
    alert_rule_test:
      - {eval_time: 26h, alertname: LockdJobMissing, exp_alerts: []}
      - eval_time: 26h10m
        alertname: LockdJobMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, name: report}
            exp_annotations:
              summary: "lockd: the job report has no recent success"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#scheduled-jobs
      - eval_time: 26h55m
        alertname: LockdJobMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, name: report}
            exp_annotations:
              summary: "lockd: the job report has no recent success"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#scheduled-jobs
      - {eval_time: 27h5m, alertname: LockdJobMissing, exp_alerts: []}

  - name: a failed job counts only on the leader, and if no retry succeeds soon
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x30}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0x30}
      - {series: 'lockd_job_failed{job="lockd", instance="a", name="report"}', values: 1x20 0x9}
      - {series: 'lockd_job_failed{job="lockd", instance="a", name="retried"}', values: 1x10 0x19}
      - {series: 'lockd_job_failed{job="lockd", instance="b", name="report"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 10m, alertname: LockdJobFailed, exp_alerts: []}
      - eval_time: 16m
        alertname: LockdJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, name: report}
            exp_annotations:
              summary: "lockd: the last run of the job report has failed"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#scheduled-jobs
      - {eval_time: 25m, alertname: LockdJobFailed, exp_alerts: []}

  - name: a long hold counts only on the leader, and below a configured prefix
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x2}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0x2}
      - {series: 'lockd_prefix_oldest_hold_seconds{job="lockd", instance="a", prefix=""}', values: 9000x2}
      - {series: 'lockd_prefix_oldest_hold_seconds{job="lockd", instance="a", prefix="jobs/"}', values: 3600 3660 0}
      - {series: 'lockd_prefix_oldest_hold_seconds{job="lockd", instance="b", prefix="jobs/"}', values: 3600 3660 3660}
    alert_rule_test:
      - {eval_time: 0m, alertname: LockdLongHold, exp_alerts: []}
      - eval_time: 1m
        alertname: LockdLongHold
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, prefix: jobs/}
            exp_annotations:
              summary: "lockd: a lock below jobs/ has been held for 1h 1m 0s"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/troubleshooting.md#a-lock-is-stuck
      - {eval_time: 2m, alertname: LockdLongHold, exp_alerts: []}

  - name: fewer shards than usual are held, although a follower still has the old number
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x60}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0x60}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="a", prefix="orders/shards/"}', values: 64x19 63x29 64x10}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="b", prefix="orders/shards/"}', values: 64x60}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="a", prefix="jobs/"}', values: 9x19 0x40}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="a", prefix=""}', values: 9x19 0x40}
    alert_rule_test:
      - {eval_time: 21m, alertname: LockdShardsUnowned, exp_alerts: []}
      - eval_time: 22m
        alertname: LockdShardsUnowned
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, prefix: orders/shards/}
            exp_annotations:
              summary: "lockd: shards below orders/shards/ have no owner; 63 are held"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#shards-and-queues
      - eval_time: 49m
        alertname: LockdShardsUnowned
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, prefix: orders/shards/}
            exp_annotations:
              summary: "lockd: shards below orders/shards/ have no owner; 63 are held"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#shards-and-queues
      - {eval_time: 50m, alertname: LockdShardsUnowned, exp_alerts: []}

  - name: no shard has ever been held
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x5}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="a", prefix="orders/shards/"}', values: 0x3 64x1}
    alert_rule_test:
      - {eval_time: 1m, alertname: LockdShardsUnowned, exp_alerts: []}
      - eval_time: 2m
        alertname: LockdShardsUnowned
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, prefix: orders/shards/}
            exp_annotations:
              summary: "lockd: shards below orders/shards/ have no owner; 0 are held"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#shards-and-queues
      - {eval_time: 4m, alertname: LockdShardsUnowned, exp_alerts: []}

  - name: a hand-over of shards, a sample that is too high, and a lagging or restarted follower raise no alert
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x40}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: 0x40}
      - {series: 'lockd_is_leader{job="lockd", instance="c"}', values: 0x40}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="a", prefix="orders/shards/"}', values: 64x19 66 64x4 48 61 64x12}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="b", prefix="orders/shards/"}', values: 64x9 40x30}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="c", prefix="orders/shards/"}', values: 64x9 stale _x4 0x24}
    alert_rule_test:
      - {eval_time: 24m, alertname: LockdShardsUnowned, exp_alerts: []}
      - {eval_time: 27m, alertname: LockdShardsUnowned, exp_alerts: []}
      - {eval_time: 28m, alertname: LockdShardsUnowned, exp_alerts: []}
      - {eval_time: 40m, alertname: LockdShardsUnowned, exp_alerts: []}

  - name: the usual number of shards survives a change to a leader without history
    interval: 1m
    input_series:
      - {series: 'lockd_is_leader{job="lockd", instance="a"}', values: 1x19 stale}
      - {series: 'lockd_is_leader{job="lockd", instance="b"}', values: _x20 1x10}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="a", prefix="orders/shards/"}', values: 64x19 stale}
      - {series: 'lockd_prefix_held_locks{job="lockd", instance="b", prefix="orders/shards/"}', values: _x20 48x10}
    alert_rule_test:
      - {eval_time: 21m, alertname: LockdShardsUnowned, exp_alerts: []}
      - eval_time: 23m
        alertname: LockdShardsUnowned
        exp_alerts:
          - exp_labels: {severity: warning, job: lockd, prefix: orders/shards/}
            exp_annotations:
              summary: "lockd: shards below orders/shards/ have no owner; 48 are held"
              runbook_url: file:///usr/share/doc/lockd/docs/operations/monitoring.md#shards-and-queues
