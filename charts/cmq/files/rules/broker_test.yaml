# promtool test rules charts/cmq/files/rules/broker_test.yaml
rule_files:
  - broker.yaml
evaluation_interval: 1m

tests:
  - name: a broker that is gone, and an exporter that is no broker
    interval: 1m
    input_series:
      - series: up{job="cmq", instance="a"}
        values: 1x9 0x10
      - series: cmq_ready{job="cmq", instance="a"}
        values: 1x9 stale
      - series: up{job="node", instance="a"}
        values: 0x20
    alert_rule_test:
      - {eval_time: 11m, alertname: CmqBrokerDown, exp_alerts: []}
      - eval_time: 13m
        alertname: CmqBrokerDown
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, instance: a}
            exp_annotations:
              summary: Broker a does not answer.
              description: The metrics page of a (cmq) could not be read for 2 minutes.
              runbook_url: docs/runbooks.md#cmqbrokerdown

  - name: a pod that comes back with another address, and never starts
    interval: 1m
    input_series:
      - series: up{job="cmq", instance="a"}
        values: 1x9 stale
      - series: cmq_ready{job="cmq", instance="a"}
        values: 1x9 stale
      - series: up{job="cmq", instance="b"}
        values: _x10 0x10
    alert_rule_test:
      - eval_time: 14m
        alertname: CmqBrokerDown
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, instance: b}
            exp_annotations:
              summary: Broker b does not answer.
              description: The metrics page of b (cmq) could not be read for 2 minutes.
              runbook_url: docs/runbooks.md#cmqbrokerdown

  - name: a broker that is down for days, also at a new address, and one that is removed on purpose
    interval: 5m
    input_series:
      - series: up{job="cmq", instance="a"}
        values: 1 0x299 stale
      - series: cmq_ready{job="cmq", instance="a"}
        values: 1 stale
      - series: up{job="cmq", instance="b"}
        values: _x304 0x300 1x5
      - series: up{job="removed", instance="c"}
        values: 1 0x9 stale
      - series: cmq_ready{job="removed", instance="c"}
        values: 1 stale
      - series: up{job="node", instance="a"}
        values: 0x610
    promql_expr_test:
      - eval_time: 24h30m
        expr: count by (instance) (ALERTS{alertname="CmqBrokerDown", alertstate="firing"})
        exp_samples: [{labels: '{instance="a"}', value: 1}]
      - eval_time: 50h
        expr: count by (instance) (ALERTS{alertname="CmqBrokerDown", alertstate="firing"})
        exp_samples: [{labels: '{instance="b"}', value: 1}]
    alert_rule_test:
      - {eval_time: 50h30m, alertname: CmqBrokerDown, exp_alerts: []}

  - name: a broker that recovers for a while, and one that does not become ready
    interval: 1m
    input_series:
      - series: cmq_ready{job="cmq", instance="a"}
        values: 0x3 1x20
      - series: cmq_ready{job="cmq", instance="b"}
        values: 0x20
    alert_rule_test:
      - eval_time: 6m
        alertname: CmqBrokerNotReady
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, instance: b}
            exp_annotations:
              summary: Broker b is not ready.
              description: The broker b (cmq) runs and has taken no clients for 5 minutes.
              runbook_url: docs/runbooks.md#cmqbrokernotready

  - name: one leader among the pods is enough
    interval: 1m
    input_series:
      - series: cmq_shard_leader{namespace="n", job="cmq", instance="a", shard="1"}
        values: 0x10
      - series: cmq_shard_leader{namespace="n", job="cmq", instance="b", shard="1"}
        values: 1x10
      - series: cmq_shard_leader{namespace="n", job="cmq", instance="a", shard="2"}
        values: 0x10
      - series: cmq_shard_leader{namespace="n", job="cmq", instance="b", shard="2"}
        values: 0x10
    alert_rule_test:
      - eval_time: 2m
        alertname: CmqShardWithoutLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: cmq, shard: "2"}
            exp_annotations:
              summary: Shard 2 of cmq has no leader.
              description: No broker has answered for shard 2 of cmq for 1 minute.
              runbook_url: docs/runbooks.md#cmqshardwithoutleader

  - name: a change that does not end, and replicas that differ
    interval: 1m
    input_series:
      - series: cmq_shard_changing{namespace="n", job="cmq", instance="a", shard="1"}
        values: 1x70
      - series: cmq_shard_changing{namespace="n", job="cmq", instance="a", shard="2"}
        values: 0x70
      - series: cmq_ready{namespace="n", job="cmq", instance="a"}
        values: 1x70
      - series: cmq_shard_changing{namespace="n", job="settled", instance="left", shard="1"}
        values: 1x70
      - series: cmq_ready{namespace="n", job="settled", instance="left"}
        values: 0x70
      - series: cmq_shard_diverged{namespace="n", job="cmq", instance="a", shard="1"}
        values: 0 0 1 1
    alert_rule_test:
      - {eval_time: 59m, alertname: CmqMembersNotSettled, exp_alerts: []}
      - eval_time: 61m
        alertname: CmqMembersNotSettled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq}
            exp_annotations:
              summary: The members of cmq are not as ordered.
              description: A change of the members of cmq has not ended for 1 hour.
              runbook_url: docs/runbooks.md#cmqmembersnotsettled
      - {eval_time: 1m, alertname: CmqReplicasDiverged, exp_alerts: []}
      - eval_time: 2m
        alertname: CmqReplicasDiverged
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: cmq, shard: "1"}
            exp_annotations:
              summary: Replicas of shard 1 of cmq differed.
              description: Two replicas of shard 1 of cmq had different states after the same entry.
              runbook_url: docs/runbooks.md#cmqreplicasdiverged

  - name: old messages, except for those that are kept aside
    interval: 1m
    input_series:
      - series: cmq_queue_oldest_message_age_seconds{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 3500+60x20
      - series: cmq_queue_oldest_message_age_seconds{namespace="n", job="cmq", instance="a", queue="orders-dead"}
        values: 90000+60x20
      - series: cmq_queue_oldest_message_age_seconds{namespace="n", job="cmq", instance="a", queue="orders-dead.fifo"}
        values: 90000+60x20
    alert_rule_test:
      - {eval_time: 6m, alertname: CmqQueueOldestMessage, exp_alerts: []}
      - eval_time: 7m
        alertname: CmqQueueOldestMessage
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: orders}
            exp_annotations:
              summary: Messages wait long in queue orders.
              description: A message of queue orders (cmq) has been due for 1h 5m 20s and is not finished.
              runbook_url: docs/runbooks.md#cmqqueueoldestmessage

  - name: a broker that is dead and not ready by turns, one that is restarted twice, and another program
    interval: 1m
    input_series:
      - series: process_start_time_seconds{job="cmq", instance="a"}
        values: 1 _ 2 _ 3 _ 4 _ 5x70
      - series: cmq_ready{job="cmq", instance="a"}
        values: 0 stale 0 stale 0 stale 0 stale 0 stale 1x68
      - series: process_start_time_seconds{job="cmq", instance="b"}
        values: 1 2 3x70
      - series: cmq_ready{job="cmq", instance="b"}
        values: 1x72
      - series: process_start_time_seconds{job="other", instance="c"}
        values: 1+1x70
    alert_rule_test:
      - eval_time: 9m
        alertname: CmqBrokerRestarting
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: Broker a restarts again and again.
              description: The broker a (cmq) has restarted 4 times in an hour.
              runbook_url: docs/runbooks.md#cmqbrokerrestarting
      - {eval_time: 65m, alertname: CmqBrokerRestarting, exp_alerts: []}

  - name: data that was given up, for a day
    interval: 2m
    input_series:
      - series: cmq_data_given_up_timestamp_seconds{job="cmq", instance="a"}
        values: 0x4 600x740
      - series: cmq_storage_damaged{job="cmq", instance="b"}
        values: 0x4 1x740
    alert_rule_test:
      - {eval_time: 8m, alertname: CmqDataDamaged, exp_alerts: []}
      - eval_time: 24h20m
        alertname: CmqDataDamaged
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, instance: b}
            exp_annotations:
              summary: Broker b serves with damaged data.
              description: The broker b (cmq) has met damaged data, and may end at any time.
              runbook_url: docs/runbooks.md#cmqdatadamaged
      - {eval_time: 8m, alertname: CmqDataGivenUp, exp_alerts: []}
      - eval_time: 23h
        alertname: CmqDataGivenUp
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: Broker a could not trust its data.
              description: The broker a (cmq) found its data damaged or incomplete, and asked the others for theirs.
              runbook_url: docs/runbooks.md#cmqdatagivenup
      - {eval_time: 24h20m, alertname: CmqDataGivenUp, exp_alerts: []}

  - name: backlogs that grow, evenly over two pods or in steps; one that does not, one that is small, and one batch
    interval: 1m
    input_series:
      - series: cmq_queue_messages{namespace="n", job="cmq", instance="a", queue="even", state="active"}
        values: 5000000+50x90
      - series: cmq_queue_messages{namespace="n", job="cmq", instance="b", queue="even", state="active"}
        values: 5000000+50x90
      - series: cmq_queue_messages{namespace="n", job="cmq", instance="a", queue="steps", state="active"}
        values: 50000x19 100000x19 150000x19 200000x19
      - series: cmq_queue_messages{namespace="n", job="cmq", instance="a", queue="steady", state="active"}
        values: 100000x29 0 100000x60
      - series: cmq_queue_messages{namespace="n", job="cmq", instance="a", queue="small", state="active"}
        values: 1+10x90
      - series: cmq_queue_messages{namespace="n", job="cmq", instance="a", queue="batch", state="active"}
        values: 0x29 20000+20000x4 98000-2000x49
    alert_rule_test:
      - eval_time: 65m
        alertname: CmqQueueBacklogGrowing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: even}
            exp_annotations:
              summary: The backlog of queue even grows.
              description: >-
                For 20 minutes, queue even (cmq) has held at least 10M messages that nobody has received. That is over 1,000 more
                than in the 20 minutes before.
              runbook_url: docs/runbooks.md#cmqqueuebackloggrowing
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: steps}
            exp_annotations:
              summary: The backlog of queue steps grows.
              description: >-
                For 20 minutes, queue steps (cmq) has held at least 150k messages that nobody has received. That is over 1,000 more
                than in the 20 minutes before.
              runbook_url: docs/runbooks.md#cmqqueuebackloggrowing
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing", queue=~"steady|small|batch"}[90m])
        eval_time: 90m
        exp_samples: []

  - name: consumers that are late for a while
    interval: 1m
    input_series:
      - series: cmq_queue_late_work_seconds{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 0x9 300x30 0x20
      - series: cmq_queue_late_work_seconds{namespace="n", job="cmq", instance="b", queue="orders"}
        values: 0x60
    alert_rule_test:
      - {eval_time: 20m, alertname: CmqConsumersLate, exp_alerts: []}
      - eval_time: 26m
        alertname: CmqConsumersLate
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: orders}
            exp_annotations:
              summary: Consumers of queue orders need longer than its visibility timeout.
              description: >-
                Consumers of queue orders (cmq) need up to 300 seconds for 99 % of the messages. Those that are not deleted in time
                are delivered again.
              runbook_url: docs/runbooks.md#cmqconsumerslate
      - {eval_time: 45m, alertname: CmqConsumersLate, exp_alerts: []}

  - name: dead letters, expiry and panics, each for a quarter of an hour
    interval: 1m
    input_series:
      - series: cmq_queue_dead_lettered_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 0x9 4x40
      - series: cmq_queue_expired_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 0x9 4x40
      - series: cmq_http_panics_total{namespace="n", job="cmq", instance="a", port="client"}
        values: 0x9 4x40
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - eval_time: 15m
        alertname: CmqDeadLetterGrowing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: orders}
            exp_annotations:
              summary: Messages of queue orders are dead-lettered.
              description: 4 messages of queue orders (cmq) moved to a dead-letter queue in 15 minutes.
              runbook_url: docs/runbooks.md#cmqdeadlettergrowing
      - eval_time: 15m
        alertname: CmqMessagesExpired
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: orders}
            exp_annotations:
              summary: Messages of queue orders expire.
              description: >-
                4 messages of queue orders (cmq) expired in 15 minutes.
                While the trash has them, `cmq undo orders --in expired` brings them back.
              runbook_url: docs/runbooks.md#cmqmessagesexpired
      - eval_time: 15m
        alertname: CmqPanics
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: cmq, instance: a}
            exp_annotations:
              summary: Broker a met a bug.
              description: 4 requests made a (cmq) panic in 15 minutes.
              runbook_url: docs/runbooks.md#cmqpanics
      - {eval_time: 40m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 40m, alertname: CmqMessagesExpired, exp_alerts: []}
      - {eval_time: 40m, alertname: CmqPanics, exp_alerts: []}

  - name: dead letters and expiry before the first scrape after an outage; the sum adds no second alert
    interval: 1m
    input_series:
      - series: process_start_time_seconds{namespace="n", job="cmq", instance="a"}
        values: _x20 1170x30
      - series: cmq_queue_dead_lettered_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: _x20 50x30
      - series: cmq_queue_expired_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: _x20 50x30
      - series: cmq_queue_dead_lettered_messages_total{namespace="n", job="cmq", instance="a", queue="other"}
        values: _x20 0x30
      - series: cmq_queue_expired_messages_total{namespace="n", job="cmq", instance="a", queue="other"}
        values: _x20 0x30
      - series: cmq_dead_lettered_messages_total{namespace="n", job="cmq", instance="a"}
        values: _x20 50x30
      - series: cmq_expired_messages_total{namespace="n", job="cmq", instance="a"}
        values: _x20 50x30
      - series: cmq_queues{namespace="n", job="cmq", instance="a"}
        values: _x20 3x30
      - series: cmq_queues_shown{namespace="n", job="cmq", instance="a"}
        values: _x20 2x30
    alert_rule_test:
      - eval_time: 20m
        alertname: CmqDeadLetterGrowing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: orders}
            exp_annotations:
              summary: Messages of queue orders are dead-lettered.
              description: 50 messages of queue orders (cmq) moved to a dead-letter queue in 15 minutes.
              runbook_url: docs/runbooks.md#cmqdeadlettergrowing
      - eval_time: 20m
        alertname: CmqMessagesExpired
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, queue: orders}
            exp_annotations:
              summary: Messages of queue orders expire.
              description: >-
                50 messages of queue orders (cmq) expired in 15 minutes.
                While the trash has them, `cmq undo orders --in expired` brings them back.
              runbook_url: docs/runbooks.md#cmqmessagesexpired
      - {eval_time: 35m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 35m, alertname: CmqMessagesExpired, exp_alerts: []}

  - name: dead letters and expiry in a queue that loses its series, and before the first scrape in one that has none
    interval: 1m
    input_series:
      - series: process_start_time_seconds{namespace="n", job="cmq", instance="a"}
        values: -3600x39 _x20 3570x20
      - series: cmq_queue_dead_lettered_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 0x9 stale
      - series: cmq_queue_expired_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 0x9 stale
      - series: cmq_dead_lettered_messages_total{namespace="n", job="cmq", instance="a"}
        values: 0x9 4x29 _x20 7x20
      - series: cmq_expired_messages_total{namespace="n", job="cmq", instance="a"}
        values: 0x9 4x29 _x20 7x20
      - series: cmq_queues{namespace="n", job="cmq", instance="a"}
        values: 3x80
      - series: cmq_queues_shown{namespace="n", job="cmq", instance="a"}
        values: 2x80
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 9m, alertname: CmqMessagesExpired, exp_alerts: []}
      - eval_time: 15m
        alertname: CmqDeadLetterGrowing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq}
            exp_annotations:
              summary: Messages of queues without series are dead-lettered.
              description: 4 messages of queues without series (cmq) moved to a dead-letter queue in 15 minutes.
              runbook_url: docs/runbooks.md#cmqdeadlettergrowing
      - eval_time: 15m
        alertname: CmqMessagesExpired
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq}
            exp_annotations:
              summary: Messages of queues without series expire.
              description: >-
                4 messages of queues without series (cmq) expired in 15 minutes.
                While the trash has them, `cmq undo QUEUE --in expired` brings them back.
              runbook_url: docs/runbooks.md#cmqmessagesexpired
      - {eval_time: 30m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 30m, alertname: CmqMessagesExpired, exp_alerts: []}
      - eval_time: 60m
        alertname: CmqDeadLetterGrowing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq}
            exp_annotations:
              summary: Messages of queues without series are dead-lettered.
              description: 7 messages of queues without series (cmq) moved to a dead-letter queue in 15 minutes.
              runbook_url: docs/runbooks.md#cmqdeadlettergrowing
      - eval_time: 60m
        alertname: CmqMessagesExpired
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq}
            exp_annotations:
              summary: Messages of queues without series expire.
              description: >-
                7 messages of queues without series (cmq) expired in 15 minutes.
                While the trash has them, `cmq undo QUEUE --in expired` brings them back.
              runbook_url: docs/runbooks.md#cmqmessagesexpired
      - {eval_time: 75m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 75m, alertname: CmqMessagesExpired, exp_alerts: []}

  - name: old counts that a new Prometheus sees, or that a queue brings when it gets series, beside a pod that has just started
    interval: 1m
    input_series:
      - series: process_start_time_seconds{namespace="n", job="cmq", instance="a"}
        values: -3600x20
      - series: process_start_time_seconds{namespace="n", job="cmq", instance="b"}
        values: 0x20
      - series: cmq_queue_dead_lettered_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 9x20
      - series: cmq_queue_expired_messages_total{namespace="n", job="cmq", instance="a", queue="orders"}
        values: 9x20
      - series: cmq_queue_dead_lettered_messages_total{namespace="n", job="cmq", instance="a", queue="other"}
        values: _x5 4x15
      - series: cmq_queue_expired_messages_total{namespace="n", job="cmq", instance="a", queue="other"}
        values: _x5 4x15
      - series: cmq_dead_lettered_messages_total{namespace="n", job="cmq", instance="a"}
        values: 13x20
      - series: cmq_expired_messages_total{namespace="n", job="cmq", instance="a"}
        values: 13x20
      - series: cmq_queues{namespace="n", job="cmq", instance="a"}
        values: 3x20
      - series: cmq_queues_shown{namespace="n", job="cmq", instance="a"}
        values: 2x20
    alert_rule_test:
      - {eval_time: 1m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 1m, alertname: CmqMessagesExpired, exp_alerts: []}
      - {eval_time: 6m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 6m, alertname: CmqMessagesExpired, exp_alerts: []}

  - name: the sum does not stand in for a queue that was left out of the rule, while all queues have series
    interval: 1m
    input_series:
      - series: cmq_dead_lettered_messages_total{namespace="n", job="cmq", instance="a"}
        values: 0+1x20
      - series: cmq_expired_messages_total{namespace="n", job="cmq", instance="a"}
        values: 0+1x20
      - series: cmq_queues{namespace="n", job="cmq", instance="a"}
        values: 3x20
      - series: cmq_queues_shown{namespace="n", job="cmq", instance="a"}
        values: 3x20
    alert_rule_test:
      - {eval_time: 15m, alertname: CmqDeadLetterGrowing, exp_alerts: []}
      - {eval_time: 15m, alertname: CmqMessagesExpired, exp_alerts: []}

  - name: a subscription that fails, fills up, gives up messages and recovers
    interval: 1m
    input_series:
      - series: cmq_subscription_failing{job="cmq", instance="a", topic="t", subscription="s"}
        values: 1x20 0x20
      - series: cmq_subscription_backlog_messages{job="cmq", instance="a", topic="t", subscription="s"}
        values: 300000x7 600000x12 0x20
      - series: cmq_subscription_backlog_messages{job="cmq", instance="b", topic="t", subscription="s"}
        values: 300000x7 600000x12 0x20
      - series: cmq_given_up_messages_total{job="cmq", instance="a", outcome="dropped", reason="expired"}
        values: 0x9 4x40
    alert_rule_test:
      - {eval_time: 7m, alertname: CmqSubscriptionFailing, exp_alerts: []}
      - {eval_time: 7m, alertname: CmqSubscriptionBacklog, exp_alerts: []}
      - {eval_time: 7m, alertname: CmqMessagesGivenUp, exp_alerts: []}
      - eval_time: 15m
        alertname: CmqSubscriptionFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: Subscription s does not deliver.
              description: Deliveries from topic t (cmq) have failed for 10 minutes.
              runbook_url: docs/runbooks.md#cmqsubscriptionfailing
      - eval_time: 15m
        alertname: CmqSubscriptionBacklog
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: The backlog of subscription s is more than half full.
              description: When it is full, publishes to topic t (cmq) can fail.
              runbook_url: docs/runbooks.md#cmqsubscriptionbacklog
      - eval_time: 15m
        alertname: CmqMessagesGivenUp
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, outcome: dropped, reason: expired}
            exp_annotations:
              summary: Subscriptions give up messages.
              description: "4 messages (cmq) were dropped in 15 minutes: expired."
              runbook_url: docs/runbooks.md#cmqmessagesgivenup
      - {eval_time: 40m, alertname: CmqSubscriptionFailing, exp_alerts: []}
      - {eval_time: 40m, alertname: CmqSubscriptionBacklog, exp_alerts: []}
      - {eval_time: 40m, alertname: CmqMessagesGivenUp, exp_alerts: []}

  - name: cmq_subscription_backlog_usage_ratio passes its threshold, with and without series
    interval: 1m
    input_series:
      - series: cmq_subscription_backlog_usage_ratio{job="cmq", instance="a", topic="t", subscription="s"}
        values: 0.5x9 0.51x9 0x9
      - series: cmq_subscription_backlog_usage_ratio{job="cmq", instance="b", topic="t", subscription="s"}
        values: 0.5x9 0.51x9 0x9
      - series: cmq_subscriptions_max_backlog_usage_ratio{job="cmq", instance="a"}
        values: 0.5x9 0.51x9 0x9
      - series: cmq_subscriptions_max_backlog_usage_ratio{job="large", instance="c"}
        values: 0.5x9 0.51x9 0x9
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqSubscriptionBacklogFilling, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqSubscriptionBacklogFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: A backlog takes more than half of its bound.
              description: At the bound of t/s (cmq), publishes fail or messages do not reach it.
              runbook_url: docs/runbooks.md#cmqsubscriptionbacklogfilling
          - exp_labels: {severity: warning, job: large}
            exp_annotations:
              summary: A backlog takes more than half of its bound.
              description: At the bound of a subscription without series (large), publishes fail or messages do not reach it.
              runbook_url: docs/runbooks.md#cmqsubscriptionbacklogfilling
      - {eval_time: 22m, alertname: CmqSubscriptionBacklogFilling, exp_alerts: []}

  - name: cmq_subscription_oldest_message_age_seconds passes its threshold, with and without series
    interval: 1m
    input_series:
      - series: cmq_subscription_oldest_message_age_seconds{job="cmq", instance="a", topic="t", subscription="s"}
        values: 604800x9 604801x9 0x9
      - series: cmq_subscription_oldest_message_age_seconds{job="cmq", instance="b", topic="t", subscription="s"}
        values: 604800x9 604801x9 0x9
      - series: cmq_subscriptions_oldest_message_age_seconds{job="cmq", instance="a"}
        values: 604800x9 604801x9 0x9
      - series: cmq_subscriptions_oldest_message_age_seconds{job="large", instance="c"}
        values: 604800x9 604801x9 0x9
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqSubscriptionBacklogOld, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqSubscriptionBacklogOld
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: A backlog is more than 7 days old.
              description: Messages for t/s (cmq) are dead-lettered after 14 days. Without a dead-letter queue they expire after 28.
              runbook_url: docs/runbooks.md#cmqsubscriptionbacklogold
          - exp_labels: {severity: critical, job: large}
            exp_annotations:
              summary: A backlog is more than 7 days old.
              description: Messages for a subscription without series (large) are dead-lettered after 14 days. Without a dead-letter queue they expire after 28.
              runbook_url: docs/runbooks.md#cmqsubscriptionbacklogold
      - {eval_time: 22m, alertname: CmqSubscriptionBacklogOld, exp_alerts: []}

  - name: cmq_subscription_parked_messages passes its threshold, with and without series
    interval: 1m
    input_series:
      - series: cmq_subscription_parked_messages{job="cmq", instance="a", topic="t", subscription="s"}
        values: 0x9 1x9 0x9
      - series: cmq_subscription_parked_messages{job="cmq", instance="b", topic="t", subscription="s"}
        values: 0x9 1x9 0x9
      - series: cmq_parked_messages{job="cmq", instance="a"}
        values: 0x9 1x9 0x9
      - series: cmq_parked_messages{job="large", instance="c"}
        values: 0x9 1x9 0x9
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqSubscriptionParked, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqSubscriptionParked
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: A subscription has parked messages.
              description: Messages for t/s (cmq) wait until somebody redrives or purges them.
              runbook_url: docs/runbooks.md#cmqsubscriptionparked
          - exp_labels: {severity: warning, job: large}
            exp_annotations:
              summary: A subscription has parked messages.
              description: Messages for a subscription without series (large) wait until somebody redrives or purges them.
              runbook_url: docs/runbooks.md#cmqsubscriptionparked
      - {eval_time: 22m, alertname: CmqSubscriptionParked, exp_alerts: []}

  - name: cmq_subscription_parked_usage_ratio passes its threshold, with and without series
    interval: 1m
    input_series:
      - series: cmq_subscription_parked_usage_ratio{job="cmq", instance="a", topic="t", subscription="s"}
        values: 0.5x9 0.51x9 0x9
      - series: cmq_subscription_parked_usage_ratio{job="cmq", instance="b", topic="t", subscription="s"}
        values: 0.5x9 0.51x9 0x9
      - series: cmq_subscriptions_max_parked_usage_ratio{job="cmq", instance="a"}
        values: 0.5x9 0.51x9 0x9
      - series: cmq_subscriptions_max_parked_usage_ratio{job="large", instance="c"}
        values: 0.5x9 0.51x9 0x9
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqSubscriptionParkedAtRisk, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqSubscriptionParkedAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: Parked messages may soon expire, or leave their subscription no room.
              description: Those of t/s (cmq) have used half of their room or of their 14 days.
              runbook_url: docs/runbooks.md#cmqsubscriptionparkedatrisk
          - exp_labels: {severity: critical, job: large}
            exp_annotations:
              summary: Parked messages may soon expire, or leave their subscription no room.
              description: Those of a subscription without series (large) have used half of their room or of their 14 days.
              runbook_url: docs/runbooks.md#cmqsubscriptionparkedatrisk
      - {eval_time: 22m, alertname: CmqSubscriptionParkedAtRisk, exp_alerts: []}

  - name: cmq_subscription_oldest_parked_age_seconds passes its threshold, with and without series
    interval: 1m
    input_series:
      - series: cmq_subscription_oldest_parked_age_seconds{job="cmq", instance="a", topic="t", subscription="s"}
        values: 604800x9 604801x9 0x9
      - series: cmq_subscription_oldest_parked_age_seconds{job="cmq", instance="b", topic="t", subscription="s"}
        values: 604800x9 604801x9 0x9
      - series: cmq_subscriptions_oldest_parked_age_seconds{job="cmq", instance="a"}
        values: 604800x9 604801x9 0x9
      - series: cmq_subscriptions_oldest_parked_age_seconds{job="large", instance="c"}
        values: 604800x9 604801x9 0x9
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqSubscriptionParkedAtRisk, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqSubscriptionParkedAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: Parked messages may soon expire, or leave their subscription no room.
              description: Those of t/s (cmq) have used half of their room or of their 14 days.
              runbook_url: docs/runbooks.md#cmqsubscriptionparkedatrisk
          - exp_labels: {severity: critical, job: large}
            exp_annotations:
              summary: Parked messages may soon expire, or leave their subscription no room.
              description: Those of a subscription without series (large) have used half of their room or of their 14 days.
              runbook_url: docs/runbooks.md#cmqsubscriptionparkedatrisk
      - {eval_time: 22m, alertname: CmqSubscriptionParkedAtRisk, exp_alerts: []}

  - name: cmq_subscription_suspended passes its threshold, with and without series
    interval: 1m
    input_series:
      - series: cmq_subscription_suspended{job="cmq", instance="a", topic="t", subscription="s"}
        values: 0x9 1x9 0x9
      - series: cmq_subscription_suspended{job="cmq", instance="b", topic="t", subscription="s"}
        values: 0x9 1x9 0x9
      - series: cmq_subscriptions_suspended{job="cmq", instance="a"}
        values: 0x9 1x9 0x9
      - series: cmq_subscriptions_suspended{job="large", instance="c"}
        values: 0x9 1x9 0x9
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqSubscriptionSuspended, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqSubscriptionSuspended
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, topic: t, subscription: s}
            exp_annotations:
              summary: A subscription misses all new messages.
              description: The backlog of t/s (cmq) is full.
              runbook_url: docs/runbooks.md#cmqsubscriptionsuspended
          - exp_labels: {severity: critical, job: large}
            exp_annotations:
              summary: A subscription misses all new messages.
              description: The backlog of a subscription without series (large) is full.
              runbook_url: docs/runbooks.md#cmqsubscriptionsuspended
      - {eval_time: 22m, alertname: CmqSubscriptionSuspended, exp_alerts: []}

  - name: a volume that is full in a day, one that fills more slowly, one that is full
    interval: 1m
    input_series:
      - series: cmq_storage_free_bytes{job="cmq", instance="fast"}
        values: 9000-3x300
      - series: cmq_storage_free_bytes{job="cmq", instance="slow"}
        values: 9000-1x300
      - series: cmq_storage_reserve_bytes{job="cmq", instance="fast"}
        values: 4500x300
      - series: cmq_storage_reserve_bytes{job="cmq", instance="slow"}
        values: 4500x300
      - series: cmq_storage_takes_sends{job="cmq", instance="fast"}
        values: 1x300
      - series: cmq_storage_takes_sends{job="cmq", instance="full"}
        values: 0x300
    alert_rule_test:
      - eval_time: 3h
        alertname: CmqStorageFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: fast}
            exp_annotations:
              summary: The volume of fast fills up.
              description: >-
                At the pace of the last hours the volume of fast (cmq) is down to its reserve within a day; sends are refused
                then.
              runbook_url: docs/runbooks.md#cmqstoragefillingup
      - eval_time: 3h
        alertname: CmqSendsRefusedForDisk
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, instance: full}
            exp_annotations:
              summary: The volume of full is full. Sends are refused, unless most pods of their shard have room.
              description: Less than the reserve is free on the volume of full (cmq). Receives and deletes go on.
              runbook_url: docs/runbooks.md#cmqsendsrefusedfordisk

  - name: slow commits and tables that do not keep up
    interval: 1m
    input_series:
      - series: cmq_storage_commit_seconds_bucket{namespace="n", job="cmq", instance="slow", le="0.2"}
        values: 0+90x30
      - series: cmq_storage_commit_seconds_bucket{namespace="n", job="cmq", instance="slow", le="0.4"}
        values: 0+100x30
      - series: cmq_storage_commit_seconds_bucket{namespace="n", job="cmq", instance="slow", le="+Inf"}
        values: 0+100x30
      - series: cmq_storage_commit_seconds_bucket{namespace="n", job="cmq", instance="fast", le="0.2"}
        values: 0+100x30
      - series: cmq_storage_commit_seconds_bucket{namespace="n", job="cmq", instance="fast", le="+Inf"}
        values: 0+100x30
      - series: cmq_storage_commits_held_back_total{namespace="n", job="cmq", instance="slow"}
        values: 0+3x30
      - series: cmq_storage_commits_held_back_total{namespace="n", job="cmq", instance="fast"}
        values: 3x30
      - series: cmq_problems{namespace="n", job="cmq", instance="slow", kind="volume_throttled"}
        values: 1x8 stale 1x20
      - series: cmq_problems{namespace="n", job="cmq", instance="fast", kind="volume_throttled"}
        values: _x10 1x5 stale
    alert_rule_test:
      - eval_time: 20m
        alertname: CmqVolumeThrottled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, instance: slow}
            exp_annotations:
              summary: The volume of slow is at its limit.
              description: Calls wait for the IOPS or the throughput of the volume of slow (cmq).
              runbook_url: docs/runbooks.md#cmqvolumethrottled
      - eval_time: 20m
        alertname: CmqCommitSlow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, instance: slow}
            exp_annotations:
              summary: The disk of slow is slow.
              description: One commit in a hundred of slow (cmq) takes 380ms or more.
              runbook_url: docs/runbooks.md#cmqcommitslow
      - eval_time: 20m
        alertname: CmqWritesHeldBack
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, instance: slow}
            exp_annotations:
              summary: The tables of slow do not keep up with its log.
              description: >-
                The log of slow (cmq) is full: commits wait until its oldest rows are moved to the tables.
              runbook_url: docs/runbooks.md#cmqwritesheldback

  - name: failing calls, refused requests and refused connections
    interval: 1m
    input_series:
      - series: cmq_api_requests_total{namespace="n", job="cmq", instance="a", action="SendMessage", code="0"}
        values: 0+95x30
      - series: cmq_api_requests_total{namespace="n", job="cmq", instance="a", action="SendMessage", code="6000"}
        values: 0+3x30
      - series: cmq_api_requests_total{namespace="n", job="cmq", instance="a", action="SendMessage", code="ServiceUnavailable"}
        values: 0+2x30
      - series: cmq_api_requests_total{namespace="n", job="good", instance="b", action="SendMessage", code="0"}
        values: 0+100x30
      - series: cmq_api_requests_total{namespace="n", job="good", instance="b", action="ReceiveMessage", code="7000"}
        values: 0+100x30
      - series: cmq_refused_requests_total{namespace="n", job="cmq", instance="a", reason="inbox_full"}
        values: 0+60x30
      - series: cmq_refused_requests_total{namespace="n", job="cmq", instance="a", reason="heap_full"}
        values: 0+120x30
      - series: cmq_refused_requests_total{namespace="n", job="cmq", instance="a", reason="queue_missing"}
        values: 0+60x30
      - series: cmq_http_connections_refused_total{namespace="n", job="cmq", instance="a", port="client"}
        values: 0+6x30
    alert_rule_test:
      - eval_time: 20m
        alertname: CmqErrorsHigh
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: cmq}
            exp_annotations:
              summary: Calls of cmq fail.
              description: "5% of the calls of cmq fail because of the broker. Clients should retry them."
              runbook_url: docs/runbooks.md#cmqerrorshigh
      - eval_time: 20m
        alertname: CmqOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, reason: inbox_full}
            exp_annotations:
              summary: "cmq has reached a limit: inbox_full."
              description: "cmq refuses 1 requests a second (inbox_full)."
              runbook_url: docs/runbooks.md#cmqoverloaded
          - exp_labels: {severity: warning, namespace: n, job: cmq, reason: heap_full}
            exp_annotations:
              summary: "cmq has reached a limit: heap_full."
              description: "cmq refuses 2 requests a second (heap_full)."
              runbook_url: docs/runbooks.md#cmqoverloaded
      - eval_time: 20m
        alertname: CmqConnectionsRefused
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq, instance: a, port: client}
            exp_annotations:
              summary: Broker a turns connections away.
              description: The client port of a (cmq) has reached its limit of connections.
              runbook_url: docs/runbooks.md#cmqconnectionsrefused

  - name: state memory fills up
    interval: 1m
    input_series:
      - series: cmq_state_memory_bytes{namespace="n", job="cmq", instance="a"}
        values: 0+5x20
      - series: cmq_state_memory_limit_bytes{namespace="n", job="cmq", instance="a"}
        values: 100x20
    alert_rule_test:
      - eval_time: 13m
        alertname: CmqStateMemoryHigh
      - eval_time: 15m
        alertname: CmqStateMemoryHigh
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: cmq}
            exp_annotations:
              summary: cmq is running out of memory for delays, groups and deduplication ids.
              description: cmq uses 75% of its state memory. From 87.5% on it refuses sends that need more.
              runbook_url: docs/runbooks.md#cmqstatememoryhigh

  - name: files that were refused, and a queue that cannot be made what its manifest says
    interval: 1m
    input_series:
      - series: cmq_manifests_refused{job="cmq", instance="a"}
        values: 0x9 1x100
      - series: cmq_access_keys_refused{job="cmq", instance="a"}
        values: 0x9 1x100
      - series: cmq_manifests_pending_queues{job="cmq", instance="b"}
        values: 1x100
      - series: cmq_manifests_pending_queues{job="cmq", instance="c"}
        values: 1x5 0x95
    alert_rule_test:
      - eval_time: 9m
        alertname: CmqAccessKeysNotApplied
        exp_alerts: []
      - eval_time: 100m
        alertname: CmqAccessKeysNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: New access keys of a were refused.
              description: A change of the keys, issuer or deny list of a (cmq) was refused. The old ones stay valid.
              runbook_url: docs/runbooks.md#cmqaccesskeysnotapplied
      - eval_time: 100m
        alertname: CmqManifestsNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: Queues of a are not what its manifests say.
              description: >-
                The manifests of a (cmq) changed and were refused, or a queue cannot be made what they say.
              runbook_url: docs/runbooks.md#cmqmanifestsnotapplied
          - exp_labels: {severity: warning, job: cmq, instance: b}
            exp_annotations:
              summary: Queues of b are not what its manifests say.
              description: >-
                The manifests of b (cmq) changed and were refused, or a queue cannot be made what they say.
              runbook_url: docs/runbooks.md#cmqmanifestsnotapplied

  - name: a change of manifests that would drop messages
    interval: 1m
    input_series:
      - series: cmq_manifests_held_changes{job="cmq", instance="a"}
        values: 0x4 1x9
    alert_rule_test:
      - eval_time: 4m
        alertname: CmqManifestsDropMessages
        exp_alerts: []
      - eval_time: 5m
        alertname: CmqManifestsDropMessages
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, instance: a}
            exp_annotations:
              summary: A change of the manifests of a is about to drop messages.
              description: Restore the manifests of a (cmq) to cancel it.
              runbook_url: docs/runbooks.md#cmqmanifestsdropmessages

  - name: a certificate that expires soon, one that has expired, and one that is renewed
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="certificate_expiring"}
        values: 1x20
      - series: cmq_problems{job="cmq", instance="b", kind="certificate_invalid"}
        values: 1x20
      - series: cmq_problems{job="cmq", instance="c", kind="certificate_expiring"}
        values: 1x4 stale
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqCertificateExpiring, exp_alerts: []}
      - eval_time: 11m
        alertname: CmqCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: A certificate of a expires soon, or is not valid.
              description: Nobody has renewed a certificate of a (cmq). `cmq status` names it.
              runbook_url: docs/runbooks.md#cmqcertificateexpiring
          - exp_labels: {severity: warning, job: cmq, instance: b}
            exp_annotations:
              summary: A certificate of b expires soon, or is not valid.
              description: Nobody has renewed a certificate of b (cmq). `cmq status` names it.
              runbook_url: docs/runbooks.md#cmqcertificateexpiring

  - name: an expiring certificate of a port has its label, and a short-lived one raises nothing
    interval: 1m
    input_series:
      - series: cmq_tls_certificate_expiry_timestamp_seconds{job="cmq", instance="late", port="admin"}
        values: 0x20
      - series: cmq_tls_certificate_expiry_timestamp_seconds{job="cmq", instance="late", port="peer"}
        values: 1296000x20
      - series: cmq_tls_certificate_expiry_timestamp_seconds{job="cmq", instance="late", port="client"}
        values: 86400x20
      - series: cmq_problems{job="cmq", instance="late", kind="certificate_expiring"}
        values: 1x20
      - series: cmq_tls_certificate_expiry_timestamp_seconds{job="cmq", instance="short-lived", port="client"}
        values: 86400x20
    alert_rule_test:
      - eval_time: 11m
        alertname: CmqCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: late, port: client}
            exp_annotations:
              summary: A certificate of late expires soon, or is not valid.
              description: Nobody has renewed a certificate of late (cmq). `cmq status` names it.
              runbook_url: docs/runbooks.md#cmqcertificateexpiring

  - name: the notice of a new CA, and a deadline that needs nobody
    interval: 1m
    input_series:
      - series: cmq_operator_deadline_timestamp_seconds{broker_namespace="shop", broker="orders", deadline="ClientAuthorityChange", near="true"}
        values: 7776000x20
      - series: cmq_operator_deadline_timestamp_seconds{broker_namespace="shop", broker="orders", deadline="FormerIssuer", near="false"}
        values: 90000x20
    alert_rule_test:
      - {eval_time: 14m, alertname: CmqDeadlineNear, exp_alerts: []}
      - eval_time: 16m
        alertname: CmqDeadlineNear
        exp_alerts:
          - exp_labels: {severity: warning, broker_namespace: shop, broker: orders, deadline: ClientAuthorityChange}
            exp_annotations:
              summary: The deadline ClientAuthorityChange of Broker shop/orders needs a person.
              description: It is at 1970-04-01 00:00:00 +0000 UTC. The condition CertificatesReady of the Broker says what to do.
              runbook_url: docs/runbooks.md#cmqdeadlinenear

  - name: an issuer of people that stays down, and one that comes back
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="issuer_unreachable"}
        values: _x5 1x30
      - series: cmq_problems{job="cmq", instance="b", kind="issuer_unreachable"}
        values: 1x9 stale
    alert_rule_test:
      - {eval_time: 19m, alertname: CmqSignInAtRisk, exp_alerts: []}
      - eval_time: 21m
        alertname: CmqSignInAtRisk
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: Broker a cannot fetch the keys of the issuer of people.
              description: After a restart of a (cmq) or a rotation of the keys, nobody can sign in there.
              runbook_url: docs/runbooks.md#cmqsigninatrisk

  - name: refused files, with and without an alert of their own
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="files_refused"}
        values: _x4 1x9
      - series: cmq_access_keys_refused{job="cmq", instance="a"}
        values: 0x14
      - series: cmq_problems{job="cmq", instance="b", kind="files_refused"}
        values: 1x14
      - series: cmq_access_keys_refused{job="cmq", instance="b"}
        values: 1x14
    alert_rule_test:
      - {eval_time: 3m, alertname: CmqFilesRefused, exp_alerts: []}
      - eval_time: 8m
        alertname: CmqFilesRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a}
            exp_annotations:
              summary: Changed files of a were refused.
              description: The old ones stay in use on a (cmq). `cmq status` names the file and the fault.
              runbook_url: docs/runbooks.md#cmqfilesrefused

  - name: a subscription that blocks its topic for a while
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="topic_blocked", tenant="shop", topic="t", subscription="s"}
        values: 1x9 stale
      - series: cmq_problems{job="cmq", instance="b", kind="topic_blocked", tenant="shop", topic="t", subscription="s"}
        values: 1x9 stale
    alert_rule_test:
      - eval_time: 3m
        alertname: CmqTopicBlocked
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, tenant: shop, topic: t, subscription: s}
            exp_annotations:
              summary: A topic refuses publishes.
              description: The backlog of t/s (cmq) is full. Repair its target; `cmq status` says why it fails.
              runbook_url: docs/runbooks.md#cmqtopicblocked
      - {eval_time: 12m, alertname: CmqTopicBlocked, exp_alerts: []}

  - name: a replay that fails and is ordered again, beside an EndingPoint
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="replay_failed", tenant="shop", topic="t", subscription="s"}
        values: _x2 1x7 stale
      - series: cmq_problems{job="cmq", instance="b", kind="replay_failed", tenant="shop", topic="t", subscription="s"}
        values: _x2 1x7 stale
      - series: cmq_problems{job="cmq", instance="a", kind="delivery_ended", topic="t", subscription="ended"}
        values: 1x12
    alert_rule_test:
      - {eval_time: 1m, alertname: CmqReplayFailed, exp_alerts: []}
      - eval_time: 3m
        alertname: CmqReplayFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, topic: t, subscription: s}
            exp_annotations:
              summary: A replay has failed.
              description: The replay of t/s (cmq) ended before it had delivered all messages. `cmq status` says why.
              runbook_url: docs/runbooks.md#cmqreplayfailed
      - {eval_time: 12m, alertname: CmqReplayFailed, exp_alerts: []}

  - name: a closed queue that stays, and one that drains
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="closed", tenant="shop", queue="orders"}
        values: 1x20
      - series: cmq_problems{job="cmq", instance="b", kind="closed", tenant="shop", queue="orders"}
        values: 1x20
      - series: cmq_problems{job="cmq", instance="a", kind="closed", queue="old"}
        values: 1x9 stale
    alert_rule_test:
      - {eval_time: 14m, alertname: CmqClosed, exp_alerts: []}
      - eval_time: 16m
        alertname: CmqClosed
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, queue: orders}
            exp_annotations:
              summary: A queue, topic or subscription takes no new messages.
              description: Nobody declares orders (cmq) any more, and it still has messages.
              runbook_url: docs/runbooks.md#cmqclosed

  - name: limits that last, and a single refusal
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="limit_reached", tenant="shop", queue="orders"}
        values: 1x20
      - series: cmq_problems{job="cmq", instance="a", kind="limit_reached"}
        values: 1x20
      - series: cmq_problems{job="cmq", instance="b", kind="limit_reached", queue="once"}
        values: 1x5 stale
    alert_rule_test:
      - {eval_time: 9m, alertname: CmqLimitReached, exp_alerts: []}
      - eval_time: 11m
        alertname: CmqLimitReached
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, queue: orders}
            exp_annotations:
              summary: A limit refuses calls.
              description: For 10 minutes, orders (cmq) has been at a limit. `cmq status` names it.
              runbook_url: docs/runbooks.md#cmqlimitreached
          - exp_labels: {severity: warning, job: cmq}
            exp_annotations:
              summary: A limit refuses calls.
              description: For 10 minutes, the broker (cmq) has been at a limit. `cmq status` names it.
              runbook_url: docs/runbooks.md#cmqlimitreached

  - name: a certificate that was refused
    interval: 1m
    input_series:
      - series: cmq_tls_refused{job="cmq", instance="a", port="admin"}
        values: 0x9 1x100
    alert_rule_test:
      - eval_time: 9m
        alertname: CmqCertificateNotApplied
        exp_alerts: []
      - eval_time: 100m
        alertname: CmqCertificateNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, instance: a, port: admin}
            exp_annotations:
              summary: A new certificate of a was refused.
              description: The certificate of the admin port of a (cmq) changed and was refused. The old one stays in use.
              runbook_url: docs/runbooks.md#cmqcertificatenotapplied

  - name: a pod that finds no node while another operator takes over, and pods that restart one by one
    interval: 1m
    input_series:
      - series: cmq_operator_missing_pods{instance="a", broker_namespace="shop", broker="orders"}
        values: 0 1x4 stale
      - series: cmq_operator_missing_pods{instance="b", broker_namespace="shop", broker="orders"}
        values: _x6 1x9 0x3
      - series: cmq_operator_missing_pods{instance="b", broker_namespace="shop", broker="bus"}
        values: _x6 1x2 0 1x2 0 1x2 0x1
    alert_rule_test:
      - {eval_time: 10m, alertname: CmqPodsMissing, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqPodsMissing
        exp_alerts:
          - exp_labels: {severity: critical, broker_namespace: shop, broker: orders}
            exp_annotations:
              summary: Pods of Broker shop/orders do not serve.
              description: For 10 minutes too few pods have served; 1 missing now. The conditions of the Broker say why.
              runbook_url: docs/runbooks.md#cmqpodsmissing
      - {eval_time: 16m, alertname: CmqPodsMissing, exp_alerts: []}

  - name: a long roll in which no scrape sees all pods serve, and whose last pod does not come
    interval: 1m
    input_series:
      - series: cmq_operator_missing_pods{broker_namespace="shop", broker="orders"}
        values: 1x40
      - series: cmq_operator_last_roll_step_timestamp_seconds{broker_namespace="shop", broker="orders"}
        values: 0x4 300x4 600x4 900x25
    alert_rule_test:
      - {eval_time: 26m, alertname: CmqPodsMissing, exp_alerts: []}
      - eval_time: 29m
        alertname: CmqPodsMissing
        exp_alerts:
          - exp_labels: {severity: critical, broker_namespace: shop, broker: orders}
            exp_annotations:
              summary: Pods of Broker shop/orders do not serve.
              description: For 10 minutes too few pods have served; 1 missing now. The conditions of the Broker say why.
              runbook_url: docs/runbooks.md#cmqpodsmissing

  - name: backups that fail while another operator takes over, and one that succeeds at its next attempt
    interval: 1m
    input_series:
      - series: cmq_operator_backup_failing{instance="a", broker_namespace="shop", broker="orders"}
        values: 1x9 stale
      - series: cmq_operator_backup_failing{instance="b", broker_namespace="shop", broker="orders"}
        values: _x10 1x10
      - series: cmq_operator_backup_failing{instance="b", broker_namespace="shop", broker="bus"}
        values: _x10 1x7 0x3
    alert_rule_test:
      - eval_time: 16m
        alertname: CmqBackupFailing
        exp_alerts:
          - exp_labels: {severity: warning, broker_namespace: shop, broker: orders}
            exp_annotations:
              summary: Backups of Broker shop/orders fail.
              description: The last backup failed, or none can start. The condition BackupReady of the Broker says why.
              runbook_url: docs/runbooks.md#cmqbackupfailing

  - name: backups that are stale, and one that is a moment late
    interval: 1m
    input_series:
      - series: cmq_operator_backup_stale{broker_namespace="shop", broker="orders"}
        values: 0 1 1 1
      - series: cmq_operator_backup_stale{broker_namespace="shop", broker="bus"}
        values: 0 0 1 0
    alert_rule_test:
      - eval_time: 2m
        alertname: CmqBackupStale
        exp_alerts:
          - exp_labels: {severity: warning, broker_namespace: shop, broker: orders}
            exp_annotations:
              summary: The last backup of Broker shop/orders is too old.
              description: No backup has succeeded within maxAgeSeconds. The condition BackupReady of the Broker says more.
              runbook_url: docs/runbooks.md#cmqbackupstale

  - name: objects in trouble, one with a reason that changes, and one that only starts
    interval: 1m
    input_series:
      - series: cmq_operator_object_trouble{kind="broker", object_namespace="shop", name="orders", reason="AuthorityMissing"}
        values: 1x20
      - series: cmq_operator_object_trouble{kind="queue", object_namespace="shop", name="orders", reason="BrokerNotFound"}
        values: 1x9 stale
      - series: cmq_operator_object_trouble{kind="queue", object_namespace="shop", name="orders", reason="QueueExists"}
        values: _x10 1x10
      - series: cmq_operator_object_trouble{kind="queue", object_namespace="shop", name="new", reason="Starting"}
        values: 1x3 stale
      - series: cmq_operator_object_trouble{kind="topic", object_namespace="shop", name="orders", reason="TopicExists"}
        values: 1x20
      - series: cmq_operator_object_trouble{kind="subscription", object_namespace="shop", name="orders", reason="ConsentRequired"}
        values: 1x20
    alert_rule_test:
      - eval_time: 16m
        alertname: CmqBrokerNotReconciled
        exp_alerts:
          - exp_labels: {severity: warning, object_namespace: shop, name: orders}
            exp_annotations:
              summary: Broker shop/orders is not ready, or its spec is not in force.
              description: It has been so for 15 minutes. `kubectl -n shop describe cbr orders` says why, and what to do.
              runbook_url: docs/runbooks.md#cmqbrokernotreconciled
      - eval_time: 16m
        alertname: CmqQueueNotReconciled
        exp_alerts:
          - exp_labels: {severity: warning, tenant: shop, object_namespace: shop, name: orders}
            exp_annotations:
              summary: Queue shop/orders is not ready, or its spec is not in force.
              description: It has been so for 15 minutes. `kubectl -n shop describe cq orders` says why, and what to do.
              runbook_url: docs/runbooks.md#cmqqueuenotreconciled
      - eval_time: 16m
        alertname: CmqTopicNotReconciled
        exp_alerts:
          - exp_labels: {severity: warning, tenant: shop, object_namespace: shop, name: orders}
            exp_annotations:
              summary: Topic shop/orders is not ready, or its spec is not in force.
              description: It has been so for 15 minutes. `kubectl -n shop describe ctopic orders` says why, and what to do.
              runbook_url: docs/runbooks.md#cmqtopicnotreconciled
      - eval_time: 16m
        alertname: CmqSubscriptionNotReconciled
        exp_alerts:
          - exp_labels: {severity: warning, tenant: shop, object_namespace: shop, name: orders}
            exp_annotations:
              summary: Subscription shop/orders is not ready, or its spec is not in force.
              description: It has been so for 15 minutes. `kubectl -n shop describe csub orders` says why, and what to do.
              runbook_url: docs/runbooks.md#cmqsubscriptionnotreconciled
      - eval_time: 1m
        alertname: CmqConsentRequired
        exp_alerts:
          - exp_labels: {severity: critical, tenant: shop, kind: subscription, object_namespace: shop, name: orders}
            exp_annotations:
              summary: A change of subscription shop/orders would drop messages or remove a protection.
              description: Restore its spec to cancel the change. A shorter retention takes effect after 10 minutes.
              runbook_url: docs/runbooks.md#cmqconsentrequired
      - eval_time: 2m
        alertname: CmqAuthorityMissing
        exp_alerts:
          - exp_labels: {severity: critical, object_namespace: shop, name: orders}
            exp_annotations:
              summary: The CA of Broker shop/orders is lost.
              description: Restore its Secret, or rotate with overlap by the annotation cmq.dev/rotate-certificates. Until then no change reaches its queues.
              runbook_url: docs/runbooks.md#cmqauthoritymissing

  - name: operators that never lead, one that is gone, and one that takes over
    interval: 1m
    input_series:
      - series: cmq_operator_leader{namespace="idle", job="operator", instance="a"}
        values: 0x20
      - series: cmq_operator_leader{namespace="gone", job="operator", instance="a"}
        values: 1x4 stale
      - series: cmq_operator_leader{namespace="well", job="operator", instance="a"}
        values: 1x4 stale
      - series: cmq_operator_leader{namespace="well", job="operator", instance="b"}
        values: 0x6 1x13
    alert_rule_test:
      - {eval_time: 4m, alertname: CmqOperatorWithoutLeader, exp_alerts: []}
      - eval_time: 12m
        alertname: CmqOperatorWithoutLeader
        exp_alerts:
          - exp_labels: {severity: warning, namespace: idle, job: operator}
            exp_annotations:
              summary: No operator in idle leads.
              description: For 5 minutes nobody has applied changes of Brokers and Queues, or written their status.
              runbook_url: docs/runbooks.md#cmqoperatorwithoutleader
          - exp_labels: {severity: warning, namespace: gone, job: operator}
            exp_annotations:
              summary: No operator in gone leads.
              description: For 5 minutes nobody has applied changes of Brokers and Queues, or written their status.
              runbook_url: docs/runbooks.md#cmqoperatorwithoutleader

  - name: a namespace approaches its backlog quota
    interval: 1m
    input_series:
      - series: cmq_quota_used{job="cmq", instance="a", resource="backlog_bytes", tenant="shop"}
        values: 80x10 95x10
      - series: cmq_quota_limit{job="cmq", instance="a", resource="backlog_bytes", tenant="shop"}
        values: 100x21
    alert_rule_test:
      - {eval_time: 10m, alertname: CmqBacklogQuotaNearlyFull, exp_alerts: []}
      - eval_time: 20m
        alertname: CmqBacklogQuotaNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop}
            exp_annotations:
              summary: Namespace shop uses more than 90 % of its backlog quota.
              description: At the quota, cmq refuses sends to its queues and topics.
              runbook_url: docs/runbooks.md#cmqbacklogquotanearlyfull

  - name: a volume that is enlarged, and goes on filling as fast
    interval: 1m
    input_series:
      # MB: 10 GB more after 4 hours, and down to the reserve after 10.
      - series: cmq_storage_free_bytes{job="cmq", instance="a"}
        values: 8500-30x239 11300-30x360
      - series: cmq_storage_reserve_bytes{job="cmq", instance="a"}
        values: 500x600
    promql_expr_test:
      - expr: count(ALERTS{alertname="CmqStorageFillingUp", alertstate="firing"})
        eval_time: 8h
        exp_samples: [{labels: "{}", value: 1}]

  - name: each alert about a queue names its owner, also while two pods report it
    interval: 1m
    input_series:
      - series: cmq_queue_owner{job="cmq", queue="shop__jobs", tenant="shop", instance="a"}
        values: 1x70
      - series: cmq_queue_owner{job="cmq", queue="shop__jobs", tenant="shop", instance="b"}
        values: 1x70
      - series: cmq_queue_oldest_message_age_seconds{job="cmq", queue="shop__jobs", instance="a"}
        values: 4000x70
      - series: cmq_queue_messages{job="cmq", queue="shop__jobs", instance="a", state="active"}
        values: 0+1000x70
      - series: cmq_queue_late_work_seconds{job="cmq", queue="shop__jobs", instance="a"}
        values: 40x70
      - series: cmq_queue_dead_lettered_messages_total{job="cmq", queue="shop__jobs", instance="a"}
        values: 0+1x70
      - series: cmq_queue_expired_messages_total{job="cmq", queue="shop__jobs", instance="a"}
        values: 0+1x70
    promql_expr_test:
      - expr: count by (alertname, tenant) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="CmqQueueOldestMessage", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqQueueBacklogGrowing", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqConsumersLate", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqDeadLetterGrowing", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqMessagesExpired", tenant="shop"}', value: 1}

  - name: each alert about a subscription names its owner, also while two pods report it
    interval: 1m
    input_series:
      - series: cmq_subscription_owner{job="cmq", topic="bank__events", subscription="shop.all", tenant="shop", instance="a"}
        values: 1x70
      - series: cmq_subscription_owner{job="cmq", topic="bank__events", subscription="shop.all", tenant="shop", instance="b"}
        values: 1x70
      - series: cmq_subscription_failing{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 1x70
      - series: cmq_subscription_backlog_messages{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 600000x70
      - series: cmq_subscription_backlog_usage_ratio{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 0.6x70
      - series: cmq_subscription_oldest_message_age_seconds{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 700000x70
      - series: cmq_subscription_parked_messages{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 1x70
      - series: cmq_subscription_parked_usage_ratio{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 0.6x70
      - series: cmq_subscription_oldest_parked_age_seconds{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 700000x70
      - series: cmq_subscription_suspended{job="cmq", topic="bank__events", subscription="shop.all", instance="a"}
        values: 1x70
    promql_expr_test:
      - expr: count by (alertname, tenant) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="CmqSubscriptionFailing", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqSubscriptionBacklog", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqSubscriptionBacklogFilling", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqSubscriptionBacklogOld", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqSubscriptionParked", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqSubscriptionParkedAtRisk", tenant="shop"}', value: 1}
          - {labels: '{alertname="CmqSubscriptionSuspended", tenant="shop"}', value: 1}

  - name: a missed tick alerts its owner for an hour, also if no earlier sample exists
    interval: 1m
    input_series:
      - series: cmq_schedule_last_miss_timestamp_seconds{job="cmq", queue="reports", schedule="nightly", tenant="shop", instance="a"}
        values: _x10 600x70
      - series: cmq_schedule_last_miss_timestamp_seconds{job="cmq", queue="reports", schedule="nightly", tenant="shop", instance="b"}
        values: _x10 600x70
      - series: cmq_schedule_last_miss_timestamp_seconds{job="cmq", queue="reports", schedule="healthy", tenant="shop", instance="a"}
        values: 0x80
      - series: cmq_schedules_last_miss_timestamp_seconds{job="cmq", instance="a"}
        values: _x10 600x70
      - series: cmq_schedules_last_miss_timestamp_seconds{job="without-series", instance="c"}
        values: 0x9 600x70
    alert_rule_test:
      - eval_time: 5m
        alertname: CmqScheduleMissed
      - eval_time: 71m
        alertname: CmqScheduleMissed
    promql_expr_test:
      - expr: count by (job, schedule, tenant) (ALERTS{alertname="CmqScheduleMissed", alertstate="firing"})
        eval_time: 69m
        exp_samples:
          - {labels: '{job="cmq", schedule="nightly", tenant="shop"}', value: 1}
          - {labels: '{job="without-series"}', value: 1}

  - name: workers that fail most messages or are not ready, beside those with a few bad messages
    interval: 1m
    input_series:
      - {series: 'cmq_work_messages_total{namespace="shop", queue="mails", result="handled"}', values: 0+95x30}
      - {series: 'cmq_work_messages_total{namespace="shop", queue="mails", result="failed"}', values: 0+5x30}
      - {series: 'cmq_work_ready_handlers{namespace="shop", queue="mails", pod="old"}', values: 1x30}
      - {series: 'cmq_work_ready_handlers{namespace="shop", queue="mails", pod="new"}', values: 0x30}
      - {series: 'cmq_work_messages_total{namespace="shop", queue="orders", result="handled"}', values: 0x30}
      - {series: 'cmq_work_messages_total{namespace="shop", queue="orders", result="failed"}', values: 0+1x30}
      - {series: 'cmq_work_ready_handlers{namespace="shop", queue="photos"}', values: 0x30}
    alert_rule_test:
      - eval_time: 14m
        alertname: CmqWorkerFailing
      - eval_time: 20m
        alertname: CmqWorkerFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, tenant: shop, queue: orders}
            exp_annotations:
              summary: The workers of queue orders fail.
              description: For 15 minutes, most deliveries have failed, or no handler has been ready. The log of `cmq work` says why.
              runbook_url: docs/runbooks.md#cmqworkerfailing
          - exp_labels: {severity: warning, namespace: shop, tenant: shop, queue: photos}
            exp_annotations:
              summary: The workers of queue photos fail.
              description: For 15 minutes, most deliveries have failed, or no handler has been ready. The log of `cmq work` says why.
              runbook_url: docs/runbooks.md#cmqworkerfailing

  - name: each problem of the list alerts its owner once, and a note alerts nobody
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="expiring", tenant="shop", queue="orders"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="b", kind="expiring", tenant="shop", queue="orders"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="expiring", tenant="shop", topic="events", subscription="hook"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="without-series", instance="a", kind="expiring"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="lost", tenant="shop", queue="orders"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="lost"}
        values: 0x50
      - series: cmq_problems{job="cmq", instance="a", kind="dead_letters", tenant="shop", queue="dead"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="stuck_groups", queue="jobs.fifo"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="stuck_groups", queue="brief.fifo"}
        values: 0x9 1x5 stale
      - series: cmq_problems{job="cmq", instance="a", kind="old_backlog", tenant="shop", topic="events", subscription="hook"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="old_backlog", queue="orders"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="quota_exceeded", tenant="shop"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="pushes_paused", tenant="shop"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="schedule_failing", queue="reports"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="member_unreachable"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="b", kind="member_lagging"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="paused", queue="orders"}
        values: 0x9 1x30 stale
      - series: cmq_problems{job="cmq", instance="a", kind="deleted_with_messages", queue="gone"}
        values: 0x9 1x30 stale
    alert_rule_test:
      - eval_time: 30m
        alertname: CmqMessagesExpiringSoon
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, tenant: shop, queue: orders}
            exp_annotations:
              summary: Messages will soon expire.
              description: The oldest message of orders (cmq) is in the last quarter of its retention.
              runbook_url: docs/runbooks.md#cmqmessagesexpiringsoon
          - exp_labels: {severity: critical, job: cmq, tenant: shop, topic: events, subscription: hook}
            exp_annotations:
              summary: Messages will soon expire.
              description: The oldest message of events/hook (cmq) is in the last quarter of its retention.
              runbook_url: docs/runbooks.md#cmqmessagesexpiringsoon
          - exp_labels: {severity: critical, job: without-series}
            exp_annotations:
              summary: Messages will soon expire.
              description: The oldest message of a queue without series (without-series) is in the last quarter of its retention.
              runbook_url: docs/runbooks.md#cmqmessagesexpiringsoon
      - eval_time: 30m
        alertname: CmqMessagesLost
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, queue: orders}
            exp_annotations:
              summary: Messages were lost within the last week.
              description: Messages of orders (cmq) have expired, were corrupt, or were missed. `cmq status` says how many, and when.
              runbook_url: docs/runbooks.md#cmqmessageslost
      - eval_time: 30m
        alertname: CmqDeletedWithMessages
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, queue: gone}
            exp_annotations:
              summary: A deletion has dropped messages.
              description: Within the last day, gone (cmq) was deleted with messages in it. `cmq trash` shows what can come back.
              runbook_url: docs/runbooks.md#cmqdeletedwithmessages
      - eval_time: 30m
        alertname: CmqDeadLettersWaiting
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, queue: dead}
            exp_annotations:
              summary: A dead-letter queue holds messages.
              description: The dead letters in queue dead (cmq) expire unless somebody redrives them.
              runbook_url: docs/runbooks.md#cmqdeadletterswaiting
      - eval_time: 30m
        alertname: CmqGroupsStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, queue: jobs.fifo}
            exp_annotations:
              summary: Groups of a FIFO queue are stuck.
              description: For 15 minutes, groups of queue jobs.fifo (cmq) have waited for a message that fails, or that its consumer does not finish.
              runbook_url: docs/runbooks.md#cmqgroupsstuck
      - eval_time: 30m
        alertname: CmqSubscriptionBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, topic: events, subscription: hook}
            exp_annotations:
              summary: Messages wait long for a subscription.
              description: Messages have waited for events/hook (cmq) for more than an hour.
              runbook_url: docs/runbooks.md#cmqsubscriptionbehind
      - eval_time: 30m
        alertname: CmqQuotaRefusesSends
        exp_alerts:
          - exp_labels: {severity: critical, job: cmq, tenant: shop}
            exp_annotations:
              summary: A quota refuses sends.
              description: For 10 minutes, cmq has refused sends of namespace shop.
              runbook_url: docs/runbooks.md#cmqquotarefusessends
      - eval_time: 30m
        alertname: CmqPushesPaused
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop}
            exp_annotations:
              summary: A broker pushes nothing to HTTP endpoints.
              description: A broker of cmq runs with --push-paused, so the backlogs of its HTTP subscriptions grow.
              runbook_url: docs/runbooks.md#cmqpushespaused
      - eval_time: 30m
        alertname: CmqScheduleFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, queue: reports}
            exp_annotations:
              summary: A schedule cannot send its tick.
              description: A schedule of queue reports (cmq) will miss its tick at the deadline. `cmq schedules` says why.
              runbook_url: docs/runbooks.md#cmqschedulefailing
      - eval_time: 30m
        alertname: CmqMemberUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq}
            exp_annotations:
              summary: A member of the cluster is unreachable or far behind.
              description: For 15 minutes, a member of cmq has not kept up with the others. `cmq status` names it.
              runbook_url: docs/runbooks.md#cmqmemberunhealthy
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="CmqMessagesLost"}', value: 1}
          - {labels: '{alertname="CmqDeletedWithMessages"}', value: 1}
      - expr: count(ALERTS)
        eval_time: 30m
        exp_samples:
          - {labels: '{}', value: 12}
      - {expr: ALERTS, eval_time: 42m, exp_samples: []}

  - name: a source that fails at two brokers alerts once, and a short outage does not
    interval: 1m
    input_series:
      - series: cmq_problems{job="cmq", instance="a", kind="source_failing", tenant="shop", queue="orders"}
        values: 1x10 stale
      - series: cmq_problems{job="cmq", instance="b", kind="source_failing", tenant="shop", queue="orders"}
        values: 1x10 stale
      - series: cmq_problems{job="cmq", instance="a", kind="source_failing", tenant="shop", queue="brief"}
        values: _x3 1x3 stale
    alert_rule_test:
      - {eval_time: 4m, alertname: CmqSourceFailing, exp_alerts: []}
      - eval_time: 6m
        alertname: CmqSourceFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: cmq, tenant: shop, queue: orders}
            exp_annotations:
              summary: A queue cannot drain its source.
              description: For 5 minutes, messages for queue orders (cmq) have stayed at its source. `cmq status` says why.
              runbook_url: docs/runbooks.md#cmqsourcefailing
      - {eval_time: 12m, alertname: CmqSourceFailing, exp_alerts: []}
