# The queues of fifo.yaml in the namespace billing move to the Broker of production.yaml. docs/moving.md has the steps.
#
#   kubectl -n finance apply -f examples/move.yaml
#
# Nothing moves until each old Queue agrees with `drainTo`.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: ledger.fifo}
spec:
  source:
    queueRef: {name: ledger.fifo, namespace: billing}
  brokerRef: {name: shared, namespace: platform}
  # A revert of this file then keeps the messages that have moved.
  deletionPolicy: Retain
  fifo: {deduplicationScope: MessageGroup}
  deadLetter: {queueRef: {name: ledger-dead.fifo}, maxReceiveCount: 5}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: ledger-dead.fifo}
spec:
  source:
    queueRef: {name: ledger-dead.fifo, namespace: billing}
  brokerRef: {name: shared, namespace: platform}
  deletionPolicy: Retain
  fifo: {deduplicationScope: MessageGroup}
  retentionSeconds: 1209600
