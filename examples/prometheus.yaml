# A configuration for a Prometheus in the cluster, without the Prometheus Operator: it finds the pods of all Brokers, the operator and `cmq work`.
# Its ServiceAccount needs the right to get, list and watch pods.
scrape_configs:
  - job_name: cmq
    scheme: https
    tls_config:
      # Each Broker has an authority of its own. To check it, make one job for each Broker, with `ca_file` (`ca.crt` of the
      # Secret `orders-cmq-tls`) and `server_name` (`orders-cmq.default.svc`).
      insecure_skip_verify: true
    kubernetes_sd_configs:
      - role: pod
        selectors: [{ role: pod, label: app.kubernetes.io/name=cmq-broker }]
    relabel_configs:
      - { action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: admin }
      # Alerts and dashboard add up what has the same `job`: it is the Broker, and `instance` the pod.
      - source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_app_kubernetes_io_instance]
        separator: /
        target_label: job
      - { source_labels: [__meta_kubernetes_namespace], target_label: namespace }
      - { source_labels: [__meta_kubernetes_pod_name], target_label: instance }

  - job_name: cmq-operator
    kubernetes_sd_configs:
      - role: pod
        selectors: [{ role: pod, label: app.kubernetes.io/name=cmq-operator }]
    relabel_configs:
      - { action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: http }
      - { source_labels: [__meta_kubernetes_namespace], target_label: namespace }
      - { source_labels: [__meta_kubernetes_pod_name], target_label: instance }

  - job_name: cmq-work
    kubernetes_sd_configs:
      - role: pod
        selectors: [{ role: pod, label: app.kubernetes.io/component=cmq-work }]
    relabel_configs:
      - { action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics }
      - { source_labels: [__meta_kubernetes_namespace], target_label: namespace }
      - { source_labels: [__meta_kubernetes_pod_name], target_label: instance }
