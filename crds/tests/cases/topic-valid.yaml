# Topics that a cluster accepts.
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: least}
spec: {brokerRef: {name: other}}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: ordered.fifo}
spec: {brokerRef: {name: other}, fifo: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: with.dots}
spec: {brokerRef: {name: other}, topicName: Orders_1, filter: RoutingKey, maxMessageBytes: 1024, publishers: [a], subscribers: [a, b],
  whenBacklogFull: Suspend}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: granted}
spec: {brokerRef: {name: other}, grants: [{serviceAccount: web, rights: [send]}]}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: bound}
spec: {brokerRef: {name: other}, bindingSecretName: bound, bindingCredentials: ServiceAccount}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: defaults}
spec: {bindingCredentials: ServiceAccount}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: archived}
spec: {brokerRef: {name: other}, archive: {retentionSeconds: 31536000, maxBytes: 107374182400, sharesHistory: true}}
