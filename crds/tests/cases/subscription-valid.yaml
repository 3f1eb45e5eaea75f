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
---
# The end is later than the start, though its text sorts earlier.
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: replay}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, replay: {from: "2026-01-31T09:00:00+02:00", until: "2026-01-31T08:00:00.000Z"}}
