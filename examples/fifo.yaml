# A FIFO queue with its dead-letter queue. Messages with the same MessageGroupId are delivered in order.
#
#   on one machine:   cmq-broker --manifests examples/fifo.yaml
#   in Kubernetes:    kubectl apply -f examples/fifo.yaml
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: ledger.fifo
spec:
  # In a cluster, this queue gets a Broker of its own.
  broker: {}
  # A deletion leaves the messages on the volume, and applying this file again brings them back.
  deletionPolicy: Retain
  # Each send needs a MessageDeduplicationId, such as the id of the transaction. A retry within five minutes is stored once.
  fifo:
    # This scope spreads the groups over all shards. It cannot be changed later.
    deduplicationScope: MessageGroup
  # A failing message blocks its group until it moves here. Omit this if later messages must never overtake it.
  deadLetter:
    queueRef: {name: ledger-dead.fifo}
    maxReceiveCount: 5
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: ledger-dead.fifo
spec:
  # The Broker of ledger.fifo has its name, with `-` for the dot.
  brokerRef: {name: ledger-fifo}
  fifo:
    deduplicationScope: MessageGroup
  retentionSeconds: 1209600
  deletionPolicy: Retain
