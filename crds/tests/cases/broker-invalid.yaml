# Each document is a Broker that a cluster refuses; the first line names the field and a part of what is allowed there.
# spec.replicas: from 1 to 9
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: ten}
spec: {replicas: 10}
---
# spec.replicationFactor: one of 3, 5
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: four-copies}
spec: {replicas: 5, replicationFactor: 4}
---
# metadata.name: at most 45 lower-case letters
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: a-name-of-46-characters-is-too-long-0123456789}
spec: {}
---
# metadata.name: a letter first
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: with.dots}
spec: {}
---
# spec.storage.size: at least 1Gi
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: small}
spec: {storage: {size: 512Mi}}
---
# spec.storage.iops: from 10 to 1000000
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: few-iops}
spec: {storage: {iops: 9}}
---
# spec.storage.iops: from 10 to 1000000
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: many-iops}
spec: {storage: {iops: 1000001}}
---
# spec.service.trafficDistribution: PreferSameZone
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: far-away}
spec: {service: {trafficDistribution: PreferFar}}
---
# spec.tls.client: at most one of secretRef and issuerRef
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: two-certificates}
spec: {tls: {client: {secretRef: {name: a}, issuerRef: {name: b}}}}
---
# spec.tls.client: dnsNames is not for
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: names-of-nothing}
spec: {tls: {client: {secretRef: {name: a}, dnsNames: [queues.example.com]}}}
---
# spec.service.type: need type LoadBalancer
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: ranges-of-nothing}
spec: {service: {loadBalancerSourceRanges: [203.0.113.0/24]}}
---
# spec.networkPolicy: need networkPolicy.clientAddresses
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: open-and-closed}
spec: {service: {type: NodePort}, networkPolicy: {clients: {names: [shop]}}}
---
# spec.image: a version or a digest, not latest
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: moving-image}
spec: {image: "example.com/cmq-broker:latest"}
---
# spec.broker: the fields access, accountId, allowedNamespaces
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: nested}
spec: {broker: {}}
---
# spec.backup: either in volumeClaimName or in s3
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: backups-nowhere}
spec: {backup: {schedule: "@daily"}}
---
# spec.restore: either in volumeClaimName or in s3
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: two-places}
spec: {restore: {volumeClaimName: a, s3: {bucket: backups, credentialsSecretRef: {name: s3}}}}
---
# spec.restore: one of dropExpired and keepExpired
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: drops-and-keeps}
spec: {restore: {volumeClaimName: a, dropExpired: true, keepExpired: true}}
---
# spec.backup: gcs or azure
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: two-clouds}
spec: {backup: {s3: {bucket: backups}, azure: {account: shop, container: backups}, serviceAccountName: a}}
---
# spec.backup: need serviceAccountName
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: no-credentials}
spec: {backup: {s3: {bucket: backups}}}
---
# spec.restore: gcs needs instanceMetadata
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: no-metadata}
spec: {restore: {gcs: {bucket: backups}, serviceAccountName: a}}
---
# spec.restore: instanceMetadata need serviceAccountName
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: role-of-the-node}
spec: {restore: {gcs: {bucket: backups}, instanceMetadata: true}}
---
# spec.backup: one of proxy and proxySecretRef
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: two-proxies}
spec: {backup: {volumeClaimName: a, proxy: "http://proxy.test", proxySecretRef: {name: a, key: url}}}
---
# spec.backup.proxy: without user and password
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: proxy-password}
spec: {backup: {volumeClaimName: a, proxy: "http://a:b@proxy.test"}}
---
# spec.backup: at least one key
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: no-recipient}
spec: {backup: {volumeClaimName: a, encryptTo: []}}
---
# spec.backup.encryptTo[0]: a public key
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: private-key}
spec: {backup: {volumeClaimName: a, encryptTo: [AGE-SECRET-KEY-1QQQQ]}}
---
# spec.backup.maxAgeSeconds: from 60
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: always-stale}
spec: {backup: {volumeClaimName: a, maxAgeSeconds: 59}}
---
# spec.backup.keep: 1 to 10000
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: keeps-none}
spec: {backup: {schedule: "@daily", volumeClaimName: a, keep: 0}}
---
# spec.backup.folder: a relative path
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: out-of-the-volume}
spec: {backup: {schedule: "@daily", volumeClaimName: a, folder: ../tmp}}
---
# spec.tls.client: needs dnsNames
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: no-names}
spec: {tls: {client: {omitServiceNames: true}}}
---
# spec.tls.internalIssuerRef.kind: Issuer or ClusterIssuer
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: misspelt-issuer}
spec: {tls: {internalIssuerRef: {name: a, kind: Isuer}}}
---
# spec.accountId: 12
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: short-account}
spec: {accountId: "123"}
---
# spec.access: anonymous: false
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: truncated}
spec: {access: {}}
---
# spec.access.anonymous: excludes keysSecretRef
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: open-with-keys}
spec: {access: {anonymous: true, keysSecretRef: {name: a, key: b}}}
---
# spec.access.anonymous: excludes keysSecretRef
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: open-with-tokens}
spec: {access: {anonymous: true, serviceAccounts: {allowPlainHttp: true}}}
---
# spec.access.anonymous: excludes keysSecretRef
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: open-with-denials}
spec: {access: {anonymous: true, deny: [old/*]}}
---
# spec.access: keysSecretRef, serviceAccounts or anonymous
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: only-deny}
spec: {access: {deny: [old/*]}}
---
# spec.access.serviceAccounts: needs tls.client
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: plain-tokens}
spec: {access: {serviceAccounts: {}}}
---
# spec.access.mayCreate: needs serviceAccounts
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: creators-without-tokens}
spec: {access: {keysSecretRef: {name: a, key: b}, mayCreate: [shop/web]}}
---
# spec.access.deny[0]: NAMESPACE/NAME
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: deny-without-namespace}
spec: {access: {keysSecretRef: {name: a, key: b}, deny: [web]}}
---
# spec.quotas[0].sendsPerSecond: from 1
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: no-rate}
spec: {quotas: [{namespace: shop, sendsPerSecond: 0}]}
---
# spec.selfService: needs access.serviceAccounts
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: self-service-without-tokens}
spec: {selfService: true}
---
# spec.people.issuer: an https:// URL
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: issuer-without-tls}
spec: {people: {issuer: "http://login.example.com", clientId: cmq, roles: [{group: a, role: view}]}}
---
# spec.people.roles: at least one role
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: people-without-roles}
spec: {people: {issuer: "https://login.example.com", clientId: cmq, roles: []}}
---
# spec.people.roles[0].role: one of view, read, operate, admin
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: unknown-role}
spec: {people: {issuer: "https://login.example.com", clientId: cmq, roles: [{group: a, role: owner}]}}
