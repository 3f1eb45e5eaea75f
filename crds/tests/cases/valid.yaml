# Each document is an object that a cluster takes.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: least
spec:
  broker: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: shared
  creationTimestamp: null
spec:
  brokerRef:
    name: least
---
# Every attribute at its least.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: smallest-values
  namespace: default
  labels:
    team: payments
  annotations:
    cmq.dev/paused: "true"
spec:
  brokerRef:
    name: least
    namespace: elsewhere
  queueName: O
  deletionPolicy: Retain
  delaySeconds: 0
  visibilityTimeoutSeconds: 0
  retentionSeconds: 60
  rewindSeconds: 0
  pollingWaitSeconds: 0
  maxMessageBytes: 1024
  maxMessages: 1000000
  maxInFlight: 1
  groups:
    maxInFlight: 1
  maxDelayed: 1
---
# Every attribute at its greatest.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: greatest-values
spec:
  brokerRef:
    name: a-name-of-45-characters-is-the-longest-012345
  queueName: An_80-character-name-01234567890123456789012345678901234567890123456789012345678
  deletionPolicy: Delete
  delaySeconds: 3600
  visibilityTimeoutSeconds: 43200
  retentionSeconds: 1296000
  rewindSeconds: 1296000
  pollingWaitSeconds: 30
  retryBackoff:
    minSeconds: 43200
  maxMessageBytes: 1048576
  maxMessages: 1000000000
  maxInFlight: 120000
  receivesPerSecond: 1000000
  maxDelayed: 1000000000
  deadLetter:
    queueRef:
      name: letters
    maxReceiveCount: 1000
  bindingSecretName: orders.binding
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: by-age
spec:
  brokerRef:
    name: least
  retentionSeconds: 301
  rewindSeconds: 301
  deadLetter:
    queueRef:
      name: letters
    maxTimeToLiveSeconds: 300
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: ordered
spec:
  brokerRef:
    name: least
  queueName: Ordered_1.fifo
  fifo: {}
---
# The name of an object may be a FIFO queue's name on the wire.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: ordered.fifo
spec:
  brokerRef:
    name: least
  fifo:
    deduplicationScope: MessageGroup
    contentBasedDeduplication: true
---
# A name that cannot be one on the wire does not matter where queueName holds that.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: dots.in.the.name
spec:
  brokerRef:
    name: least
  queueName: no-dots
---
# What is null counts as left out.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: nulls
spec:
  brokerRef:
    name: least
  broker: null
  queueName:
  delaySeconds:
  deletionPolicy: null
  deadLetter:
---
# Whole numbers as some tools write them.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: numbers
spec:
  broker:
    resources:
      limits:
        memory: 4e9
    placement:
      nodeSelector:
        disk:
  delaySeconds: 10.0
  maxMessages: 1e9
---
# Everything that a Broker has.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: everything
spec:
  broker:
    replicas: 9
    replicationFactor: 5
    shards: 8
    storage:
      size: 100Gi
      storageClassName: fast.example.com
      deletionPolicy: Delete
    image: registry.example.com/cmq-broker@sha256:0000000000000000000000000000000000000000000000000000000000000000
    imagePullPolicy: IfNotPresent
    imagePullSecrets:
      - name: registry
    resources:
      requests:
        cpu: 2
        memory: 4Gi
      limits:
        memory: 4Gi
        example.com/nic: "1"
    memory: 1536Mi
    placement:
      spread: Require
      nodeSelector:
        kubernetes.io/arch: amd64
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: disk
                    operator: In
                    values: [ssd]
      tolerations:
        - key: dedicated
          operator: Equal
          value: cmq
          effect: NoSchedule
          tolerationSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/instance: everything
      priorityClassName: high
    disruptionBudget: Block
    tls:
      client:
        issuerRef:
          name: public
          kind: ClusterIssuer
      internalIssuerRef:
        name: private
    access:
      keysSecretRef:
        name: cmq-access-keys
        key: keys.yaml
    apiQueues: Deny
    allowedNamespaces:
      names: [shop, billing]
      selector:
        matchLabels:
          cmq: allowed
    networkPolicy:
      clients:
        selector: {}
      monitoring:
        names: [monitoring]
    podMonitor:
      labels:
        release: prometheus
    podTemplate:
      metadata:
        labels:
          team: platform
        annotations:
          example.com/note: text
      spec:
        terminationGracePeriodSeconds: 120
        containers:
          - name: broker
            env:
              - name: RUST_BACKTRACE
                value: "1"
    stopped: true
---
# Kept for ever, volumes too.
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: kept
spec:
  deletionPolicy: Retain
  broker:
    storage:
      deletionPolicy: Retain
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: neither}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: no-spec}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: empty-broker}
spec:
  broker:
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: with-pods-of-its-own-46-characters-01234567890}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: own.fifo}
spec: {broker: {}, fifo: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: 1-digit-first}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: deprecated-inline}
spec: {broker: {paused: true, maxVoters: 5, purgeWaitSeconds: 60, recreateWaitSeconds: 30}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: granted}
spec: {bindingSecretName: a, bindingCredentials: ServiceAccount,
  grants: [{serviceAccount: web, rights: [send]}, {serviceAccount: "*", namespace: billing, rights: [receive, manage]}]}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: scheduled}
spec: {schedules: [{name: least, cron: "@daily", body: a},
  {name: most, cron: 0 2 * * MON, timeZone: Asia/Tokyo, body: "${time}", startingDeadlineSeconds: 86400, suspend: true}]}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: default-binding}
spec: {bindingCredentials: ServiceAccount}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: bridged}
spec: {source: {url: "https://sqs.example/1/jobs", secretRef: {name: aws}, region: eu-west-3, caRef: {name: ca, key: ca.crt}}, drainTo: {name: next}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: bridged.fifo}
spec: {fifo: {}, source: {url: "https://sqs.example/1/jobs.fifo", secretRef: {name: aws}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: moved}
spec: {source: {queueRef: {name: jobs, namespace: billing}}}
