# The traffic of each team in a second. Unlike the counters of a queue, these series outlast its deletion.
#
# There is one sample a minute, so the traffic of 30 days is `sum_over_time(RULE[30d]) * 60`. An average would be too high for a team that
# had no queue for part of that time.
#
# One pod counts each message, and all show the owner. The owner is kept for as long as the rate, so that the last minutes of a deleted queue count.
groups:
  - name: cmq-usage
    interval: 1m
    rules:
      - record: tenant:cmq_queue_sent_messages:rate5m
        expr: |-
          sum by (namespace, job, tenant) (
            rate(cmq_queue_sent_messages_total[5m])
            * on (namespace, job, queue) group_left (tenant) topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[5m]))
          )

      - record: tenant:cmq_queue_sent_bytes:rate5m
        expr: |-
          sum by (namespace, job, tenant) (
            rate(cmq_queue_sent_bytes_total[5m])
            * on (namespace, job, queue) group_left (tenant) topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[5m]))
          )

      - record: tenant:cmq_queue_received_messages:rate5m
        expr: |-
          sum by (namespace, job, tenant) (
            rate(cmq_queue_received_messages_total[5m])
            * on (namespace, job, queue) group_left (tenant) topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[5m]))
          )

      - record: tenant:cmq_queue_received_bytes:rate5m
        expr: |-
          sum by (namespace, job, tenant) (
            rate(cmq_queue_received_bytes_total[5m])
            * on (namespace, job, queue) group_left (tenant) topk by (namespace, job, queue) (1, last_over_time(cmq_queue_owner[5m]))
          )

      - record: tenant:cmq_topic_published_messages:rate5m
        expr: |-
          sum by (namespace, job, tenant) (
            rate(cmq_topic_published_messages_total[5m])
            * on (namespace, job, topic) group_left (tenant) topk by (namespace, job, topic) (1, last_over_time(cmq_topic_owner[5m]))
          )
