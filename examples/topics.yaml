# The topic `order-events` with two subscribers: the queue `billing` and the HTTP endpoint `shipping`.
#
#   on one machine:   cmq-broker --manifests examples/topics.yaml
#   in a cluster:     kubectl apply -f examples/topics.yaml
#
# `kubectl delete` with this file leaves all messages on the volume, and applying it again brings them back.
# docs/topics.md shows how to publish, and docs/reference/resources.md describes every field.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: events
spec:
  storage:
    size: 10Gi
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata:
  name: order-events
spec:
  brokerRef:
    name: events
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: billing
spec:
  # A subscribed queue is on the same Broker as the topic.
  brokerRef:
    name: events
  deletionPolicy: Retain
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata:
  name: billing
spec:
  topicRef:
    name: order-events
  queueRef:
    name: billing
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata:
  name: shipping
spec:
  topicRef:
    name: order-events
  http:
    # Put your endpoint here: a Service of this namespace or, on one machine, http://127.0.0.1:8080/orders.
    # Until it responds with 2xx, its messages are retried for a day, and then parked. `billing` is not affected.
    url: http://shipping.default.svc:8080/orders
