# Cases for `promtool test rules`. The series have one sample a minute. Each threshold has a case on both sides.

rule_files: [../../deploy/monitoring/alerts.yaml]

tests:
  - name: the last gateway of one cluster goes
    interval: 1m
    input_series:
      - { series: 'conclave_queues_up{job="shop", instance="a"}', values: 1x4 stale }
      - { series: 'conclave_queues_up{job="shop", instance="b"}', values: 1x9 stale }
      - { series: 'conclave_queues_up{job="other", instance="a"}', values: 1x20 }
    alert_rule_test:
      - { eval_time: 12m, alertname: ConclaveNoMetrics }
      - eval_time: 13m
        alertname: ConclaveNoMetrics
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'No gateway of shop answers, so no other alert can fire.'
              runbook_url: docs/guides/alerts.md#conclavenometrics

  - name: one program fails
    interval: 1m
    input_series:
      - { series: 'conclave_program_failing{job="shop", instance="a", program="web"}', values: 0 1x4 }
      - { series: 'conclave_program_failing{job="shop", instance="a", program="worker"}', values: 0x5 }
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveProgramFailing }
      - eval_time: 2m
        alertname: ConclaveProgramFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, program: web }
            exp_annotations:
              summary: The program web of shop is in a crash loop, or has too few replicas.
              runbook_url: docs/guides/alerts.md#conclaveprogramfailing

  - name: most requests of one program fail
    interval: 1m
    input_series:
      - { series: 'conclave_program_mostly_failing{job="shop", instance="a", program="web"}', values: 0 1x4 }
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveProgramMostlyFailing }
      - eval_time: 2m
        alertname: ConclaveProgramMostlyFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, program: web }
            exp_annotations:
              summary: Most requests or tasks of the program web of shop fail.
              runbook_url: docs/guides/alerts.md#conclaveprogrammostlyfailing

  - name: a service has no leader, and gets one again
    interval: 1m
    input_series:
      - {
          series: 'conclave_service_leaderless{job="shop", instance="a", service="cart"}',
          values: _ 1x2 stale,
        }
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveServiceLeaderless }
      - eval_time: 2m
        alertname: ConclaveServiceLeaderless
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, service: cart }
            exp_annotations:
              summary: The service cart of shop has no leader.
              runbook_url: docs/guides/alerts.md#conclaveserviceleaderless
      - { eval_time: 4m, alertname: ConclaveServiceLeaderless }

  - name: a shard has no owner, and gets one again
    interval: 1m
    input_series:
      - series: 'conclave_service_shards_ownerless{job="shop", instance="a", service="cart"}'
        values: 0 1x2 0
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveShardsOwnerless }
      - eval_time: 2m
        alertname: ConclaveShardsOwnerless
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, service: cart }
            exp_annotations:
              summary: Shards of the service cart of shop have no owner.
              runbook_url: docs/guides/alerts.md#conclaveshardsownerless
      - { eval_time: 4m, alertname: ConclaveShardsOwnerless }

  - name: a replica is unreachable, and answers again
    interval: 1m
    input_series:
      - series: 'conclave_service_unreachable{job="shop", instance="a", service="cart", address="10.0.0.2:80"}'
        values: _ 1x2 stale
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveServiceUnreachable }
      - eval_time: 2m
        alertname: ConclaveServiceUnreachable
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, service: cart, address: '10.0.0.2:80' }
            exp_annotations:
              summary: Callers cannot reach the service cart of shop at 10.0.0.2:80.
              runbook_url: docs/guides/alerts.md#conclaveserviceunreachable
      - { eval_time: 4m, alertname: ConclaveServiceUnreachable }

  - name: fencing tokens go back, and are raised
    interval: 1m
    input_series:
      - series: 'conclave_troubles{job="shop", instance="a", kind="tokensFell"}'
        values: 0 1 0
    alert_rule_test:
      - eval_time: 1m
        alertname: ConclaveTokensFell
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: Fencing tokens of shop have gone back, so fenced writes may fail.
              runbook_url: docs/guides/alerts.md#conclavetokensfell
      - { eval_time: 2m, alertname: ConclaveTokensFell }

  - name: no gateway was ever scraped
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 3m
        alertname: ConclaveNoMetrics
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 'No gateway answers, so no other alert can fire.'
              runbook_url: docs/guides/alerts.md#conclavenometrics

  - name: one gateway loses its session, and then the other
    interval: 1m
    input_series:
      - { series: 'conclave_troubles{job="shop", instance="a", kind="quorumLost"}', values: 0x1 3x8 }
      - { series: 'conclave_troubles{job="shop", instance="a", kind="serversUnreachable"}', values: 0x10 }
      - { series: 'conclave_troubles{job="shop", instance="b", kind="quorumLost"}', values: 0x10 }
      - { series: 'conclave_troubles{job="shop", instance="b", kind="serversUnreachable"}', values: 0x4 3x5 }
      - { series: 'conclave_queues_up{job="shop", instance="a"}', values: 1x1 0x8 }
      - { series: 'conclave_queues_up{job="shop", instance="b"}', values: 1x4 0x5 }
    alert_rule_test:
      - { eval_time: 5m, alertname: ConclaveNoQuorum }
      - eval_time: 6m
        alertname: ConclaveNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'The servers of shop have no quorum, or cannot be reached.'
              runbook_url: docs/guides/alerts.md#conclavenoquorum
      - { eval_time: 8m, alertname: ConclaveNoLeader }

  - name: one hub restarts, and later it finds a fault that the others do not see
    interval: 1m
    input_series:
      - { series: 'conclave_hubs_survive_loss{job="shop", instance="a"}', values: 1 0x3 1x15 }
      - { series: 'conclave_hubs_survive_loss{job="shop", instance="b"}', values: 1 0x3 1x4 0x10 }
      - { series: 'conclave_hub_serving{job="shop", instance="a", hub="a"}', values: 1x20 }
      - { series: 'conclave_hub_serving{job="shop", instance="a", hub="b"}', values: 1x20 }
      - { series: 'conclave_hubs_survive_loss{job="single", instance="a"}', values: 0x20 }
      - { series: 'conclave_hub_serving{job="single", instance="a", hub="hub"}', values: 1x20 }
      - { series: 'conclave_hub_serving{job="single", instance="gateway", hub="hub"}', values: 1x20 }
    alert_rule_test:
      - { eval_time: 6m, alertname: ConclaveNoSpareHub }
      - { eval_time: 14m, alertname: ConclaveNoSpareHub }
      - eval_time: 15m
        alertname: ConclaveNoSpareHub
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: shop may not survive the loss of one more machine.
              runbook_url: docs/guides/alerts.md#conclavenosparehub

  - name: the disk of a hub is full
    interval: 1m
    input_series:
      - { series: 'conclave_hub_problems{job="shop", instance="a", hub="b", check="disk"}', values: 0 1x5 }
      - { series: 'conclave_hub_problems{job="shop", instance="a", hub="b", check="peer"}', values: 1x6 }
    alert_rule_test:
      - { eval_time: 2m, alertname: ConclaveHubProblem }
      - eval_time: 3m
        alertname: ConclaveHubProblem
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, hub: b, check: disk }
            exp_annotations:
              summary: The hub b of shop has a problem with its disk.
              runbook_url: docs/guides/alerts.md#conclavehubproblem

  - name: a server stays down
    interval: 1m
    input_series:
      - { series: 'conclave_troubles{job="shop", instance="a", kind="serverDown"}', values: 1x10 }
    alert_rule_test:
      - { eval_time: 9m, alertname: ConclaveServerDown }
      - eval_time: 10m
        alertname: ConclaveServerDown
        exp_alerts:
          - exp_labels: { severity: warning, job: shop }
            exp_annotations:
              summary: 'shop works without 1 of its servers.'
              runbook_url: docs/guides/alerts.md#conclaveserverdown

  - name: an election, and then no node at all
    interval: 1m
    input_series:
      - { series: 'conclave_queues_up{job="shop", instance="a"}', values: 1 0 1 0 0 1 }
      - { series: 'conclave_troubles{job="shop", instance="a", kind="quorumLost"}', values: 0x5 }
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveNoLeader }
      - { eval_time: 3m, alertname: ConclaveNoLeader }
      - eval_time: 4m
        alertname: ConclaveNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'No leader of shop answers.'
              runbook_url: docs/guides/alerts.md#conclavenoleader
      - { eval_time: 5m, alertname: ConclaveNoLeader }

  - name: only a queue that could work has old tasks
    interval: 1m
    input_series:
      - {
          series: 'conclave_queue_oldest_waiting_seconds{job="shop", instance="a", queue="mails", task="send"}',
          values: 301x5,
        }
      - {
          series: 'conclave_queue_oldest_waiting_seconds{job="shop", instance="b", queue="mails", task="send"}',
          values: 301x5,
        }
      - { series: 'conclave_queue_paused{job="shop", instance="a", queue="mails"}', values: 0x5 }
      - {
          series: 'conclave_queue_stalled{job="shop", instance="a", queue="mails", task="send"}',
          values: 0x5,
        }
      - {
          series: 'conclave_queue_oldest_waiting_seconds{job="shop", instance="a", queue="young", task="send"}',
          values: 300x5,
        }
      - {
          series: 'conclave_queue_oldest_waiting_seconds{job="shop", instance="a", queue="paused", task="send"}',
          values: 900x5,
        }
      - { series: 'conclave_queue_paused{job="shop", instance="a", queue="paused"}', values: 1x5 }
      - {
          series: 'conclave_queue_oldest_waiting_seconds{job="shop", instance="a", queue="stalled", task="send"}',
          values: 900x5,
        }
      - {
          series: 'conclave_queue_stalled{job="shop", instance="a", queue="stalled", task="send"}',
          values: 1x5,
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: ConclaveOldTasks }
      - eval_time: 5m
        alertname: ConclaveOldTasks
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, queue: mails }
            exp_annotations:
              summary: 'A task has waited in mails for 5m 1s.'
              runbook_url: docs/guides/alerts.md#conclaveoldtasks
      - { eval_time: 4m, alertname: ConclaveTaskStalled }
      - eval_time: 5m
        alertname: ConclaveTaskStalled
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, queue: stalled, task: send }
            exp_annotations:
              summary: 'No node can run send in stalled.'
              runbook_url: docs/guides/alerts.md#conclavetaskstalled

  - name: a series begins with a dead letter, and later a new one replaces it
    interval: 1m
    input_series:
      - {
          series: 'conclave_queue_tasks{job="shop", instance="a", queue="mails", task="send", state="dead"}',
          values: 1x60,
        }
      - {
          series: 'conclave_queue_ended_total{job="shop", instance="a", queue="mails", task="send", outcome="failed"}',
          values: 1x29 2x30,
        }
    alert_rule_test:
      - eval_time: 0m
        alertname: ConclaveNewDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, queue: mails, task: send }
            exp_annotations:
              summary: 'send has new dead letters in mails, 1 in all.'
              runbook_url: docs/guides/alerts.md#conclavenewdeadletters
      - { eval_time: 29m, alertname: ConclaveNewDeadLetters }
      - eval_time: 30m
        alertname: ConclaveNewDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, queue: mails, task: send }
            exp_annotations:
              summary: 'send has new dead letters in mails, 1 in all.'
              runbook_url: docs/guides/alerts.md#conclavenewdeadletters
      - { eval_time: 46m, alertname: ConclaveNewDeadLetters }

  - name: retries absorb an outage, and later only a few failures
    interval: 1m
    input_series:
      - series: 'conclave_queue_retries_total{job="shop", instance="a", queue="mails", task="send"}'
        values: 0+1x60
      - series: 'conclave_queue_ended_total{job="shop", instance="a", queue="mails", task="send", outcome="succeeded"}'
        values: 0x29 0+10x30
    alert_rule_test:
      - { eval_time: 9m, alertname: ConclaveManyRetries }
      - eval_time: 11m
        alertname: ConclaveManyRetries
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, queue: mails, task: send }
            exp_annotations:
              summary: 'send in mails, or one of its steps, is retried more often than it succeeds.'
              runbook_url: docs/guides/alerts.md#conclavemanyretries
      - { eval_time: 35m, alertname: ConclaveManyRetries }

  - name: old dead letters are not new after an outage, or on a new gateway
    interval: 1m
    input_series:
      - {
          series: 'conclave_queue_tasks{job="shop", instance="a", queue="mails", task="send", state="dead"}',
          values: 4x19 stale,
        }
      - {
          series: 'conclave_queue_ended_total{job="shop", instance="a", queue="mails", task="send", outcome="failed"}',
          values: 4x19 stale,
        }
      - {
          series: 'conclave_queue_tasks{job="shop", instance="b", queue="mails", task="send", state="dead"}',
          values: _x40 4x9,
        }
      - {
          series: 'conclave_queue_ended_total{job="shop", instance="b", queue="mails", task="send", outcome="failed"}',
          values: _x40 4x9,
        }
    alert_rule_test:
      - { eval_time: 40m, alertname: ConclaveNewDeadLetters }
      - { eval_time: 45m, alertname: ConclaveNewDeadLetters }

  - name: failures leave no dead letters
    interval: 1m
    input_series:
      - {
          series: 'conclave_queue_tasks{job="shop", instance="a", queue="mails", task="send", state="dead"}',
          values: 0x5,
        }
      - {
          series: 'conclave_queue_ended_total{job="shop", instance="a", queue="mails", task="send", outcome="failed"}',
          values: 0+1x5,
        }
    alert_rule_test:
      - { eval_time: 5m, alertname: ConclaveNewDeadLetters }

  - name: a queue fills
    interval: 1m
    input_series:
      - { series: 'conclave_queue_bytes{job="shop", instance="a", queue="mails"}', values: 800x4 801x4 }
      - { series: 'conclave_queue_max_bytes{job="shop", instance="a", queue="mails"}', values: 1000x9 }
    alert_rule_test:
      - { eval_time: 6m, alertname: ConclaveQueueNearLimit }
      - eval_time: 7m
        alertname: ConclaveQueueNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, queue: mails }
            exp_annotations:
              summary: 'mails has reached 80.1% of its maxBytes.'
              runbook_url: docs/guides/alerts.md#conclavequeuenearlimit

  - name: the backlog of all queues fills
    interval: 1m
    input_series:
      - { series: 'conclave_backlog_fill_ratio{job="shop", instance="a"}', values: 0.799x4 0.8x4 }
      - { series: 'conclave_backlog_fill_ratio{job="shop", instance="b"}', values: 0.799x4 0.8x4 }
    alert_rule_test:
      - { eval_time: 5m, alertname: ConclaveBacklogNearLimit }
      - eval_time: 6m
        alertname: ConclaveBacklogNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: shop }
            exp_annotations:
              summary: 'The backlog of shop has reached 80% of its limit.'
              runbook_url: docs/guides/alerts.md#conclavebacklognearlimit

  - name: the store fails on one node
    interval: 1m
    input_series:
      - { series: 'conclave_store_failures_total{job="shop", instance="a", node="n1"}', values: 0x14 2x20 }
      - { series: 'conclave_store_failures_total{job="shop", instance="b", node="n1"}', values: 0x14 2x20 }
      - { series: 'conclave_store_failures_total{job="shop", instance="a", node="n2"}', values: 0x35 }
    alert_rule_test:
      - { eval_time: 14m, alertname: ConclaveStoreFailing }
      - eval_time: 15m
        alertname: ConclaveStoreFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'The store of shop fails or hangs on 1 of the nodes.'
              runbook_url: docs/guides/alerts.md#conclavestorefailing
      - { eval_time: 26m, alertname: ConclaveStoreFailing }

  - name: the store fails before the first scrape of a node
    interval: 1m
    input_series:
      - { series: 'conclave_store_failures_total{job="shop", instance="a", node="n1"}', values: 3x15 }
    alert_rule_test:
      - eval_time: 0m
        alertname: ConclaveStoreFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'The store of shop fails or hangs on 1 of the nodes.'
              runbook_url: docs/guides/alerts.md#conclavestorefailing
      - { eval_time: 11m, alertname: ConclaveStoreFailing }

  - name: the store hangs
    interval: 1m
    input_series:
      - {
          series: 'conclave_store_oldest_request_seconds{job="shop", instance="a", node="n1"}',
          values: 60 61,
        }
    alert_rule_test:
      - { eval_time: 0m, alertname: ConclaveStoreFailing }
      - eval_time: 1m
        alertname: ConclaveStoreFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'The store of shop fails or hangs on 1 of the nodes.'
              runbook_url: docs/guides/alerts.md#conclavestorefailing

  - name: a node sees another store
    interval: 1m
    input_series:
      - { series: 'conclave_store_up{job="shop", instance="a", node="n1"}', values: 1 0 0 }
    alert_rule_test:
      - { eval_time: 1m, alertname: ConclaveStoreFailing }
      - eval_time: 2m
        alertname: ConclaveStoreFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'The store of shop fails or hangs on 1 of the nodes.'
              runbook_url: docs/guides/alerts.md#conclavestorefailing

  - name: a record is damaged
    interval: 1m
    input_series:
      - { series: 'conclave_troubles{job="shop", instance="a", kind="damage"}', values: 0 1 }
    alert_rule_test:
      - { eval_time: 0m, alertname: ConclaveDamage }
      - eval_time: 1m
        alertname: ConclaveDamage
        exp_alerts:
          - exp_labels: { severity: critical, job: shop }
            exp_annotations:
              summary: 'Stored records of shop are damaged.'
              runbook_url: docs/guides/alerts.md#conclavedamage

  - name: backups stop, and then succeed again
    interval: 1m
    input_series:
      - {
          series: 'conclave_backup_age_seconds{job="shop", instance="a"}',
          values: 0+60x150 stale 9120+60x40 0,
        }
    alert_rule_test:
      - { eval_time: 180m, alertname: ConclaveBackupOld }
      - eval_time: 181m
        alertname: ConclaveBackupOld
        exp_alerts:
          - exp_labels: { severity: warning, job: shop }
            exp_annotations:
              summary: 'shop has had no whole backup for 3h 1m 0s.'
              runbook_url: docs/guides/alerts.md#conclavebackupold
      - { eval_time: 193m, alertname: ConclaveBackupOld }

  - name: one of two gateways has a certificate with 14 days left
    interval: 1m
    input_series:
      - series: 'conclave_certificate_expiry_timestamp_seconds{job="shop", instance="a", certificate="client"}'
        values: 1209600x11
      - series: 'conclave_certificate_expiry_timestamp_seconds{job="shop", instance="b", certificate="client"}'
        values: 9999999x11
    alert_rule_test:
      - { eval_time: 10m, alertname: ConclaveCertificateExpiring }
      - eval_time: 11m
        alertname: ConclaveCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, certificate: client }
            exp_annotations:
              summary: 'The certificate client of shop expires within 14 days, or cannot be read.'
              runbook_url: docs/guides/alerts.md#conclavecertificateexpiring
