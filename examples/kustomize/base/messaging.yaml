apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shop}
spec:
  tls: {client: {}}
  access: {serviceAccounts: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: events}
spec:
  brokerRef: {name: shop}
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: events-to-jobs}
spec:
  topicRef: {name: events}
  queueRef: {name: jobs}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: jobs}
spec:
  brokerRef: {name: shop}
  deletionPolicy: Retain
  bindingSecretName: jobs-binding
  deadLetter: {queueRef: {name: jobs-dead}, maxReceiveCount: 5}
  grants: [{serviceAccount: worker, rights: [receive]}]
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: jobs-dead}
spec:
  brokerRef: {name: shop}
  deletionPolicy: Retain
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: worker}
---
# A placeholder for the Secret that the operator writes. Kustomize renames it in the Queue and in pods, and does not print it.
apiVersion: v1
kind: Secret
metadata:
  name: jobs-binding
  annotations: {config.kubernetes.io/local-config: "true"}
