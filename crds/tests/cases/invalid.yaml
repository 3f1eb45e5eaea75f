# Each document is an object that a cluster refuses; the first line names the field and a part of what is allowed there.
# spec: at most one of brokerRef
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: both}
spec: {broker: {}, brokerRef: {name: other}}
---
# spec.brokerRef.name: of 1 to 45 characters
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: broker-name-too-long}
spec: {brokerRef: {name: a-name-of-46-characters-is-too-long-0123456789}}
---
# spec.brokerRef.name: with a letter first
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: broker-name-upper-case}
spec: {brokerRef: {name: Other}}
---
# spec.brokerRef.name: text
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: broker-without-name}
spec: {brokerRef: {namespace: other}}
---
# metadata.name: at most 253 characters
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: Upper-Case}
spec: {brokerRef: {name: other}}
---
# metadata.name: text
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {namespace: default}
spec: {brokerRef: {name: other}}
---
# metadata.nam: the fields annotations
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: misspelt-metadata, nam: x}
spec: {brokerRef: {name: other}}
---
# metadata.name: is the name on the wire
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: dots.in.the.name}
spec: {brokerRef: {name: other}}
---
# metadata.name: at most 80 letters
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: an-81-character-name-012345678901234567890123456789012345678901234567890123456789}
spec: {brokerRef: {name: other}}
---
# spec.queueName: of 1 to 80 characters
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: queue-name-too-long}
spec: {brokerRef: {name: other}, queueName: An_81-character-name-012345678901234567890123456789012345678901234567890123456789}
---
# spec.queueName: of 1 to 80 characters
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: queue-name-empty}
spec: {brokerRef: {name: other}, queueName: ""}
---
# spec.queueName: letters, digits, '-' and '_'
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: queue-name-with-blank}
spec: {brokerRef: {name: other}, queueName: two words}
---
# spec.queueName: text
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: queue-name-number}
spec: {brokerRef: {name: other}, queueName: 12}
---
# spec.queueName: ends in '.fifo' for a queue with fifo, and only
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: fifo-name-without-fifo}
spec: {brokerRef: {name: other}, queueName: orders.fifo}
---
# metadata.name: ends in '.fifo' for a queue with spec.fifo
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: fifo-without-fifo-name}
spec: {brokerRef: {name: other}, fifo: {}}
---
# spec.queueName: ends in '.fifo' for a queue with fifo
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: named.fifo}
spec: {brokerRef: {name: other}, fifo: {}, queueName: named}
---
# spec.deletionPolicy: one of Retain, Delete, DeleteIfEmpty
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: deletion-policy}
spec: {brokerRef: {name: other}, deletionPolicy: Keep}
---
# spec.delaySeconds: a whole number from 0 to 3600
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delay}
spec: {brokerRef: {name: other}, delaySeconds: 3601}
---
# spec.delaySeconds: a whole number from 0 to 3600
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delay-text}
spec: {brokerRef: {name: other}, delaySeconds: "30"}
---
# spec.delaySeconds: a whole number from 0 to 3600
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delay-fraction}
spec: {brokerRef: {name: other}, delaySeconds: 1.5}
---
# spec.delaySeconds: a whole number from 0 to 3600
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delay-negative}
spec: {brokerRef: {name: other}, delaySeconds: -1}
---
# spec.delaySecond: delaySeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: misspelt}
spec: {brokerRef: {name: other}, delaySecond: 1}
---
# spec.visibilityTimeoutSeconds: from 0 to 43200
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: visibility}
spec: {brokerRef: {name: other}, visibilityTimeoutSeconds: 43201}
---
# spec.retentionSeconds: from 60 to 1296000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: retention-low}
spec: {brokerRef: {name: other}, retentionSeconds: 59}
---
# spec.retryBackoff: minSeconds is at most maxSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: backoff-shrinks}
spec: {brokerRef: {name: other}, retryBackoff: {minSeconds: 6, maxSeconds: 5}}
---
# spec.retryBackoff.minSeconds: from 1 to 43200
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: backoff-zero}
spec: {brokerRef: {name: other}, retryBackoff: {minSeconds: 0}}
---
# spec.groups.maxInFlight: from 1 to 120000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: groups-zero}
spec: {brokerRef: {name: other}, groups: {maxInFlight: 0}}
---
# spec.groups: groups is for standard queues
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: groups.fifo}
spec: {brokerRef: {name: other}, fifo: {}, groups: {maxInFlight: 1}}
---
# spec.rewindSeconds: rewindSeconds is 0 for a queue with groups
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: groups-rewound}
spec: {brokerRef: {name: other}, rewindSeconds: 60, groups: {maxInFlight: 3}}
---
# spec.retentionSeconds: from 60 to 1296000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: retention-high}
spec: {brokerRef: {name: other}, retentionSeconds: 1296001}
---
# spec.delaySeconds: less than retentionSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delay-as-long-as-retention}
spec: {brokerRef: {name: other}, retentionSeconds: 60, delaySeconds: 60}
---
# spec.delaySeconds: less than deadLetter.maxTimeToLiveSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delay-as-long-as-time-to-live}
spec: {brokerRef: {name: other}, delaySeconds: 300, deadLetter: {queueRef: {name: letters}, maxTimeToLiveSeconds: 300}}
---
# spec.rewindSeconds: from 0 to 1296000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: rewind-high}
spec: {brokerRef: {name: other}, retentionSeconds: 1296000, rewindSeconds: 1296001}
---
# spec.rewindSeconds: at most retentionSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: rewind-beyond-default-retention}
spec: {brokerRef: {name: other}, rewindSeconds: 345601}
---
# spec.rewindSeconds: at most retentionSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: rewind-beyond-retention}
spec: {brokerRef: {name: other}, retentionSeconds: 60, rewindSeconds: 61}
---
# spec.rewindSeconds: 0 for a FIFO queue
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: rewound.fifo}
spec: {brokerRef: {name: other}, fifo: {}, rewindSeconds: 1}
---
# spec.pollingWaitSeconds: from 0 to 30
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: polling}
spec: {brokerRef: {name: other}, pollingWaitSeconds: 31}
---
# spec.maxMessageBytes: from 1024 to 1048576
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: bytes-low}
spec: {brokerRef: {name: other}, maxMessageBytes: 1023}
---
# spec.maxMessageBytes: from 1024 to 1048576
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: bytes-high}
spec: {brokerRef: {name: other}, maxMessageBytes: 1048577}
---
# spec.maxMessages: from 1000000 to 1000000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: messages-low}
spec: {brokerRef: {name: other}, maxMessages: 999999}
---
# spec.maxMessages: from 1000000 to 1000000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: messages-high}
spec: {brokerRef: {name: other}, maxMessages: 1000000001}
---
# spec.maxInFlight: from 1 to 120000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: in-flight-low}
spec: {brokerRef: {name: other}, maxInFlight: 0}
---
# spec.maxInFlight: from 1 to 120000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: in-flight-high}
spec: {brokerRef: {name: other}, maxInFlight: 120001}
---
# spec.receivesPerSecond: from 1 to 1000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: rate-low}
spec: {brokerRef: {name: other}, receivesPerSecond: 0}
---
# spec.receivesPerSecond: from 1 to 1000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: rate-high}
spec: {brokerRef: {name: other}, receivesPerSecond: 1000001}
---
# spec.maxDelayed: from 1 to 1000000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delayed-low}
spec: {brokerRef: {name: other}, maxDelayed: 0}
---
# spec.maxDelayed: from 1 to 1000000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: delayed-high}
spec: {brokerRef: {name: other}, maxDelayed: 1000000001}
---
# spec.fifo.deduplicationScope: one of Queue, MessageGroup
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: scope.fifo}
spec: {brokerRef: {name: other}, fifo: {deduplicationScope: queue}}
---
# spec.fifo.contentBasedDeduplication: true or false
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: content.fifo}
spec: {brokerRef: {name: other}, fifo: {contentBasedDeduplication: "true"}}
---
# spec.fifo: the fields contentBasedDeduplication, deduplicationScope
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: flag.fifo}
spec: {brokerRef: {name: other}, fifo: true}
---
# spec.deadLetter: exactly one of maxReceiveCount and maxTimeToLiveSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: letter-without-rule}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letters}}}
---
# spec.deadLetter: exactly one of maxReceiveCount and maxTimeToLiveSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: letter-with-both-rules}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letters}, maxReceiveCount: 1, maxTimeToLiveSeconds: 300}}
---
# spec.deadLetter.queueRef: the fields name
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: letter-to-nowhere}
spec: {brokerRef: {name: other}, deadLetter: {maxReceiveCount: 1}}
---
# spec.deadLetter.queueRef.name: another queue
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: letter-to-itself}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letter-to-itself}, maxReceiveCount: 1}}
---
# spec.deadLetter.maxReceiveCount: from 1 to 1000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: receives-low}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letters}, maxReceiveCount: 0}}
---
# spec.deadLetter.maxReceiveCount: from 1 to 1000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: receives-high}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letters}, maxReceiveCount: 1001}}
---
# spec.deadLetter.maxTimeToLiveSeconds: from 300 to 43200
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: age-low}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letters}, maxTimeToLiveSeconds: 299}}
---
# spec.deadLetter.maxTimeToLiveSeconds: from 300 to 43200
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: age-high}
spec: {brokerRef: {name: other}, deadLetter: {queueRef: {name: letters}, maxTimeToLiveSeconds: 43201}}
---
# spec.deadLetter.maxTimeToLiveSeconds: less than retentionSeconds
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: age-beyond-retention}
spec: {brokerRef: {name: other}, retentionSeconds: 300, deadLetter: {queueRef: {name: letters}, maxTimeToLiveSeconds: 300}}
---
# spec.broker.replicas: set stopped to true
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: no-replicas}
spec: {broker: {replicas: 0}}
---
# spec.broker.replicas: from 1 to 9
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: ten-replicas}
spec: {broker: {replicas: 10}}
---
# spec.broker.replicationFactor: one of 3, 5
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: one-copy}
spec: {broker: {replicationFactor: 1}}
---
# spec.broker.shards: from 1 to 64
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: too-many-shards}
spec: {broker: {shards: 65}}
---
# spec.broker.storage.size: at least 1Gi
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: small-volume}
spec: {broker: {storage: {size: 1023Mi}}}
---
# spec.broker.storage.size: a size, such as
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: odd-volume}
spec: {broker: {storage: {size: 10GB}}}
---
# spec.broker.image: a version or a digest
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: latest-image}
spec: {broker: {image: "registry.example.com/cmq-broker:latest"}}
---
# spec.broker.imagePullPolicy: one of Always
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: pull-policy}
spec: {broker: {imagePullPolicy: Sometimes}}
---
# spec.broker.resources.limits.memory: a Kubernetes quantity
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: odd-quantity}
spec: {broker: {resources: {limits: {memory: 4 GB}}}}
---
# spec.broker.placement.tolerations[1].effects: the fields effect
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: misspelt-toleration}
spec: {broker: {placement: {tolerations: [{operator: Exists}, {effects: NoSchedule}]}}}
---
# spec.broker.placement.topologySpreadConstraints[0].maxSkew: a whole number
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: constraint-without-skew}
spec: {broker: {placement: {topologySpreadConstraints: [{topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]}}}
---
# spec.broker.tls.client: at most one of secretRef and issuerRef
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: two-certificates}
spec: {broker: {tls: {client: {secretRef: {name: a}, issuerRef: {name: b}}}}}
---
# spec.broker.access.keysSecretRef.key: letters, digits, '-', '_' and '.'
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: odd-key}
spec: {broker: {access: {keysSecretRef: {name: keys, key: a/b}}}}
---
# spec.broker.apiQueues: one of Allow, Deny
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: api-queues}
spec: {broker: {apiQueues: true}}
---
# spec.broker.allowedNamespaces.names[1]: each item once
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: doubled-namespace}
spec: {broker: {allowedNamespaces: {names: [shop, shop]}}}
---
# spec.broker.podTemplate.containers: the fields metadata, spec
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: containers-beside-spec}
spec: {broker: {podTemplate: {containers: []}}}
---
# spec.broker.storage.deletionPolicy: Retain where deletionPolicy is Retain
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: kept-without-volumes}
spec: {deletionPolicy: Retain, broker: {storage: {deletionPolicy: Delete}}}
---
# spec.broker.imagePullSecrets[1]: each item once
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: doubled-pull-secret}
spec: {broker: {imagePullSecrets: [{name: registry}, {name: registry}]}}
---
# spec.broker.placement.tolerations[0]: the fields effect
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: null-toleration}
spec: {broker: {placement: {tolerations: [null]}}}
---
# spec.brokerRef.name: of 1 to 45 characters
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: null-name}
spec: {brokerRef: {name: null}}
---
# spec.broker.resources.limits.memory: at least 0
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: less-than-nothing}
spec: {broker: {resources: {limits: {memory: -1}}}}
---
# spec.broker.resources.limits.memory: at least 0
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: half-a-byte}
spec: {broker: {resources: {limits: {memory: 0.5}}}}
---
# spec.maxMessages: from 1000000 to 1000000000
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: too-large-for-any-integer}
spec: {brokerRef: {name: other}, maxMessages: 1e20}
---
# spec.bindingSecretName: lower-case letters, digits
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: no-name-of-a-secret}
spec: {brokerRef: {name: other}, bindingSecretName: Orders_binding}
---
# spec.grants: at least one right
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: no-rights}
spec: {grants: [{serviceAccount: web, rights: []}]}
---
# spec.grants[0].rights[0]: one of view, send, receive, manage
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: unknown-right}
spec: {grants: [{serviceAccount: web, rights: [write]}]}
---
# spec.grants[0].serviceAccount: without its namespace
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: qualified-account}
spec: {grants: [{serviceAccount: shop/web, rights: [send]}]}
---
# spec.schedules[1]: each item once
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: schedule-twice}
spec: {schedules: [{name: a, cron: "@daily", body: a}, {name: a, cron: "@hourly", body: b}]}
---
# spec.schedules[0].startingDeadlineSeconds: from 60 to 86400
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: short-deadline}
spec: {schedules: [{name: a, cron: "@daily", body: a, startingDeadlineSeconds: 59}]}
---
# spec.source: exactly one of url and queueRef
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: empty-source}
spec: {source: {}}
---
# spec.source: exactly one of url and queueRef
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: two-sources}
spec: {source: {url: "https://sqs.example/1/jobs", secretRef: {name: aws}, queueRef: {name: jobs}}}
---
# spec.source.secretRef: needs source.secretRef
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: source-without-key}
spec: {source: {url: "https://sqs.example/1/jobs"}}
---
# spec.source: only with url
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: agreed-source-with-key}
spec: {source: {queueRef: {name: jobs}, secretRef: {name: aws}}}
---
# spec.source.url: without user, password, query
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: source-with-query}
spec: {source: {url: "https://sqs.example/1/jobs?a=b", secretRef: {name: aws}}}
---
# spec.source.url: is a FIFO queue
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: standard-source.fifo}
spec: {fifo: {}, source: {url: "https://sqs.example/1/jobs", secretRef: {name: aws}}}
---
# spec.drainTo: excludes source.queueRef
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: chain-of-moves}
spec: {source: {queueRef: {name: a}}, drainTo: {name: b}}
