# Alert rules for Prometheus. Each cluster needs a `job` of its own, which may scrape several gateways.
# docs/guides/monitoring.md has the steps.

groups:
  - name: conclave
    rules:
      - alert: ConclaveNoMetrics
        expr: |
          (max by (job) (last_over_time(conclave_queues_up[1d])) unless max by (job) (conclave_queues_up))
          or absent_over_time(conclave_queues_up[1d])
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'No gateway{{ with $labels.job }} of {{ . }}{{ end }} answers, so no other alert can fire.'
          runbook_url: docs/guides/alerts.md#conclavenometrics

      - alert: ConclaveNoQuorum
        expr: min by (job) (sum by (job, instance) (conclave_troubles{kind=~"quorumLost|serversUnreachable"})) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The servers of {{ $labels.job }} have no quorum, or cannot be reached.
          runbook_url: docs/guides/alerts.md#conclavenoquorum

      - alert: ConclaveProgramFailing
        expr: max by (job, program) (conclave_program_failing) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The program {{ $labels.program }} of {{ $labels.job }} is in a crash loop, or has too few replicas.
          runbook_url: docs/guides/alerts.md#conclaveprogramfailing

      - alert: ConclaveProgramMostlyFailing
        expr: max by (job, program) (conclave_program_mostly_failing) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Most requests or tasks of the program {{ $labels.program }} of {{ $labels.job }} fail.
          runbook_url: docs/guides/alerts.md#conclaveprogrammostlyfailing

      - alert: ConclaveServiceLeaderless
        expr: max by (job, service) (conclave_service_leaderless) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The service {{ $labels.service }} of {{ $labels.job }} has no leader.
          runbook_url: docs/guides/alerts.md#conclaveserviceleaderless

      - alert: ConclaveShardsOwnerless
        expr: max by (job, service) (conclave_service_shards_ownerless) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Shards of the service {{ $labels.service }} of {{ $labels.job }} have no owner.
          runbook_url: docs/guides/alerts.md#conclaveshardsownerless

      - alert: ConclaveServiceUnreachable
        expr: max by (job, service, address) (conclave_service_unreachable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Callers cannot reach the service {{ $labels.service }} of {{ $labels.job }} at {{ $labels.address }}.
          runbook_url: docs/guides/alerts.md#conclaveserviceunreachable

      - alert: ConclaveTokensFell
        expr: max by (job) (conclave_troubles{kind="tokensFell"}) > 0
        labels: { severity: critical }
        annotations:
          summary: Fencing tokens of {{ $labels.job }} have gone back, so fenced writes may fail.
          runbook_url: docs/guides/alerts.md#conclavetokensfell

      - alert: ConclaveServerDown
        expr: min by (job) (conclave_troubles{kind="serverDown"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }} works without {{ $value }} of its servers.'
          runbook_url: docs/guides/alerts.md#conclaveserverdown

      # One view is enough, because a hub may be alone in seeing a fault. A single hub never has a spare.
      - alert: ConclaveNoSpareHub
        expr: |
          min by (job) (conclave_hubs_survive_loss) == 0
          and count by (job) (count by (job, hub) (conclave_hub_serving)) > 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.job }} may not survive the loss of one more machine.'
          runbook_url: docs/guides/alerts.md#conclavenosparehub

      # Other rules cover the remaining checks.
      - alert: ConclaveHubProblem
        expr: max by (job, hub, check) (conclave_hub_problems{check=~"disk|memory|clock"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The hub {{ $labels.hub }} of {{ $labels.job }} has a problem with its {{ $labels.check }}.
          runbook_url: docs/guides/alerts.md#conclavehubproblem

      # `conclave_leader` has no series while no node runs.
      - alert: ConclaveNoLeader
        expr: |
          max by (job) (conclave_queues_up) == 0
          unless min by (job) (sum by (job, instance) (conclave_troubles{kind=~"quorumLost|serversUnreachable"})) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No leader of {{ $labels.job }} answers.
          runbook_url: docs/guides/alerts.md#conclavenoleader

      - alert: ConclaveOldTasks
        expr: |
          max by (job, queue) (
            conclave_queue_oldest_waiting_seconds unless on (job, queue, task) conclave_queue_stalled > 0
          ) > 300
          unless on (job, queue) conclave_queue_paused > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A task has waited in {{ $labels.queue }} for {{ $value | humanizeDuration }}.
          runbook_url: docs/guides/alerts.md#conclaveoldtasks

      # `increase` misses the first failure of a task name if its series begins with that failure.
      - alert: ConclaveNewDeadLetters
        expr: |
          max by (job, queue, task) (conclave_queue_tasks{state="dead"}) > 0
          and on (job, queue, task) (
            increase(conclave_queue_ended_total{outcome="failed"}[15m]) > 0
            or (
              conclave_queue_tasks{state="dead"}
              unless on (job, queue, task) last_over_time(conclave_queue_tasks{state="dead"}[1h] offset 15m) > 0
            )
          )
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.task }} has new dead letters in {{ $labels.queue }}, {{ $value }} in all.'
          runbook_url: docs/guides/alerts.md#conclavenewdeadletters

      - alert: ConclaveManyRetries
        expr: |
          max by (job, queue, task) (increase(conclave_queue_retries_total[15m])) >= 5
          unless
          max by (job, queue, task) (increase(conclave_queue_ended_total{outcome="succeeded"}[15m]))
            > max by (job, queue, task) (increase(conclave_queue_retries_total[15m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.task }} in {{ $labels.queue }}, or one of its steps, is retried more often than it succeeds.'
          runbook_url: docs/guides/alerts.md#conclavemanyretries

      - alert: ConclaveTaskStalled
        expr: max by (job, queue, task) (conclave_queue_stalled) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: No node can run {{ $labels.task }} in {{ $labels.queue }}.
          runbook_url: docs/guides/alerts.md#conclavetaskstalled

      - alert: ConclaveQueueNearLimit
        expr: max by (job, queue) (conclave_queue_bytes / conclave_queue_max_bytes) > 0.8
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.queue }} has reached {{ $value | humanizePercentage }} of its maxBytes.'
          runbook_url: docs/guides/alerts.md#conclavequeuenearlimit

      - alert: ConclaveBacklogNearLimit
        expr: max by (job) (conclave_backlog_fill_ratio) >= 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The backlog of {{ $labels.job }} has reached {{ $value | humanizePercentage }} of its limit.
          runbook_url: docs/guides/alerts.md#conclavebacklognearlimit

      # The last line catches a node whose first scrape already shows failures.
      - alert: ConclaveStoreFailing
        expr: |
          count by (job) (count by (job, node) (
            increase(conclave_store_failures_total[10m]) > 0
            or max_over_time(conclave_store_up[90s]) == 0
            or conclave_store_oldest_request_seconds > 60
            or (conclave_store_failures_total > 0 unless on (job, node) last_over_time(conclave_store_failures_total[1h] offset 10m))
          ))
        labels: { severity: critical }
        annotations:
          summary: The store of {{ $labels.job }} fails or hangs on {{ $value }} of the nodes.
          runbook_url: docs/guides/alerts.md#conclavestorefailing

      - alert: ConclaveDamage
        expr: max by (job) (conclave_troubles{kind="damage"}) > 0
        labels: { severity: critical }
        annotations:
          summary: Stored records of {{ $labels.job }} are damaged.
          runbook_url: docs/guides/alerts.md#conclavedamage

      # This suits hourly backups. A restore or an upgrade gets an hour for its first backup.
      - alert: ConclaveBackupOld
        expr: min by (job) (last_over_time(conclave_backup_age_seconds[5m])) > 2 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }} has had no whole backup for {{ $value | humanizeDuration }}.'
          runbook_url: docs/guides/alerts.md#conclavebackupold

      - alert: ConclaveCertificateExpiring
        expr: min by (job, certificate) (conclave_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The certificate {{ $labels.certificate }} of {{ $labels.job }} expires within 14 days, or cannot be read.
          runbook_url: docs/guides/alerts.md#conclavecertificateexpiring
