# Two queues: `orders`, and `orders-dead` for the orders that nobody manages to process.
#
#   on one machine:   cmq-broker --manifests examples/quickstart.yaml
#   in a cluster:     kubectl apply -f examples/quickstart.yaml
#
# docs/reference/resources.md describes every field, and so does `kubectl explain queue.spec`. An unknown field is an error.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: orders
spec:
  # In a cluster, this queue gets a pod of its own with a volume of this size. A broker that runs alone ignores `broker`.
  broker:
    storage:
      size: 10Gi
  # `kubectl delete` ends at once, and leaves the messages on the volume. Applying this file again brings them back.
  # Without this, a deletion waits until consumers have emptied the queue.
  deletionPolicy: Retain
  # A consumer has 30 seconds to delete a message. After that, the message is delivered again.
  visibilityTimeoutSeconds: 30
  # A receive waits up to 10 seconds for a message, unless the call names another time.
  pollingWaitSeconds: 10
  # A message that nobody deletes within four days is dropped.
  retentionSeconds: 345600
  # A message that was received five times and never deleted moves to the dead-letter queue.
  deadLetter:
    queueRef:
      name: orders-dead
    maxReceiveCount: 5
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: orders-dead
spec:
  # In a cluster, a dead-letter queue is on the same pods as the queue that it serves.
  brokerRef:
    name: orders
  # Two weeks to find out what went wrong, counted from the first send.
  retentionSeconds: 1209600
  deletionPolicy: Retain
