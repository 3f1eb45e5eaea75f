# Topics and Subscriptions that a cluster refuses. A comment names the field, and a part of what is allowed there.
# metadata.name: no dot
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: with.dots}
spec: {brokerRef: {name: other}}
---
# metadata.name: if and only if
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: no-suffix}
spec: {brokerRef: {name: other}, fifo: {}}
---
# spec.topicName: if and only if
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: no-fifo}
spec: {brokerRef: {name: other}, topicName: a.fifo}
---
# spec: exactly one
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: no-target}
spec: {topicRef: {name: letters}}
---
# spec: at most one
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: two-filters}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, filterTags: [a], filterPolicy: {a: [b]}}
---
# spec.retry: needs http
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: retry}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, retry: Backoff}
---
# spec.paused: needs http
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: paused}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, paused: true}
---
# spec.deadLetter.queueRef.name: another queue
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: same-queue}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, deadLetter: {queueRef: {name: letters}}}
---
# spec.http.url: https
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: no-scheme}
spec: {topicRef: {name: letters}, http: {url: hook.shop.svc}}
---
# spec.deletionPolicy: DeleteIfEmpty
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: retained}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, deletionPolicy: Retain}
---
# spec.whenBacklogFull: Suspend
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: dropping}
spec: {brokerRef: {name: other}, whenBacklogFull: Drop}
---
# spec.archive.retentionSeconds: to 31536000
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: forever}
spec: {brokerRef: {name: other}, archive: {retentionSeconds: 31536001}}
---
# spec.archive.retentionSeconds: a whole number
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: no-retention}
spec: {brokerRef: {name: other}, archive: {}}
---
# spec.archive.maxBytes: 2097152
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: tiny}
spec: {brokerRef: {name: other}, archive: {retentionSeconds: 60, maxBytes: 1024}}
---
# spec.replay.from: a time with its zone
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: no-zone}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, replay: {from: "2026-01-31T09:00:00"}}
---
# spec.replay.from: a time with its zone
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: no-such-day}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, replay: {from: "2026-02-30T09:00:00Z"}}
---
# spec.replay.until: later than from
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: backwards}
spec: {topicRef: {name: letters}, queueRef: {name: letters}, replay: {from: "2026-01-31T09:00:00Z", until: "2026-01-31T10:00:00+02:00"}}
