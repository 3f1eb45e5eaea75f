# Each two documents are a change: an object before and after. The first line says that a cluster takes it, or names the field for
# which it refuses it and a part of what is allowed there.
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: pods-stopped}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: pods-stopped}
spec: {broker: {stopped: true}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: attribute}
spec: {brokerRef: {name: other}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: attribute}
spec: {brokerRef: {name: other}, delaySeconds: 1}
---
# spec: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: own-to-shared}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: own-to-shared}
spec: {brokerRef: {name: other}}
---
# spec: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: shared-to-own}
spec: {brokerRef: {name: other}}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: shared-to-own}
spec: {broker: {}}
status: {attributes: {paused: false}}
---
# spec: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-broker}
spec: {brokerRef: {name: other}}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-broker}
spec: {brokerRef: {name: third}}
status: {attributes: {paused: false}}
---
# spec: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-namespace}
spec: {brokerRef: {name: other, namespace: a}}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-namespace}
spec: {brokerRef: {name: other}}
status: {attributes: {paused: false}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: more-replicas}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: more-replicas}
spec: {broker: {replicas: 3}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: more-shards}
spec: {broker: {shards: 3}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: more-shards}
spec: {broker: {shards: 4}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: more-copies}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: more-copies}
spec: {broker: {replicationFactor: 5}}
---
# spec.broker.shards: 3, as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: shards-left-out}
spec: {broker: {shards: 3}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: shards-left-out}
spec: {broker: {}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: default-shards}
spec: {broker: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: default-shards}
spec: {broker: {shards: 1}}
---
# spec.queueName: "a", as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: renamed}
spec: {broker: {}, queueName: a}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: renamed}
spec: {broker: {}, queueName: b}
status: {attributes: {paused: false}}
---
# spec.queueName: "a", as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: name-left-out}
spec: {broker: {}, queueName: a}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: name-left-out}
spec: {broker: {}}
status: {attributes: {paused: false}}
---
# spec.queueName: none, as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: name-later}
spec: {broker: {}}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: name-later}
spec: {broker: {}, queueName: a}
status: {attributes: {paused: false}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: same-name}
spec: {broker: {}, queueName: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: same-name}
spec: {broker: {}, queueName: a, delaySeconds: 1}
---
# spec.fifo: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: no-longer-fifo.fifo}
spec: {brokerRef: {name: other}, fifo: {}, queueName: a.fifo}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: no-longer-fifo.fifo}
spec: {brokerRef: {name: other}, queueName: a}
status: {attributes: {paused: false}}
---
# spec.fifo: none, as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: fifo-later}
spec: {brokerRef: {name: other}, queueName: a}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: fifo-later}
spec: {brokerRef: {name: other}, queueName: a.fifo, fifo: {}}
status: {attributes: {paused: false}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: by-content.fifo}
spec: {brokerRef: {name: other}, fifo: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: by-content.fifo}
spec: {brokerRef: {name: other}, fifo: {contentBasedDeduplication: true}}
---
# spec.fifo: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-scope.fifo}
spec: {brokerRef: {name: other}, fifo: {}}
status: {attributes: {paused: false}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-scope.fifo}
spec: {brokerRef: {name: other}, fifo: {deduplicationScope: MessageGroup}}
status: {attributes: {paused: false}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: larger-volume}
spec: {broker: {storage: {size: 10Gi, storageClassName: fast}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: larger-volume}
spec: {broker: {storage: {size: 20Gi, storageClassName: fast}}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-class}
spec: {broker: {storage: {storageClassName: fast}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: other-class}
spec: {broker: {storage: {storageClassName: slow}}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: storage-left-out}
spec: {broker: {storage: {storageClassName: fast}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: storage-left-out}
spec: {broker: {}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: stopped}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: stopped}
spec: {stopped: true}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: default-shards}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: default-shards}
spec: {shards: 1}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: fewer-replicas}
spec: {replicas: 3}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: fewer-replicas}
spec: {replicas: 1}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: fewer-copies}
spec: {replicationFactor: 5}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: fewer-copies}
spec: {replicationFactor: 3}
---
# spec.shards: 3, as before
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: fewer-shards}
spec: {shards: 3}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: fewer-shards}
spec: {shards: 2}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shards-taken-back}
spec: {shards: 64}
status: {shards: 3}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shards-taken-back}
spec: {shards: 3}
status: {shards: 3}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: growth-called-off}
spec: {storage: {size: 20Gi}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: growth-called-off}
spec: {storage: {size: 10Gi}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: class-later}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: class-later}
spec: {storage: {storageClassName: fast}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: volumes-deleted}
spec: {storage: {storageClassName: fast}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: volumes-deleted}
spec: {storage: {storageClassName: fast, deletionPolicy: Delete}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backup-named-wrong}
spec: {restore: {volumeClaimName: backup, name: wrong}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backup-named-wrong}
spec: {restore: {volumeClaimName: backup}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backup-restored}
spec: {restore: {volumeClaimName: backup}}
status: {clusterId: "7"}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backup-restored}
spec: {}
status: {clusterId: "7"}
---
# spec.restore: none, as before
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backup-too-late}
spec: {}
status: {clusterId: "7"}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backup-too-late}
spec: {restore: {volumeClaimName: backup}}
status: {clusterId: "7"}
---
# spec.tls.internalIssuerRef: none, as before
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-set}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-set}
spec: {tls: {internalIssuerRef: {name: a}}}
---
# spec.tls.internalIssuerRef: as before
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-changed}
spec: {tls: {internalIssuerRef: {name: a}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-changed}
spec: {tls: {internalIssuerRef: {name: b}}}
---
# spec.broker.tls.internalIssuerRef: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: issuer-removed}
spec: {broker: {tls: {internalIssuerRef: {name: a}}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: issuer-removed}
spec: {broker: {}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-set-with-stop}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-set-with-stop}
spec: {stopped: true, tls: {internalIssuerRef: {name: a}}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-kept-at-start}
spec: {stopped: true, tls: {internalIssuerRef: {name: a}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-kept-at-start}
spec: {tls: {internalIssuerRef: {name: a}}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: settings-added}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: settings-added}
spec: {broker: {replicas: 3}}
---
# spec: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: implicit-to-shared}
spec: {}
status: {broker: shop/implicit-to-shared}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: implicit-to-shared}
spec: {brokerRef: {name: other}}
status: {broker: shop/implicit-to-shared}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: default-broker}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: default-broker}
spec: {brokerRef: {name: other, namespace: a}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: default-broker}
spec: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: default-broker}
spec: {brokerRef: {name: other, namespace: a}}
---
# spec.brokerRef: as before
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: moved}
spec: {brokerRef: {name: other}}
status: {arn: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: moved}
spec: {brokerRef: {name: third}}
status: {arn: a}
---
# spec.topicName: as before
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: renamed}
spec: {brokerRef: {name: other}}
status: {arn: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: renamed}
spec: {brokerRef: {name: other}, topicName: b}
status: {arn: a}
---
# spec.fifo: as before
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: scope.fifo}
spec: {brokerRef: {name: other}, fifo: {}}
status: {arn: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: scope.fifo}
spec: {brokerRef: {name: other}, fifo: {deduplicationScope: MessageGroup}}
status: {arn: a}
---
# spec.filter: as before
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: refiltered}
spec: {brokerRef: {name: other}}
status: {arn: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: refiltered}
spec: {brokerRef: {name: other}, filter: RoutingKey}
status: {arn: a}
---
# spec.topicRef: as before
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: moved}
spec: {topicRef: {name: letters}, queueRef: {name: letters}}
status: {arn: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: moved}
spec: {topicRef: {name: letters, namespace: bank}, queueRef: {name: letters}}
status: {arn: a}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: retargeted}
spec: {topicRef: {name: letters}, queueRef: {name: letters}}
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: retargeted}
spec: {topicRef: {name: letters}, http: {url: "https://hook.shop.svc/a?b"}}
---
# spec.broker: as before
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: settings-removed}
spec: {broker: {replicas: 3, access: {keysSecretRef: {name: a, key: b}}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: settings-removed}
spec: {}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: settings-reset}
spec: {broker: {replicas: 3, access: {keysSecretRef: {name: a, key: b}}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: settings-reset}
spec: {broker: {}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: typos-corrected}
spec: {brokerRef: {name: ohter}, queueName: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: typos-corrected}
spec: {brokerRef: {name: other}, queueName: b.fifo, fifo: {}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: typos-corrected}
spec: {brokerRef: {name: ohter}, topicName: a}
---
apiVersion: cmq.dev/v1alpha1
kind: Topic
metadata: {name: typos-corrected}
spec: {brokerRef: {name: other}, topicName: b, filter: RoutingKey}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: typo-corrected}
spec: {topicRef: {name: letters, namespace: bnak}, queueRef: {name: letters}}
---
apiVersion: cmq.dev/v1alpha1
kind: Subscription
metadata: {name: typo-corrected}
spec: {topicRef: {name: letters}, queueRef: {name: letters}}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: naming-set}
spec: {naming: Shared}
status: {clusterId: "7"}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: naming-set}
spec: {naming: PerNamespace}
status: {clusterId: "7"}
---
# spec.naming: as before
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: naming-removed}
spec: {naming: PerNamespace}
status: {clusterId: "7"}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: naming-removed}
spec: {}
status: {clusterId: "7"}
---
# taken
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: iops-changed}
spec: {storage: {iops: 240}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: iops-changed}
spec: {storage: {iops: 1000000}}
