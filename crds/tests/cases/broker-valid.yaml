# The least.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: least}
spec: {}
---
# What a platform team sets.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shared, namespace: default}
spec:
  replicas: 3
  replicationFactor: 3
  shards: 4
  storage: {size: 50Gi, deletionPolicy: Delete}
  image: registry.example.com/cmq-broker:1.2.3
  resources:
    requests: {cpu: 1, memory: 2Gi}
    limits: {memory: 2Gi}
  tls:
    client: {secretRef: {name: queue-tls}}
  access:
    keysSecretRef: {name: keys, key: keys.yaml}
  apiQueues: Deny
  allowedNamespaces:
    names: [shop]
    selector: {matchLabels: {queues: shared}}
  networkPolicy: {clients: {selector: {}}}
  podMonitor: {labels: {release: monitoring}}
---
# Clients outside the cluster.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: outside}
spec:
  service:
    type: LoadBalancer
    annotations: {example.com/load-balancer: internal}
    loadBalancerClass: example.com/internal
    loadBalancerSourceRanges: [203.0.113.0/24, "2001:db8::/32"]
  tls: {client: {dnsNames: [queues.example.com]}}
  networkPolicy: {clientAddresses: [203.0.113.0/24, "2001:db8::/32"]}
---
# The longest name.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: a-name-of-45-characters-is-short-enough-01234}
spec: {stopped: true}
---
# With the messages of a backup.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: restored}
spec: {restore: {volumeClaimName: orders-backup}}
---
# With encrypted backups, by the role of a pod.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: pod-role}
spec: {backup: {s3: {bucket: backups}, serviceAccountName: a, maxAgeSeconds: 300, encryptTo: [age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7]}}
---
# From one cloud to another, with pushes paused.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: other-cloud}
spec:
  restore: {gcs: {bucket: backups, credentialsSecretRef: {name: gcs}}, decryptionKeySecretRef: {name: age, key: backup.key}}
  backup: {azure: {account: shop, container: backups}, serviceAccountName: a, podLabels: {azure.workload.identity/use: "true"}}
  push: {paused: true}
---
# With backups in S3.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backed-up}
spec: {backup: {schedule: "@daily", keep: 7, folder: shop/orders, s3: {bucket: backups, credentialsSecretRef: {name: s3}}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: deprecated}
spec: {paused: true, maxVoters: 5, purgeWaitSeconds: 60, recreateWaitSeconds: 30}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: on-demand}
spec: {accountId: "123456789012", region: eu-west-1, backup: {volumeClaimName: backups}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: external-issuer}
spec: {tls: {client: {issuerRef: {name: a, kind: AWSPCAIssuer, group: awspca.cert-manager.io}, dnsNames: [a.example], omitServiceNames: true}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: service-accounts}
spec: {tls: {client: {}}, access: {serviceAccounts: {}, deny: [old/*, shop/web]}, audit: Changes,
  quotas: [{namespace: "*", queues: 100, sendsPerSecond: 2000, backlog: 5Gi}, {namespace: shop}]}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: behind-a-mesh}
spec: {access: {serviceAccounts: {allowPlainHttp: true}, keysSecretRef: {name: a, key: b}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: for-teams}
spec: {naming: PerNamespace, selfService: true, tls: {client: {}}, access: {serviceAccounts: {}}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: in-zones}
spec: {storage: {iops: 10}, service: {trafficDistribution: PreferSameZone}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: for-people}
spec: {people: {issuer: "https://login.example.com/realms/staff", clientId: cmq, nameClaim: sub, groupsClaim: roles, scopes: [openid],
  caBundle: pem, jwks: "{}", roles: [{group: everyone, role: view}, {group: shop, role: admin, namespace: shop}]}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: open}
spec: {access: {anonymous: true}}
---
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: closed}
spec: {access: {anonymous: false}, storage: {encrypted: true}}
