# promtool test rules charts/cmq/files/rules/usage_test.yaml
rule_files:
  - usage.yaml
evaluation_interval: 1m

tests:
  - name: traffic is summed over the pods and queues of each team
    interval: 1m
    input_series:
      - series: cmq_queue_sent_messages_total{job="cmq", instance="a", queue="orders"}
        values: 0+60x10
      - series: cmq_queue_sent_messages_total{job="cmq", instance="b", queue="orders"}
        values: 0+60x10
      - series: cmq_queue_sent_bytes_total{job="cmq", instance="a", queue="orders"}
        values: 0+6000x10
      - series: cmq_queue_sent_bytes_total{job="cmq", instance="b", queue="orders"}
        values: 0+6000x10
      - series: cmq_queue_received_messages_total{job="cmq", instance="a", queue="orders"}
        values: 0+120x10
      - series: cmq_queue_received_messages_total{job="cmq", instance="b", queue="orders"}
        values: 0+120x10
      - series: cmq_queue_received_bytes_total{job="cmq", instance="a", queue="orders"}
        values: 0+12000x10
      - series: cmq_queue_received_bytes_total{job="cmq", instance="b", queue="orders"}
        values: 0+12000x10
      - series: cmq_queue_sent_messages_total{job="cmq", instance="a", queue="mail"}
        values: 0+60x10
      - series: cmq_queue_sent_messages_total{job="cmq", instance="a", queue="ledger"}
        values: 0+300x10
      - series: cmq_queue_sent_messages_total{job="cmq", instance="a", queue="of-nobody"}
        values: 0+60x10
      - series: cmq_queue_owner{job="cmq", instance="a", queue="orders", tenant="shop"}
        values: 1x10
      - series: cmq_queue_owner{job="cmq", instance="b", queue="orders", tenant="shop"}
        values: 1x10
      - series: cmq_queue_owner{job="cmq", instance="a", queue="mail", tenant="shop"}
        values: 1x10
      - series: cmq_queue_owner{job="cmq", instance="a", queue="ledger", tenant="bank"}
        values: 1x10
      - series: cmq_topic_published_messages_total{job="cmq", instance="a", topic="news"}
        values: 0+180x10
      - series: cmq_topic_owner{job="cmq", instance="a", topic="news", tenant="shop"}
        values: 1x10
    promql_expr_test:
      - expr: '{__name__=~"tenant:.*"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'tenant:cmq_queue_sent_messages:rate5m{job="cmq", tenant="shop"}', value: 3}
          - {labels: 'tenant:cmq_queue_sent_messages:rate5m{job="cmq", tenant="bank"}', value: 5}
          - {labels: 'tenant:cmq_queue_sent_bytes:rate5m{job="cmq", tenant="shop"}', value: 200}
          - {labels: 'tenant:cmq_queue_received_messages:rate5m{job="cmq", tenant="shop"}', value: 4}
          - {labels: 'tenant:cmq_queue_received_bytes:rate5m{job="cmq", tenant="shop"}', value: 400}
          - {labels: 'tenant:cmq_topic_published_messages:rate5m{job="cmq", tenant="shop"}', value: 3}

  - name: the sum of a period has the messages of a deleted queue, across a restart
    interval: 1m
    input_series:
      - series: cmq_queue_sent_messages_total{job="cmq", instance="a", queue="gone"}
        values: 0x9 0+600x50 600+600x49 30000x9 stale
      - series: cmq_queue_owner{job="cmq", instance="a", queue="gone", tenant="shop"}
        values: 1x120 stale
    promql_expr_test:
      - expr: round(sum_over_time(tenant:cmq_queue_sent_messages:rate5m[30d]) * 60)
        eval_time: 3h
        exp_samples:
          - {labels: '{job="cmq", tenant="shop"}', value: 60000}
