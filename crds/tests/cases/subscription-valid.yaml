# Subscriptions that a cluster accepts.
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: least}
spec: {topicRef: {name: letters}, queueRef: {name: letters}}
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: policy}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, format: Sns, filterPolicyScope: MessageBody,
  filterPolicy: {order: {total: [{numeric: [">", 9.5]}], coupon: [null]}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: endpoint}
spec: {topicRef: {name: letters}, http: {url: "https://hook.shop.svc/a?b"}, filterTags: [paid], retry: Backoff, paused: true,
  deadLetter: {queueRef: {name: letters}}, deletionPolicy: Delete}
