# A queue that sends itself messages at fixed times: see docs/queues.md#schedules.
#
#   on one machine:   cmq-broker --manifests examples/schedules.yaml
#   in Kubernetes:    kubectl apply -f examples/schedules.yaml
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: reports
spec:
  deletionPolicy: Retain
  schedules:
    - name: nightly
      cron: "0 2 * * *"
      timeZone: Europe/Berlin
      body: '{"report": "sales", "for": "${time}"}'
    - name: refresh
      cron: "* * * * *"
      body: '{"report": "stock"}'
      # After an outage, only the latest tick is sent.
      startingDeadlineSeconds: 60
