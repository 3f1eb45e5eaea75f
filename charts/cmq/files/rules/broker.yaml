# Alerts for brokers. Each has a runbook in docs/runbooks.md under its name. Thresholds are starting points.
#
# `job` is the Broker: a series that all its pods show is summed over them, for each pod shows the shards that it leads.
#
# `tenant` is the namespace that owns a queue or subscription. Each join adds it by multiplying with 1: the series of the owner, which all
# pods show, or else a series without `tenant`, so that what has no owner still alerts.
groups:
  - name: cmq-broker
    rules:
      # Not by instance: a pod that is created again has a new address, at which it may never answer.
      # A job is a Broker if it has shown `cmq_ready`, or had this alert, in the last day: so the alert lasts as long as the outage.
      - alert: CmqBrokerDown
        expr: >-
          up == 0 and on (job)
          (max_over_time(cmq_ready[1d]) or max_over_time(ALERTS{alertname="CmqBrokerDown"}[1d]))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Broker {{ $labels.instance }} does not answer.
          description: The metrics page of {{ $labels.instance }} ({{ $labels.job }}) could not be read for 2 minutes.
          runbook_url: docs/runbooks.md#cmqbrokerdown

      - alert: CmqBrokerNotReady
        expr: cmq_ready == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Broker {{ $labels.instance }} is not ready.
          description: The broker {{ $labels.instance }} ({{ $labels.job }}) runs and has taken no clients for 5 minutes.
          runbook_url: docs/runbooks.md#cmqbrokernotready

      # The two alerts above miss a broker that is never down, or never up, for long.
      - alert: CmqBrokerRestarting
        expr: changes(process_start_time_seconds[1h]) > 3 and on (namespace, job, instance) max_over_time(cmq_ready[1h])
        labels:
          severity: warning
        annotations:
          summary: Broker {{ $labels.instance }} restarts again and again.
          description: The broker {{ $labels.instance }} ({{ $labels.job }}) has restarted {{ $value }} times in an hour.
          runbook_url: docs/runbooks.md#cmqbrokerrestarting

      - alert: CmqDataDamaged
        expr: cmq_storage_damaged > 0
        labels:
          severity: critical
        annotations:
          summary: Broker {{ $labels.instance }} serves with damaged data.
          description: The broker {{ $labels.instance }} ({{ $labels.job }}) has met damaged data, and may end at any time.
          runbook_url: docs/runbooks.md#cmqdatadamaged

      - alert: CmqDataGivenUp
        expr: cmq_data_given_up_timestamp_seconds > 0 and time() - cmq_data_given_up_timestamp_seconds < 86400
        labels:
          severity: warning
        annotations:
          summary: Broker {{ $labels.instance }} could not trust its data.
          description: >-
            The broker {{ $labels.instance }} ({{ $labels.job }}) found its data damaged or incomplete, and asked the others for theirs.
          runbook_url: docs/runbooks.md#cmqdatagivenup

      - alert: CmqShardWithoutLeader
        expr: sum by (namespace, job, shard) (cmq_shard_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has no leader.
          description: No broker has answered for shard {{ $labels.shard }} of {{ $labels.job }} for 1 minute.
          runbook_url: docs/runbooks.md#cmqshardwithoutleader

      # What a broker knows that has left, or is cut off, may be old.
      - alert: CmqMembersNotSettled
        expr: max by (namespace, job) (cmq_shard_changing and on (namespace, job, instance) cmq_ready == 1) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The members of {{ $labels.job }} are not as ordered.
          description: A change of the members of {{ $labels.job }} has not ended for 1 hour.
          runbook_url: docs/runbooks.md#cmqmembersnotsettled

      - alert: CmqReplicasDiverged
        expr: max by (namespace, job, shard) (cmq_shard_diverged) == 1
        labels:
          severity: critical
        annotations:
          summary: Replicas of shard {{ $labels.shard }} of {{ $labels.job }} differed.
          description: Two replicas of shard {{ $labels.shard }} of {{ $labels.job }} had different states after the same entry.
          runbook_url: docs/runbooks.md#cmqreplicasdiverged

      # Messages are meant to lie in dead-letter queues: names that end like theirs are left out.
      - alert: CmqQueueOldestMessage
        expr: |-
          max by (namespace, job, queue)
          (cmq_queue_oldest_message_age_seconds{queue!~".*-(dead|dlq|dead-letter)([.]fifo)?"})
          * on (namespace, job, queue) group_left (tenant) (
            topk by (namespace, job, queue) (1, cmq_queue_owner)
            or on (namespace, job, queue) group by (namespace, job, queue) (cmq_queue_oldest_message_age_seconds)
          ) > 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Messages wait long in queue {{ $labels.queue }}.
          description: >-
            A message of queue {{ $labels.queue }} ({{ $labels.job }}) has been due for
            {{ $value | humanizeDuration }} and is not finished.
          runbook_url: docs/runbooks.md#cmqqueueoldestmessage

      # Its lows and its highs must both rise. That holds for a backlog that grows in steps, and not for one large batch.
      - alert: CmqQueueBacklogGrowing
        expr: |-
          (
            min_over_time(sum by (namespace, job, queue) (cmq_queue_messages{state="active"})[20m:1m])
            > 1000 + min_over_time(sum by (namespace, job, queue) (cmq_queue_messages{state="active"})[20m:1m] offset 20m)
            and max_over_time(sum by (namespace, job, queue) (cmq_queue_messages{state="active"})[20m:1m])
            > 1000 + max_over_time(sum by (namespace, job, queue) (cmq_queue_messages{state="active"})[20m:1m] offset 20m)
          )
          * on (namespace, job, queue) group_left (tenant) (
            topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[20m]))
            or on (namespace, job, queue) group by (namespace, job, queue) (last_over_time(cmq_queue_messages[20m]))
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The backlog of queue {{ $labels.queue }} grows.
          description: >-
            For 20 minutes, queue {{ $labels.queue }} ({{ $labels.job }}) has held at least {{ $value | humanize }} messages that nobody
            has received. That is over 1,000 more than in the 20 minutes before.
          runbook_url: docs/runbooks.md#cmqqueuebackloggrowing

      - alert: CmqConsumersLate
        expr: |-
          max by (namespace, job, queue) (cmq_queue_late_work_seconds)
          * on (namespace, job, queue) group_left (tenant) (
            topk by (namespace, job, queue) (1, cmq_queue_owner)
            or on (namespace, job, queue) group by (namespace, job, queue) (cmq_queue_late_work_seconds)
          ) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Consumers of queue {{ $labels.queue }} need longer than its visibility timeout.
          description: >-
            Consumers of queue {{ $labels.queue }} ({{ $labels.job }}) need up to {{ $value }} seconds for 99 % of the messages.
            Those that are not deleted in time are delivered again.
          runbook_url: docs/runbooks.md#cmqconsumerslate

      # `increase` misses what was counted before the first scrape, so the whole count is taken in the first 15 minutes of a process.
      # If no queue is found, and some have no series (--metrics-queues), the sum over all queues stands in.
      - alert: CmqDeadLetterGrowing
        expr: |-
          sum by (namespace, job, queue) (
            (cmq_queue_dead_lettered_messages_total > 0 and ignoring (queue) time() - process_start_time_seconds < 900)
            or increase(cmq_queue_dead_lettered_messages_total[15m])
          )
          * on (namespace, job, queue) group_left (tenant) (
            topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[15m]))
            or on (namespace, job, queue) group by (namespace, job, queue) (last_over_time(cmq_queue_dead_lettered_messages_total[15m]))
          ) > 0
          or on (namespace, job) (
            sum by (namespace, job) (
              (cmq_dead_lettered_messages_total > 0 and time() - process_start_time_seconds < 900)
              or increase(cmq_dead_lettered_messages_total[15m])
            ) > 0
            and on (namespace, job) cmq_queues > cmq_queues_shown
          )
        labels:
          severity: warning
        annotations:
          summary: Messages of {{ with $labels.queue }}queue {{ . }}{{ else }}queues without series{{ end }} are dead-lettered.
          description: >-
            {{ $value | humanize }} messages of {{ with $labels.queue }}queue {{ . }}{{ else }}queues without series{{ end }}
            ({{ $labels.job }}) moved to a dead-letter queue in 15 minutes.
          runbook_url: docs/runbooks.md#cmqdeadlettergrowing

      # The same form as above.
      - alert: CmqMessagesExpired
        expr: |-
          sum by (namespace, job, queue) (
            (cmq_queue_expired_messages_total > 0 and ignoring (queue) time() - process_start_time_seconds < 900)
            or increase(cmq_queue_expired_messages_total[15m])
          )
          * on (namespace, job, queue) group_left (tenant) (
            topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[15m]))
            or on (namespace, job, queue) group by (namespace, job, queue) (last_over_time(cmq_queue_expired_messages_total[15m]))
          ) > 0
          or on (namespace, job) (
            sum by (namespace, job) (
              (cmq_expired_messages_total > 0 and time() - process_start_time_seconds < 900)
              or increase(cmq_expired_messages_total[15m])
            ) > 0
            and on (namespace, job) cmq_queues > cmq_queues_shown
          )
        labels:
          severity: warning
        annotations:
          summary: Messages of {{ with $labels.queue }}queue {{ . }}{{ else }}queues without series{{ end }} expire.
          description: >-
            {{ $value | humanize }} messages of {{ with $labels.queue }}queue {{ . }}{{ else }}queues without series{{ end }}
            ({{ $labels.job }}) expired in 15 minutes. While the trash has them,
            `cmq undo {{ or $labels.queue "QUEUE" }} --in expired` brings them back.
          runbook_url: docs/runbooks.md#cmqmessagesexpired

      - alert: CmqScheduleMissed
        expr: |-
          time() - max by (namespace, job, queue, schedule, tenant) (cmq_schedule_last_miss_timestamp_seconds > 0) < 3600
          or on (namespace, job) time() - max by (namespace, job) (cmq_schedules_last_miss_timestamp_seconds > 0) < 3600
        labels:
          severity: warning
        annotations:
          summary: A schedule{{ with $labels.queue }} of queue {{ . }}{{ end }} missed a tick.
          description: >-
            A tick of {{ with $labels.schedule }}schedule {{ . }} of queue {{ $labels.queue }}{{ else }}a schedule{{ end }}
            ({{ $labels.job }}) was not stored before its deadline, and will not be sent.
          runbook_url: docs/runbooks.md#cmqschedulemissed

      - alert: CmqSubscriptionFailing
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_failing)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_failing)
          ) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Subscription {{ $labels.subscription }} does not deliver.
          description: Deliveries from topic {{ $labels.topic }} ({{ $labels.job }}) have failed for 10 minutes.
          runbook_url: docs/runbooks.md#cmqsubscriptionfailing

      - alert: CmqSubscriptionBacklog
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_backlog_messages)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_backlog_messages)
          ) > 500000
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The backlog of subscription {{ $labels.subscription }} is more than half full.
          description: When it is full, publishes to topic {{ $labels.topic }} ({{ $labels.job }}) can fail.
          runbook_url: docs/runbooks.md#cmqsubscriptionbacklog

      # In these five, the value of all subscriptions stands in for those without series (--metrics-queues).
      - alert: CmqSubscriptionBacklogFilling
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_backlog_usage_ratio)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_backlog_usage_ratio)
          ) > 0.5
          or on (namespace, job) max by (namespace, job) (cmq_subscriptions_max_backlog_usage_ratio) > 0.5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A backlog takes more than half of its bound.
          description: >-
            At the bound of {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}), publishes fail or messages do not reach it.
          runbook_url: docs/runbooks.md#cmqsubscriptionbacklogfilling

      - alert: CmqSubscriptionBacklogOld
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_oldest_message_age_seconds)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_oldest_message_age_seconds)
          ) > 7 * 86400
          or on (namespace, job) max by (namespace, job) (cmq_subscriptions_oldest_message_age_seconds) > 7 * 86400
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A backlog is more than 7 days old.
          description: >-
            Messages for {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}) are dead-lettered after 14 days. Without a dead-letter queue they expire after 28.
          runbook_url: docs/runbooks.md#cmqsubscriptionbacklogold

      - alert: CmqSubscriptionParked
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_parked_messages)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_parked_messages)
          ) > 0
          or on (namespace, job) max by (namespace, job) (cmq_parked_messages) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A subscription has parked messages.
          description: >-
            Messages for {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}) wait until somebody redrives or purges them.
          runbook_url: docs/runbooks.md#cmqsubscriptionparked

      - alert: CmqSubscriptionParkedAtRisk
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_parked_usage_ratio)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_parked_usage_ratio)
          ) > 0.5
          or max by (namespace, job, topic, subscription) (cmq_subscription_oldest_parked_age_seconds)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_oldest_parked_age_seconds)
          ) > 7 * 86400
          or on (namespace, job) max by (namespace, job) (cmq_subscriptions_max_parked_usage_ratio) > 0.5
          or on (namespace, job) max by (namespace, job) (cmq_subscriptions_oldest_parked_age_seconds) > 7 * 86400
        labels:
          severity: critical
        annotations:
          summary: Parked messages may soon expire, or leave their subscription no room.
          description: >-
            Those of {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}) have used half of their room or of their 14 days.
          runbook_url: docs/runbooks.md#cmqsubscriptionparkedatrisk

      - alert: CmqSubscriptionSuspended
        expr: |-
          max by (namespace, job, topic, subscription) (cmq_subscription_suspended)
          * on (namespace, job, topic, subscription) group_left (tenant) (
            topk by (namespace, job, topic, subscription) (1, cmq_subscription_owner)
            or on (namespace, job, topic, subscription) group by (namespace, job, topic, subscription) (cmq_subscription_suspended)
          ) > 0
          or on (namespace, job) max by (namespace, job) (cmq_subscriptions_suspended) > 0
        labels:
          severity: critical
        annotations:
          summary: A subscription misses all new messages.
          description: >-
            The backlog of {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}) is full.
          runbook_url: docs/runbooks.md#cmqsubscriptionsuspended

      - alert: CmqTopicBlocked
        expr: max by (namespace, job, tenant, topic, subscription) (cmq_problems{kind="topic_blocked"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A topic refuses publishes.
          description: >-
            The backlog of {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}) is full. Repair its target; `cmq status` says why it fails.
          runbook_url: docs/runbooks.md#cmqtopicblocked

      - alert: CmqMessagesGivenUp
        expr: |-
          sum by (namespace, job, outcome, reason) (
            (cmq_given_up_messages_total > 0 and ignoring (outcome, reason) time() - process_start_time_seconds < 900)
            or increase(cmq_given_up_messages_total[15m])
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: Subscriptions give up messages.
          description: >-
            {{ $value | printf "%.0f" }} messages ({{ $labels.job }}) were {{ $labels.outcome }} in 15 minutes: {{ $labels.reason }}.
          runbook_url: docs/runbooks.md#cmqmessagesgivenup

      # The next alerts read the list of `cmq status`, and cover the kinds of problems that no other alert does. Every pod shows the whole
      # list. A series without a subject stands for the problems beyond --metrics-queues.
      - alert: CmqMessagesExpiringSoon
        expr: max by (namespace, job, tenant, queue, topic, subscription) (cmq_problems{kind="expiring"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Messages will soon expire.
          description: >-
            The oldest message of {{ or $labels.queue $labels.topic "a queue without series" }}{{ with $labels.subscription }}/{{ . }}{{ end }}
            ({{ $labels.job }}) is in the last quarter of its retention.
          runbook_url: docs/runbooks.md#cmqmessagesexpiringsoon

      - alert: CmqMessagesLost
        expr: max by (namespace, job, tenant, queue, topic, subscription) (cmq_problems{kind="lost"}) > 0
        labels:
          severity: warning
        annotations:
          summary: Messages were lost within the last week.
          description: >-
            Messages of {{ or $labels.queue $labels.topic "a queue without series" }}{{ with $labels.subscription }}/{{ . }}{{ end }}
            ({{ $labels.job }}) have expired, were corrupt, or were missed. `cmq status` says how many, and when.
          runbook_url: docs/runbooks.md#cmqmessageslost

      - alert: CmqDeletedWithMessages
        expr: >-
          max by (namespace, job, tenant, queue, topic, subscription) (cmq_problems{kind="deleted_with_messages"}) > 0
          unless max by (namespace, job, tenant, queue, topic, subscription) (cmq_problems{kind="deleted_with_messages"} offset 1d) > 0
        labels:
          severity: warning
        annotations:
          summary: A deletion has dropped messages.
          description: >-
            Within the last day, {{ or $labels.queue $labels.topic "a queue without series" }}{{ with $labels.subscription }}/{{ . }}{{ end }}
            ({{ $labels.job }}) was deleted with messages in it. `cmq trash` shows what can come back.
          runbook_url: docs/runbooks.md#cmqdeletedwithmessages

      - alert: CmqDeadLettersWaiting
        expr: max by (namespace, job, tenant, queue) (cmq_problems{kind="dead_letters"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A dead-letter queue holds messages.
          description: >-
            The dead letters in {{ with $labels.queue }}queue {{ . }}{{ else }}a queue without series{{ end }} ({{ $labels.job }})
            expire unless somebody redrives them.
          runbook_url: docs/runbooks.md#cmqdeadletterswaiting

      - alert: CmqGroupsStuck
        expr: max by (namespace, job, tenant, queue) (cmq_problems{kind="stuck_groups"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Groups of a FIFO queue are stuck.
          description: >-
            For 15 minutes, groups of {{ with $labels.queue }}queue {{ . }}{{ else }}a queue without series{{ end }} ({{ $labels.job }})
            have waited for a message that fails, or that its consumer does not finish.
          runbook_url: docs/runbooks.md#cmqgroupsstuck

      - alert: CmqSubscriptionBehind
        expr: max by (namespace, job, tenant, topic, subscription) (cmq_problems{kind="old_backlog", subscription!=""}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Messages wait long for a subscription.
          description: >-
            Messages have waited for {{ $labels.topic }}/{{ $labels.subscription }} ({{ $labels.job }}) for more than an hour.
          runbook_url: docs/runbooks.md#cmqsubscriptionbehind

      - alert: CmqReplayFailed
        expr: max by (namespace, job, tenant, topic, subscription) (cmq_problems{kind="replay_failed"}) > 0
        labels:
          severity: warning
        annotations:
          summary: A replay has failed.
          description: >-
            The replay of {{ with $labels.subscription }}{{ $labels.topic }}/{{ . }}{{ else }}a subscription without series{{ end }}
            ({{ $labels.job }}) ended before it had delivered all messages. `cmq status` says why.
          runbook_url: docs/runbooks.md#cmqreplayfailed

      - alert: CmqQuotaRefusesSends
        expr: max by (namespace, job, tenant) (cmq_problems{kind="quota_exceeded"}) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A quota refuses sends.
          description: >-
            For 10 minutes, {{ $labels.job }} has refused sends of {{ with $labels.tenant }}namespace {{ . }}{{ else }}a namespace{{ end }}.
          runbook_url: docs/runbooks.md#cmqquotarefusessends

      # The wait lets a planned deletion drain.
      - alert: CmqClosed
        expr: max by (namespace, job, tenant, queue, topic, subscription) (cmq_problems{kind="closed"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A queue, topic or subscription takes no new messages.
          description: >-
            Nobody declares {{ or $labels.queue $labels.topic "a queue without series" }}{{ with $labels.subscription }}/{{ . }}{{ end }}
            ({{ $labels.job }}) any more, and it still has messages.
          runbook_url: docs/runbooks.md#cmqclosed

      # A single refusal is a problem for 5 minutes, so the wait is longer.
      - alert: CmqLimitReached
        expr: max by (namespace, job, tenant, queue, topic) (cmq_problems{kind="limit_reached"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A limit refuses calls.
          description: >-
            For 10 minutes, {{ or $labels.queue $labels.topic $labels.tenant "the broker" }} ({{ $labels.job }}) has been at a limit.
            `cmq status` names it.
          runbook_url: docs/runbooks.md#cmqlimitreached

      - alert: CmqPushesPaused
        expr: max by (namespace, job, tenant) (cmq_problems{kind="pushes_paused"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A broker pushes nothing to HTTP endpoints.
          description: >-
            A broker of {{ $labels.job }} runs with --push-paused, so the backlogs of its HTTP subscriptions grow.
          runbook_url: docs/runbooks.md#cmqpushespaused

      - alert: CmqScheduleFailing
        expr: max by (namespace, job, tenant, queue) (cmq_problems{kind="schedule_failing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A schedule cannot send its tick.
          description: >-
            A schedule of {{ with $labels.queue }}queue {{ . }}{{ else }}a queue without series{{ end }} ({{ $labels.job }})
            will miss its tick at the deadline. `cmq schedules` says why.
          runbook_url: docs/runbooks.md#cmqschedulefailing

      - alert: CmqSourceFailing
        expr: max by (namespace, job, tenant, queue) (cmq_problems{kind="source_failing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A queue cannot drain its source.
          description: >-
            For 5 minutes, messages for {{ with $labels.queue }}queue {{ . }}{{ else }}a queue without series{{ end }} ({{ $labels.job }})
            have stayed at its source. `cmq status` says why.
          runbook_url: docs/runbooks.md#cmqsourcefailing

      - alert: CmqMemberUnhealthy
        expr: max by (namespace, job) (cmq_problems{kind=~"member_unreachable|member_lagging|broker_behind"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A member of the cluster is unreachable or far behind.
          description: >-
            For 15 minutes, a member of {{ $labels.job }} has not kept up with the others. `cmq status` names it.
          runbook_url: docs/runbooks.md#cmqmemberunhealthy

      - alert: CmqStorageFillingUp
        # After a purge or a larger volume, the long range takes the step for a trend.
        expr: >-
          predict_linear(cmq_storage_free_bytes[6h], 86400) < cmq_storage_reserve_bytes
          or predict_linear(cmq_storage_free_bytes[1h], 21600) < cmq_storage_reserve_bytes
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The volume of {{ $labels.instance }} fills up.
          description: >-
            At the pace of the last hours the volume of {{ $labels.instance }} ({{ $labels.job }}) is down to its reserve
            within a day; sends are refused then.
          runbook_url: docs/runbooks.md#cmqstoragefillingup

      - alert: CmqSendsRefusedForDisk
        expr: cmq_storage_takes_sends == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The volume of {{ $labels.instance }} is full. Sends are refused, unless most pods of their shard have room.
          description: >-
            Less than the reserve is free on the volume of {{ $labels.instance }} ({{ $labels.job }}). Receives and deletes go on.
          runbook_url: docs/runbooks.md#cmqsendsrefusedfordisk

      - alert: CmqCommitSlow
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, instance, le)
          (rate(cmq_storage_commit_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is slow.
          description: >-
            One commit in a hundred of {{ $labels.instance }} ({{ $labels.job }}) takes {{ $value | humanizeDuration }} or more.
          runbook_url: docs/runbooks.md#cmqcommitslow

      - alert: CmqVolumeThrottled
        expr: max by (namespace, job, instance) (max_over_time(cmq_problems{kind="volume_throttled"}[2m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The volume of {{ $labels.instance }} is at its limit.
          description: >-
            Calls wait for the IOPS or the throughput of the volume of {{ $labels.instance }} ({{ $labels.job }}).
          runbook_url: docs/runbooks.md#cmqvolumethrottled

      - alert: CmqWritesHeldBack
        expr: sum by (namespace, job, instance) (rate(cmq_storage_commits_held_back_total[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The tables of {{ $labels.instance }} do not keep up with its log.
          description: >-
            The log of {{ $labels.instance }} ({{ $labels.job }}) is full: commits wait until its oldest rows are moved to the tables.
          runbook_url: docs/runbooks.md#cmqwritesheldback

      - alert: CmqErrorsHigh
        expr: >-
          sum by (namespace, job) (rate(cmq_api_requests_total{code=~"6000|ServiceUnavailable|InternalFailure"}[5m]))
          / sum by (namespace, job) (rate(cmq_api_requests_total[5m])) > 0.01
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Calls of {{ $labels.job }} fail.
          description: "{{ $value | humanizePercentage }} of the calls of {{ $labels.job }} fail because of the broker. Clients should retry them."
          runbook_url: docs/runbooks.md#cmqerrorshigh

      # Sends are refused from 87.5 % on.
      - alert: CmqStateMemoryHigh
        expr: max by (namespace, job) (cmq_state_memory_bytes / cmq_state_memory_limit_bytes) > 0.7
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} is running out of memory for delays, groups and deduplication ids."
          description: "{{ $labels.job }} uses {{ $value | humanizePercentage }} of its state memory. From 87.5% on it refuses sends that need more."
          runbook_url: docs/runbooks.md#cmqstatememoryhigh

      - alert: CmqOverloaded
        expr: >-
          sum by (namespace, job, reason)
          (rate(cmq_refused_requests_total{reason=~"busy|inbox_full|shard_full|memory_full|heap_full|too_many_delayed"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has reached a limit: {{ $labels.reason }}."
          description: "{{ $labels.job }} refuses {{ $value | humanize }} requests a second ({{ $labels.reason }})."
          runbook_url: docs/runbooks.md#cmqoverloaded

      - alert: CmqConnectionsRefused
        expr: sum by (namespace, job, instance, port) (rate(cmq_http_connections_refused_total[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Broker {{ $labels.instance }} turns connections away.
          description: The {{ $labels.port }} port of {{ $labels.instance }} ({{ $labels.job }}) has reached its limit of connections.
          runbook_url: docs/runbooks.md#cmqconnectionsrefused

      - alert: CmqPanics
        expr: sum by (namespace, job, instance) (increase(cmq_http_panics_total[15m])) > 0
        labels:
          severity: critical
        annotations:
          summary: Broker {{ $labels.instance }} met a bug.
          description: "{{ $value | humanize }} requests made {{ $labels.instance }} ({{ $labels.job }}) panic in 15 minutes."
          runbook_url: docs/runbooks.md#cmqpanics

      - alert: CmqManifestsNotApplied
        expr: cmq_manifests_refused == 1 or cmq_manifests_pending_queues > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Queues of {{ $labels.instance }} are not what its manifests say.
          description: >-
            The manifests of {{ $labels.instance }} ({{ $labels.job }}) changed and were refused, or a queue cannot be made what
            they say.
          runbook_url: docs/runbooks.md#cmqmanifestsnotapplied

      - alert: CmqManifestsDropMessages
        expr: cmq_manifests_held_changes > 0
        labels:
          severity: critical
        annotations:
          summary: A change of the manifests of {{ $labels.instance }} is about to drop messages.
          description: Restore the manifests of {{ $labels.instance }} ({{ $labels.job }}) to cancel it.
          runbook_url: docs/runbooks.md#cmqmanifestsdropmessages

      - alert: CmqAccessKeysNotApplied
        expr: cmq_access_keys_refused == 1 or cmq_issuer_keys_refused == 1 or cmq_deny_list_refused == 1
        labels:
          severity: warning
        annotations:
          summary: New access keys of {{ $labels.instance }} were refused.
          description: >-
            A change of the keys, issuer or deny list of {{ $labels.instance }} ({{ $labels.job }}) was refused. The old ones
            stay valid.
          runbook_url: docs/runbooks.md#cmqaccesskeysnotapplied

      - alert: CmqBacklogQuotaNearlyFull
        expr: max by (namespace, job, tenant) (cmq_quota_used{resource="backlog_bytes"} / cmq_quota_limit) > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Namespace {{ $labels.tenant }} uses more than 90 % of its backlog quota.
          description: At the quota, {{ $labels.job }} refuses sends to its queues and topics.
          runbook_url: docs/runbooks.md#cmqbacklogquotanearlyfull

      # The first operand only adds the label `port`, which routes and silences may match.
      - alert: CmqCertificateExpiring
        expr: >-
          (cmq_tls_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
          and on (namespace, job, instance) cmq_problems{kind=~"certificate_expiring|certificate_invalid"} > 0
          or on (namespace, job, instance)
          max by (namespace, job, instance) (cmq_problems{kind=~"certificate_expiring|certificate_invalid"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A certificate of {{ $labels.instance }} expires soon, or is not valid.
          description: Nobody has renewed a certificate of {{ $labels.instance }} ({{ $labels.job }}). `cmq status` names it.
          runbook_url: docs/runbooks.md#cmqcertificateexpiring

      - alert: CmqCertificateNotApplied
        expr: cmq_tls_refused == 1
        labels:
          severity: warning
        annotations:
          summary: A new certificate of {{ $labels.instance }} was refused.
          description: >-
            The certificate of the {{ $labels.port }} port of {{ $labels.instance }} ({{ $labels.job }}) changed and was refused.
            The old one stays in use.
          runbook_url: docs/runbooks.md#cmqcertificatenotapplied

      # Only for the files that have no alert of their own.
      - alert: CmqFilesRefused
        expr: >-
          max by (namespace, job, instance) (cmq_problems{kind="files_refused"}) > 0
          unless on (namespace, job, instance) (
          cmq_manifests_refused == 1 or cmq_tls_refused == 1
          or cmq_access_keys_refused == 1 or cmq_issuer_keys_refused == 1 or cmq_deny_list_refused == 1)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Changed files of {{ $labels.instance }} were refused.
          description: The old ones stay in use on {{ $labels.instance }} ({{ $labels.job }}). `cmq status` names the file and the fault.
          runbook_url: docs/runbooks.md#cmqfilesrefused

      - alert: CmqSignInAtRisk
        expr: max by (namespace, job, instance) (cmq_problems{kind="issuer_unreachable"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Broker {{ $labels.instance }} cannot fetch the keys of the issuer of people.
          description: After a restart of {{ $labels.instance }} ({{ $labels.job }}) or a rotation of the keys, nobody can sign in there.
          runbook_url: docs/runbooks.md#cmqsigninatrisk

      # A pod without an address is no target of Prometheus. The wait leaves time for a new node to start.
      # In a roll one pod after the other is missing, so the wait begins anew with each step.
      - alert: CmqPodsMissing
        expr: >-
          max by (broker_namespace, broker) (cmq_operator_missing_pods) > 0
          unless on (broker_namespace, broker) time() - cmq_operator_last_roll_step_timestamp_seconds < 150
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Pods of Broker {{ $labels.broker_namespace }}/{{ $labels.broker }} do not serve.
          description: For 10 minutes too few pods have served; {{ $value }} missing now. The conditions of the Broker say why.
          runbook_url: docs/runbooks.md#cmqpodsmissing

      - alert: CmqBackupFailing
        expr: max by (broker_namespace, broker) (cmq_operator_backup_failing) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Backups of Broker {{ $labels.broker_namespace }}/{{ $labels.broker }} fail.
          description: The last backup failed, or none can start. The condition BackupReady of the Broker says why.
          runbook_url: docs/runbooks.md#cmqbackupfailing

      - alert: CmqBackupStale
        expr: max by (broker_namespace, broker) (cmq_operator_backup_stale) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The last backup of Broker {{ $labels.broker_namespace }}/{{ $labels.broker }} is too old.
          description: No backup has succeeded within maxAgeSeconds. The condition BackupReady of the Broker says more.
          runbook_url: docs/runbooks.md#cmqbackupstale

      - alert: CmqBrokerNotReconciled
        expr: max by (object_namespace, name) (cmq_operator_object_trouble{kind="broker"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Broker {{ $labels.object_namespace }}/{{ $labels.name }} is not ready, or its spec is not in force.
          description: It has been so for 15 minutes. `kubectl -n {{ $labels.object_namespace }} describe cbr {{ $labels.name }}` says why, and what to do.
          runbook_url: docs/runbooks.md#cmqbrokernotreconciled

      - alert: CmqQueueNotReconciled
        expr: max by (object_namespace, name) (cmq_operator_object_trouble{kind="queue"}) == 1
        for: 15m
        labels:
          severity: warning
          tenant: "{{ $labels.object_namespace }}"
        annotations:
          summary: Queue {{ $labels.object_namespace }}/{{ $labels.name }} is not ready, or its spec is not in force.
          description: It has been so for 15 minutes. `kubectl -n {{ $labels.object_namespace }} describe cq {{ $labels.name }}` says why, and what to do.
          runbook_url: docs/runbooks.md#cmqqueuenotreconciled

      - alert: CmqTopicNotReconciled
        expr: max by (object_namespace, name) (cmq_operator_object_trouble{kind="topic"}) == 1
        for: 15m
        labels:
          severity: warning
          tenant: "{{ $labels.object_namespace }}"
        annotations:
          summary: Topic {{ $labels.object_namespace }}/{{ $labels.name }} is not ready, or its spec is not in force.
          description: It has been so for 15 minutes. `kubectl -n {{ $labels.object_namespace }} describe ctopic {{ $labels.name }}` says why, and what to do.
          runbook_url: docs/runbooks.md#cmqtopicnotreconciled

      - alert: CmqSubscriptionNotReconciled
        expr: max by (object_namespace, name) (cmq_operator_object_trouble{kind="subscription"}) == 1
        for: 15m
        labels:
          severity: warning
          tenant: "{{ $labels.object_namespace }}"
        annotations:
          summary: Subscription {{ $labels.object_namespace }}/{{ $labels.name }} is not ready, or its spec is not in force.
          description: It has been so for 15 minutes. `kubectl -n {{ $labels.object_namespace }} describe csub {{ $labels.name }}` says why, and what to do.
          runbook_url: docs/runbooks.md#cmqsubscriptionnotreconciled

      - alert: CmqConsentRequired
        expr: max by (kind, object_namespace, name) (cmq_operator_object_trouble{reason="ConsentRequired"}) == 1
        labels:
          severity: critical
          tenant: "{{ $labels.object_namespace }}"
        annotations:
          summary: A change of {{ $labels.kind }} {{ $labels.object_namespace }}/{{ $labels.name }} would drop messages or remove a protection.
          description: Restore its spec to cancel the change. A shorter retention takes effect after 10 minutes.
          runbook_url: docs/runbooks.md#cmqconsentrequired

      - alert: CmqAuthorityMissing
        expr: max by (object_namespace, name) (cmq_operator_object_trouble{kind="broker", reason="AuthorityMissing"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The CA of Broker {{ $labels.object_namespace }}/{{ $labels.name }} is lost.
          description: Restore its Secret, or rotate with overlap by the annotation cmq.dev/rotate-certificates. Until then no change reaches its queues.
          runbook_url: docs/runbooks.md#cmqauthoritymissing

      - alert: CmqDeadlineNear
        expr: min by (broker_namespace, broker, deadline) (cmq_operator_deadline_timestamp_seconds{near="true"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The deadline {{ $labels.deadline }} of Broker {{ $labels.broker_namespace }}/{{ $labels.broker }} needs a person.
          description: It is at {{ $value | humanizeTimestamp }}. The condition CertificatesReady of the Broker says what to do.
          runbook_url: docs/runbooks.md#cmqdeadlinenear

      # These series come from `cmq work`, whose pods are in the namespace of their team.
      - alert: CmqWorkerFailing
        expr: >-
          sum by (namespace, queue) (rate(cmq_work_messages_total{result="failed"}[5m]))
          > sum by (namespace, queue) (rate(cmq_work_messages_total{result="handled"}[5m]))
          or max by (namespace, queue) (cmq_work_ready_handlers) == 0
        for: 15m
        labels:
          severity: warning
          tenant: "{{ $labels.namespace }}"
        annotations:
          summary: The workers of queue {{ $labels.queue }} fail.
          description: For 15 minutes, most deliveries have failed, or no handler has been ready. The log of `cmq work` says why.
          runbook_url: docs/runbooks.md#cmqworkerfailing

      - alert: CmqOperatorWithoutLeader
        expr: >-
          count by (namespace, job) (max_over_time(cmq_operator_leader[1d]))
          unless on (namespace, job) cmq_operator_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No operator in {{ $labels.namespace }} leads.
          description: For 5 minutes nobody has applied changes of Brokers and Queues, or written their status.
          runbook_url: docs/runbooks.md#cmqoperatorwithoutleader
