# Generated from deploy/monitoring/rules.yaml by npm run deploy:generate.
groups:
  # One rule for each control plane: its number of nodes, and the label that its targets have.
  - name: settee-clusters
    rules:
      - record: settee:expected_nodes
        expr: vector(3)
        labels:
          settee_cluster: settee
      # One rule for each CronJob that takes backups. Its alerts need kube-state-metrics.
      - record: settee:max_backup_age_seconds
        expr: vector(30 * 3600)
        labels:
          namespace: settee
          cronjob: settee-backup

  - name: settee
    rules:
      # Applications report settee_ready too, but only the nodes are targets with an `up` series.
      - record: settee:ready_nodes
        expr: |
          count by (settee_cluster) (settee_ready == 1 and on (job, instance) up{settee_cluster!=""})
          or 0 * max by (settee_cluster) (settee:expected_nodes)

      # A single server has no settee_cluster_leads, and is its own leader.
      - alert: SetteeNoLeader
        expr: |
          settee:expected_nodes unless on (settee_cluster) (
            settee_cluster_leads == 1 or (up == 1 unless on (job, instance) settee_cluster_leads)
          )
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The control plane has no leader.
          description: The database or all nodes are down, or Prometheus cannot scrape them.

      - alert: SetteeIncident
        expr: settee_incidents > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An incident waits for an operator.
          description: '"settee incidents" shows its cause and remedy.'

      - alert: SetteeTransactionsStuck
        expr: settee_tx_retrying > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Commits or rollbacks wait for a service or its database.
          description: '"settee tx list" shows them.'

      # SetteeIncident pages for these four too. They let you notify the team that owns the code.
      - alert: SetteeWorkflowsFailed
        expr: max by (settee_cluster) (settee_workflow_reported) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Workflows have failures that no operator has handled.
          description: '"settee workflow reports" lists them by cause.'

      - alert: SetteeWorkflowsStuck
        expr: max by (settee_cluster) (settee_workflow_blocked + settee_workflow_dead) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Workflows wait for a fix or for an operator.
          description: '"settee workflow list" shows them first.'

      - alert: SetteeSagasFailed
        expr: max by (settee_cluster) (settee_saga_reported) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Sagas have failures that no operator has handled.
          description: '"settee saga reports" lists them by cause.'

      - alert: SetteeSagasStuck
        expr: max by (settee_cluster) (settee_saga_blocked + settee_saga_dead) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Sagas wait for a fix or for an operator.
          description: '"settee saga list" shows them first.'

      - alert: SetteeNodeMissing
        expr: settee:ready_nodes < on (settee_cluster) settee:expected_nodes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node is stopped or not ready.
          description: '"settee cluster list" shows the nodes. A graceful stop raises no incident.'

      - alert: SetteeQueueNotReplicated
        expr: (settee_mq_replicas_in_sync < 2 unless settee_mq_is_in_database == 1) and on (settee_cluster) settee:expected_nodes > 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: New messages are stored on only one disk.
          description: '"settee mq replicas" shows which nodes are behind.'

      # The epoch grows by one with each takeover. A node that knows no leader reports 0.
      - alert: SetteeLeaderChangesOften
        expr: |
          max by (settee_cluster) (settee_cluster_epoch)
          - min_over_time((max by (settee_cluster) (settee_cluster_epoch) > 0)[15m:15s]) > 4
        labels:
          severity: warning
        annotations:
          summary: The leader has changed more than four times in 15 minutes.
          description: Commits of the database stall, or the nodes lack CPU time.

      - alert: SetteeJournalSlow
        expr: histogram_quantile(0.99, rate(settee_journal_flush_seconds_bucket[5m])) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: One in a hundred flushes of the journal takes more than 250 ms.
          description: The database or disk is slow, and every commit and rollback waits for it.

      # The histogram above counts only flushes that have ended.
      - alert: SetteeDiskStalled
        expr: settee_disk_pending_seconds > 10
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: The disk of a data folder does not respond.
          description: Check the disk or the network volume. Work continues when it responds.

      - alert: SetteeJournalStalled
        expr: |
          settee_journal_flush_pending_seconds > 10
          unless on (job, instance) settee_disk_pending_seconds > 10
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: A flush of the journal does not end.
          description: No change can be stored. "settee incidents" shows the cause.

      # A statement that times out is repeated, so its age starts again.
      - alert: SetteeDatabaseHangs
        expr: max_over_time(settee_cluster_database_pending_seconds[1m]) > 3
        for: 90s
        labels:
          severity: critical
        annotations:
          summary: Statements in the journal's database get no answer.
          description: '"settee incidents" shows what they wait for.'

      - alert: SetteeTwoPrimaries
        expr: max by (settee_cluster) (settee_cluster_database_conflicts) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: The journal's database has more than one primary.
          description: Stop the old one. "settee incidents" names the current one.

      - alert: SetteeCertificateExpires
        expr: settee_tls_expiry_seconds < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: A certificate expires within seven days.
          description: Renew it. The process loads the new files without a restart.

      # No Job runs, and none has succeeded since the last one was scheduled.
      - alert: SetteeBackupFailed
        expr: |
          max by (namespace, cronjob) (kube_cronjob_status_last_schedule_time)
          and on (namespace, cronjob) settee:max_backup_age_seconds
          and on (namespace, cronjob) kube_cronjob_status_active == 0
          unless on (namespace, cronjob)
            kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The last scheduled backup has failed.
          description: The log of its Job has the reason.

      # Until its first success, a CronJob has only the time of its creation.
      - alert: SetteeBackupOld
        expr: |
          time() - max by (namespace, cronjob) (
            kube_cronjob_status_last_successful_time or kube_cronjob_created
          ) > on (namespace, cronjob) max by (namespace, cronjob) (settee:max_backup_age_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The newest backup is too old.
          description: The CronJob is suspended, or its Jobs fail or do not end.

      - alert: SetteeKvFilling
        expr: |
          max by (namespace, job, range) (settee_kv_range_bytes / settee_kv_range_limit_bytes) >= 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A range of the key-value store is at least 80 % full.
          description: A full range refuses new keys. Delete keys, or raise --kv.max-range-size on every node.

      - alert: SetteeKvNoLeader
        expr: max by (namespace, job, range) (settee_kv_has_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A range of the key-value store has no leader.
          description: A majority of its nodes is down or cut off. "settee kv status" shows them.
