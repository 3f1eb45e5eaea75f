# The topic `payments.fifo` keeps a week of messages. The queue `audit.fifo` gets those since a given time, and then all new ones, in order.
#
#   on one machine:   cmq-broker --manifests examples/replay.yaml
#   in a cluster:     kubectl apply -f examples/replay.yaml
#
# docs/topics.md explains archives and replays.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: payments
spec:
  storage:
    size: 10Gi
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata:
  name: payments.fifo
spec:
  brokerRef: {name: payments}
  fifo: {deduplicationScope: MessageGroup}
  archive:
    retentionSeconds: 604800
    # Beyond 4 GiB the oldest messages go early, so that the archive cannot fill the volume.
    maxBytes: 4294967296
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: audit.fifo
spec:
  brokerRef: {name: payments}
  fifo: {deduplicationScope: MessageGroup}
  deletionPolicy: Retain
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata:
  name: audit
spec:
  topicRef: {name: payments.fifo}
  queueRef: {name: audit.fifo}
  # Applying this file again repeats nothing. Another time orders another replay.
  replay:
    from: "2026-01-01T00:00:00Z"
