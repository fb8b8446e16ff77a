# Run with: promtool test rules rules.test.yaml
rule_files:
  - rules.yaml
evaluation_interval: 15s

tests:
  - name: a healthy cluster with two applications raises nothing
    interval: 1m
    input_series:
      - { series: 'up{job="settee", instance="a", settee_cluster="settee"}', values: 1x20 }
      - { series: 'up{job="settee", instance="b", settee_cluster="settee"}', values: 1x20 }
      - { series: 'up{job="settee", instance="c", settee_cluster="settee"}', values: 1x20 }
      - {
          series: 'settee_ready{job="settee", instance="a", settee_cluster="settee"}',
          values: 1x20,
        }
      - {
          series: 'settee_ready{job="settee", instance="b", settee_cluster="settee"}',
          values: 1x20,
        }
      - {
          series: 'settee_ready{job="settee", instance="c", settee_cluster="settee"}',
          values: 1x20,
        }
      - { series: 'settee_ready{job="order", instance="o", settee_cluster="settee"}', values: 1x20 }
      - { series: 'settee_ready{job="mail", instance="m", settee_cluster="settee"}', values: 0x20 }
      - series: settee_cluster_leads{job="settee", instance="a", settee_cluster="settee"}
        values: 1x20
      # Three takeovers, and between them a time without a leader.
      - { series: 'settee_cluster_epoch{settee_cluster="settee"}', values: 7 0 8 0 9 0 10x14 }
      - { series: 'settee_incidents{settee_cluster="settee"}', values: 0x20 }
      - { series: 'settee_tx_retrying{settee_cluster="settee"}', values: 0x6 1 1 1 1 0x9 }
      - { series: 'settee_mq_replicas_in_sync{settee_cluster="settee"}', values: 2x20 }
      - { series: 'settee_mq_replicas_in_sync{settee_cluster="settee", pod="a"}', values: 0x20 }
      - { series: 'settee_mq_is_in_database{settee_cluster="settee", pod="a"}', values: 1x20 }
      - { series: 'settee_tls_expiry_seconds{settee_cluster="settee"}', values: 700000x20 }
      - { series: 'settee_journal_flush_seconds_bucket{le="0.25"}', values: 0+1000x20 }
      - { series: 'settee_journal_flush_seconds_bucket{le="1"}', values: 0+1001x20 }
      - { series: 'settee_journal_flush_seconds_bucket{le="+Inf"}', values: 0+1001x20 }
      # A slow flush that ends.
      - { series: 'settee_disk_pending_seconds{instance="a"}', values: 0 9 0x18 }
      - { series: 'settee_journal_flush_pending_seconds{instance="a"}', values: 0 9 0x18 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
        exp_samples: []
      - expr: settee:ready_nodes
        eval_time: 20m
        exp_samples: [{ labels: 'settee:ready_nodes{settee_cluster="settee"}', value: 3 }]
      - expr: settee:expected_nodes
        eval_time: 20m
        exp_samples: [{ labels: 'settee:expected_nodes{settee_cluster="settee"}', value: 3 }]

  - name: applications and the nodes of another cluster do not stand in for missing nodes
    interval: 1m
    input_series:
      - { series: 'up{job="settee", instance="a", settee_cluster="settee"}', values: 1x20 }
      - { series: 'up{job="settee", instance="b", settee_cluster="settee"}', values: 0x20 }
      - { series: 'up{job="settee", instance="x", settee_cluster="other"}', values: 1x20 }
      - {
          series: 'settee_ready{job="settee", instance="a", settee_cluster="settee"}',
          values: 1x20,
        }
      - { series: 'settee_ready{job="settee", instance="x", settee_cluster="other"}', values: 1x20 }
      - { series: 'settee_ready{job="order", instance="o", settee_cluster="settee"}', values: 1x20 }
      - { series: 'settee_ready{job="mail", instance="m", settee_cluster="settee"}', values: 1x20 }
      - series: settee_cluster_leads{job="settee", instance="a", settee_cluster="settee"}
        values: 0x20
      - series: settee_cluster_leads{job="settee", instance="x", settee_cluster="other"}
        values: 1x20
    alert_rule_test:
      - { alertname: SetteeNodeMissing, eval_time: 4m, exp_alerts: [] }
      - alertname: SetteeNodeMissing
        eval_time: 6m
        exp_alerts: &nodeMissing
          - exp_labels: { severity: warning, settee_cluster: settee }
            exp_annotations:
              summary: A node is stopped or not ready.
              description: '"settee cluster list" shows the nodes. A graceful stop raises no incident.'
      - alertname: SetteeNoLeader
        eval_time: 1m
        exp_alerts: &noLeader
          - exp_labels: { severity: critical, settee_cluster: settee }
            exp_annotations:
              summary: The control plane has no leader.
              description: The database or all nodes are down, or Prometheus cannot scrape them.

  - name: all targets have disappeared, as pods do (etcd 10906)
    interval: 1m
    input_series: []
    alert_rule_test:
      - { alertname: SetteeNodeMissing, eval_time: 6m, exp_alerts: *nodeMissing }
      - { alertname: SetteeNoLeader, eval_time: 1m, exp_alerts: *noLeader }

  - name: a single server is a leader while it is up
    interval: 1m
    input_series:
      - { series: 'up{job="settee", instance="a", settee_cluster="settee"}', values: 1x5 0x5 }
    alert_rule_test:
      - { alertname: SetteeNoLeader, eval_time: 5m, exp_alerts: [] }
      - { alertname: SetteeNoLeader, eval_time: 8m, exp_alerts: *noLeader }

  - name: each problem of a running cluster raises its alert
    interval: 1m
    input_series:
      - { series: 'settee_incidents{settee_cluster="settee"}', values: 1x10 }
      - { series: 'settee_tx_retrying{settee_cluster="settee"}', values: 1x10 }
      - { series: 'settee_mq_replicas_in_sync{settee_cluster="settee"}', values: 1x10 }
      - { series: 'settee_cluster_epoch{settee_cluster="settee"}', values: 7+1x10 }
      - { series: 'settee_tls_expiry_seconds{job="order"}', values: 600000x10 }
      - { series: 'settee_journal_flush_seconds_bucket{le="0.25"}', values: 0+90x10 }
      - { series: 'settee_journal_flush_seconds_bucket{le="1"}', values: 0+100x10 }
      - { series: 'settee_journal_flush_seconds_bucket{le="+Inf"}', values: 0+100x10 }
    alert_rule_test:
      - alertname: SetteeIncident
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, settee_cluster: settee }
            exp_annotations:
              summary: An incident waits for an operator.
              description: '"settee incidents" shows its cause and remedy.'
      - alertname: SetteeTransactionsStuck
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, settee_cluster: settee }
            exp_annotations:
              summary: Commits or rollbacks wait for a service or its database.
              description: '"settee tx list" shows them.'
      - alertname: SetteeQueueNotReplicated
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, settee_cluster: settee }
            exp_annotations:
              summary: New messages are stored on only one disk.
              description: '"settee mq replicas" shows which nodes are behind.'
      - alertname: SetteeLeaderChangesOften
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, settee_cluster: settee }
            exp_annotations:
              summary: The leader has changed more than four times in 15 minutes.
              description: Commits of the database stall, or the nodes lack CPU time.
      - alertname: SetteeJournalSlow
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: One in a hundred flushes of the journal takes more than 250 ms.
              description: The database or disk is slow, and every commit and rollback waits for it.
      - alertname: SetteeCertificateExpires
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, job: order }
            exp_annotations:
              summary: A certificate expires within seven days.
              description: Renew it. The process loads the new files without a restart.

  - name: a flush that hangs raises one alert, which names the disk if that is the cause
    interval: 15s
    input_series:
      - { series: 'settee_disk_pending_seconds{instance="a"}', values: 0+15x8 0x8 }
      - { series: 'settee_journal_flush_pending_seconds{instance="a"}', values: 0+15x8 0x8 }
      - { series: 'settee_disk_pending_seconds{instance="b"}', values: 0x17 }
      - { series: 'settee_journal_flush_pending_seconds{instance="b"}', values: 0+15x8 0x8 }
    alert_rule_test:
      - alertname: SetteeDiskStalled
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: The disk of a data folder does not respond.
              description: Check the disk or the network volume. Work continues when it responds.
      - alertname: SetteeJournalStalled
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: A flush of the journal does not end.
              description: No change can be stored. "settee incidents" shows the cause.
      - { alertname: SetteeDiskStalled, eval_time: 4m, exp_alerts: [] }
      - { alertname: SetteeJournalStalled, eval_time: 4m, exp_alerts: [] }

  - name: a database that hangs or has two primaries raises an alert, but one slow statement does not
    interval: 15s
    input_series:
      - series: settee_cluster_database_pending_seconds{instance="a"}
        values: 4 0 9 4 0 9 4 0 9 0x12
      - { series: 'settee_cluster_database_pending_seconds{instance="b"}', values: 0 0 0 0 9 0x17 }
      - { series: 'settee_cluster_database_conflicts{instance="a"}', values: 1x8 0x12 }
      - { series: 'settee_cluster_database_conflicts{instance="b"}', values: 1x8 0x12 }
    alert_rule_test:
      - alertname: SetteeDatabaseHangs
        eval_time: 150s
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: Statements in the journal's database get no answer.
              description: '"settee incidents" shows what they wait for.'
      - alertname: SetteeTwoPrimaries
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The journal's database has more than one primary.
              description: Stop the old one. "settee incidents" names the current one.
      - { alertname: SetteeDatabaseHangs, eval_time: 4m, exp_alerts: [] }
      - { alertname: SetteeTwoPrimaries, eval_time: 4m, exp_alerts: [] }

  - name: a failed backup raises its alert until the next success, also if it is the first one
    interval: 1m
    input_series:
      # Three Jobs: the first fails, the second succeeds after 10 minutes, and the third fails.
      - series: kube_cronjob_status_last_schedule_time{namespace="settee", cronjob="settee-backup"}
        values: 1x19 1200x19 2400x19
      - series: kube_cronjob_status_active{namespace="settee", cronjob="settee-backup"}
        values: 1 0x18 1x9 0x9 1 0x18
      - series: kube_cronjob_status_last_successful_time{namespace="settee", cronjob="settee-backup"}
        values: _x30 1800x29
      - series: kube_cronjob_status_last_schedule_time{namespace="shop", cronjob="settee-backup"}
        values: 1x59
      - series: kube_cronjob_status_active{namespace="shop", cronjob="settee-backup"}
        values: 0x59
    alert_rule_test:
      - alertname: SetteeBackupFailed
        eval_time: 10m
        exp_alerts: &backupFailed
          - exp_labels: { severity: warning, namespace: settee, cronjob: settee-backup }
            exp_annotations:
              summary: The last scheduled backup has failed.
              description: The log of its Job has the reason.
      - { alertname: SetteeBackupFailed, eval_time: 29m, exp_alerts: [] }
      - { alertname: SetteeBackupFailed, eval_time: 39m, exp_alerts: [] }
      - { alertname: SetteeBackupFailed, eval_time: 50m, exp_alerts: *backupFailed }
    promql_expr_test:
      - expr: settee:max_backup_age_seconds
        eval_time: 1m
        exp_samples:
          - labels: settee:max_backup_age_seconds{namespace="settee", cronjob="settee-backup"}
            value: 108000

  - name: a CronJob without a recent success raises its alert
    interval: 1m
    input_series:
      # At the start, it is ten minutes short of 30 hours old.
      - series: kube_cronjob_created{namespace="settee", cronjob="settee-backup"}
        values: -107400x40
      - series: kube_cronjob_status_last_successful_time{namespace="settee", cronjob="settee-backup"}
        values: _x20 1200x9 -108000x10
      - series: kube_cronjob_created{namespace="settee", cronjob="yearly-report"}
        values: -9000000x40
    alert_rule_test:
      - { alertname: SetteeBackupOld, eval_time: 9m, exp_alerts: [] }
      - alertname: SetteeBackupOld
        eval_time: 18m
        exp_alerts: &backupOld
          - exp_labels: { severity: warning, namespace: settee, cronjob: settee-backup }
            exp_annotations:
              summary: The newest backup is too old.
              description: The CronJob is suspended, or its Jobs fail or do not end.
      - { alertname: SetteeBackupOld, eval_time: 28m, exp_alerts: [] }
      - { alertname: SetteeBackupOld, eval_time: 38m, exp_alerts: *backupOld }

  - name: a range raises one alert for all its nodes, and another store does not hide it (kubermatic 1507)
    interval: 1m
    input_series:
      - { series: 'settee_kv_range_bytes{job="kv", instance="a", range="0"}', values: 79x4 80x5 }
      - { series: 'settee_kv_range_bytes{job="kv", instance="b", range="0"}', values: 79x4 81x5 }
      - { series: 'settee_kv_range_bytes{job="kv", instance="a", range="1"}', values: 1x10 }
      - { series: 'settee_kv_range_limit_bytes{job="kv", instance="a", range="0"}', values: 100x10 }
      - { series: 'settee_kv_range_limit_bytes{job="kv", instance="b", range="0"}', values: 100x10 }
      - { series: 'settee_kv_range_limit_bytes{job="kv", instance="a", range="1"}', values: 100x10 }
      - { series: 'settee_kv_has_leader{job="kv", instance="a", range="0"}', values: 1x4 0x5 }
      - { series: 'settee_kv_has_leader{job="kv", instance="b", range="0"}', values: 0x10 }
      - { series: 'settee_kv_has_leader{job="other", instance="x", range="0"}', values: 1x10 }
    alert_rule_test:
      - { alertname: SetteeKvFilling, eval_time: 4m, exp_alerts: [] }
      - { alertname: SetteeKvNoLeader, eval_time: 4m, exp_alerts: [] }
      - alertname: SetteeKvFilling
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: kv, range: '0' }
            exp_annotations:
              summary: A range of the key-value store is at least 80 % full.
              description: A full range refuses new keys. Delete keys, or raise --kv.max-range-size on every node.
      - alertname: SetteeKvNoLeader
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: kv, range: '0' }
            exp_annotations:
              summary: A range of the key-value store has no leader.
              description: A majority of its nodes is down or cut off. "settee kv status" shows them.

  - name: failed and stuck workflows and sagas raise alerts
    interval: 1m
    input_series:
      - { series: 'settee_workflow_reported{settee_cluster="a"}', values: 0x4 2x10 }
      - { series: 'settee_workflow_blocked{settee_cluster="a"}', values: 0x4 1x10 }
      - { series: 'settee_workflow_dead{settee_cluster="a"}', values: 0+0x15 }
      - { series: 'settee_saga_reported{settee_cluster="a"}', values: 0x4 2x10 }
      - { series: 'settee_saga_blocked{settee_cluster="a"}', values: 0x4 1x10 }
      - { series: 'settee_saga_dead{settee_cluster="a"}', values: 0+0x15 }
    alert_rule_test:
      - { alertname: SetteeWorkflowsFailed, eval_time: 4m, exp_alerts: [] }
      - alertname: SetteeWorkflowsFailed
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, settee_cluster: a }
            exp_annotations:
              summary: Workflows have failures that no operator has handled.
              description: '"settee workflow reports" lists them by cause.'
      - { alertname: SetteeWorkflowsStuck, eval_time: 4m, exp_alerts: [] }
      - alertname: SetteeWorkflowsStuck
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, settee_cluster: a }
            exp_annotations:
              summary: Workflows wait for a fix or for an operator.
              description: '"settee workflow list" shows them first.'
      - { alertname: SetteeSagasFailed, eval_time: 4m, exp_alerts: [] }
      - alertname: SetteeSagasFailed
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, settee_cluster: a }
            exp_annotations:
              summary: Sagas have failures that no operator has handled.
              description: '"settee saga reports" lists them by cause.'
      - { alertname: SetteeSagasStuck, eval_time: 4m, exp_alerts: [] }
      - alertname: SetteeSagasStuck
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, settee_cluster: a }
            exp_annotations:
              summary: Sagas wait for a fix or for an operator.
              description: '"settee saga list" shows them first.'
