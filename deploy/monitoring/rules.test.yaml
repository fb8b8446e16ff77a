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
      - { series: 'settee_tls_expiry_seconds{settee_cluster="settee"}', values: 700000x20 }
      - { series: 'settee_journal_flush_seconds_bucket{le="0.25"}', values: 0+1000x20 }
      - { series: 'settee_journal_flush_seconds_bucket{le="1"}', values: 0+1001x20 }
      - { series: 'settee_journal_flush_seconds_bucket{le="+Inf"}', values: 0+1001x20 }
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

  - name: all targets have disappeared, as pods do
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
