# What a team declares on the Broker of production.yaml. The same file works in each namespace.
#
#   kubectl apply -n staging -f examples/team.yaml
#   kubectl apply -n prod -f examples/team.yaml
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: jobs}
spec:
  brokerRef: {name: shared, namespace: platform}
  deletionPolicy: Retain
  bindingSecretName: jobs
  deadLetter: {queueRef: {name: jobs-dead}, maxReceiveCount: 3}
  grants: [{serviceAccount: worker, rights: [send, receive]}]
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: jobs-dead}
spec:
  brokerRef: {name: shared, namespace: platform}
  deletionPolicy: Retain
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: events}
spec:
  brokerRef: {name: shared, namespace: platform}
  bindingSecretName: events
  grants: [{serviceAccount: web, rights: [send]}]
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: events-to-jobs}
spec:
  topicRef: {name: events}
  queueRef: {name: jobs}
