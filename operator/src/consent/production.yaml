# Together these specs set every optional field of every kind, to the safer value where there is one.
Broker:
  - replicas: 5
    replicationFactor: 5
    shards: 5
    storage: {size: 50Gi, storageClassName: fast, deletionPolicy: Retain, iops: 3000}
    backup:
      schedule: "0 3 * * *"
      s3: {bucket: backups, endpoint: "https://s3.example", region: eu, credentialsSecretRef: {name: s3}, caSecretRef: {name: ca, key: ca}}
      folder: shop
      keep: 7
      suspend: false
      encryptTo: [age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7]
      maxAgeSeconds: 93600
    restore: {volumeClaimName: backups}
    image: cmq-broker:1
    imagePullPolicy: Always
    imagePullSecrets: [{name: registry}]
    resources: {limits: {memory: 2Gi}}
    memory: 1Gi
    placement:
      spread: Require
      nodeSelector: {pool: queues}
      affinity:
        nodeAffinity: {}
        podAffinity: {}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: rack
              labelSelector: &pods {matchLabels: {app: cmq}, matchExpressions: [{key: team, operator: In, values: [shop]}]}
              namespaceSelector: *pods
              namespaces: [shop]
              matchLabelKeys: [a]
              mismatchLabelKeys: [b]
      tolerations: [{operator: Exists}]
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector: *pods
          matchLabelKeys: [a]
          minDomains: 3
          nodeAffinityPolicy: Ignore
          nodeTaintsPolicy: Honor
      priorityClassName: high
    disruptionBudget: Block
    service:
      type: LoadBalancer
      annotations: {internal: "true"}
      loadBalancerClass: a
      loadBalancerSourceRanges: [203.0.113.0/24]
      trafficDistribution: PreferSameZone
    tls: {client: {secretRef: {name: tls}}, internalIssuerRef: {name: inner, kind: Issuer, group: cert-manager.io}}
    access: {keysSecretRef: {name: keys, key: keys}, serviceAccounts: {allowPlainHttp: true}, deny: [old/*], mayCreate: [shop/*]}
    audit: All
    quotas: [{namespace: "*", queues: 100, sendsPerSecond: 2000, backlog: 5Gi}]
    apiQueues: Deny
    accountId: "123456789012"
    allowedNamespaces: &teams
      names: [bank]
      selector: {matchLabels: {queues: shared}, matchExpressions: [{key: team, operator: In, values: [bank]}]}
    networkPolicy: {clients: *teams, monitoring: *teams, clientAddresses: [203.0.113.0/24]}
    push: {allowedNetworks: [10.20.0.0/16], allowedNamespaces: [bank], clusterDomain: example, snsSigningSecretRef: {name: sns}, paused: true}
    podMonitor: {labels: {release: monitoring}}
    podTemplate: {metadata: {labels: {team: shop}}}
    stopped: false
    paused: false
    undoSeconds: 0
    purgeWaitSeconds: 60
    recreateWaitSeconds: 30
  - replicas: 5
    maxVoters: 5
    backup: {volumeClaimName: backups}
    tls: {client: {issuerRef: {name: public}, dnsNames: [queues.example], omitServiceNames: true}}
    access: {keysSecretRef: {name: keys, key: keys}}
  - backup: {gcs: {bucket: backups}, serviceAccountName: backups, instanceMetadata: true}
  - backup: {azure: {account: shop, container: backups}, serviceAccountName: backups}
  - naming: PerNamespace
    selfService: true
    access: {serviceAccounts: {allowPlainHttp: true}}
    people: {issuer: "https://login.example", clientId: cmq, roles: [{group: shop, role: admin, namespace: shop}]}
Queue:
  - brokerRef: {name: bus, namespace: platform}
    queueName: Orders
    deletionPolicy: Retain
    delaySeconds: 1
    visibilityTimeoutSeconds: 120
    retryBackoff: {minSeconds: 10, maxSeconds: 600}
    retentionSeconds: 1209600
    rewindSeconds: 3600
    pollingWaitSeconds: 20
    maxMessageBytes: 65536
    maxMessages: 1000000
    maxInFlight: 100
    receivesPerSecond: 100
    maxDelayed: 100
    trace: true
    paused: true
    deadLetter: {queueRef: {name: dead}, maxReceiveCount: 10}
    bindingSecretName: binding
    bindingCredentials: ServiceAccount
    grants: [{serviceAccount: worker, namespace: bank, rights: [receive]}]
  - {groups: {maxInFlight: 1}, deadLetter: {queueRef: {name: dead}, maxTimeToLiveSeconds: 3600}}
  - {queueName: orders.fifo, fifo: {deduplicationScope: MessageGroup, contentBasedDeduplication: true}}
Topic:
  - brokerRef: {name: bus, namespace: platform}
    topicName: events.fifo
    fifo: {deduplicationScope: MessageGroup, contentBasedDeduplication: true}
    filter: RoutingKey
    maxMessageBytes: 65536
    publishers: [bank]
    subscribers: [bank]
    grants: [{serviceAccount: web, namespace: bank, rights: [send]}]
    bindingSecretName: binding
    bindingCredentials: ServiceAccount
    whenBacklogFull: Refuse
    archive: {retentionSeconds: 86400, maxBytes: 1073741824, sharesHistory: true}
    trace: true
    deletionPolicy: DeleteIfEmpty
Subscription:
  - topicRef: {name: events, namespace: bank}
    http:
      url: https://hook.example/
      maxConcurrency: 4
      caRef: {name: hook, key: ca}
      authorizationSecretRef: {name: hook, key: header}
      signingSecretRef: {name: hook, key: signing}
    format: Sns
    filterPolicy: {tenant: [a]}
    filterPolicyScope: MessageBody
    retry: Backoff
    deadLetter: {queueRef: {name: dead}}
    paused: true
    deletionPolicy: DeleteIfEmpty
  - {topicRef: {name: events}, queueRef: {name: orders}, filterTags: [a]}
  - {topicRef: {name: events}, queueRef: {name: orders}, bindingKeys: [a]}
