# One Broker for all teams, with ServiceAccount tokens, quotas, backups and sign-in for people. docs/production.md derives the sizes.
# It needs three nodes and the Prometheus Operator. Fill in your namespaces, storage class, bucket, issuer and host name, and apply it:
#
#   kubectl create namespace platform
#   kubectl -n platform create secret generic s3 --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
#   kubectl apply -f examples/production.yaml
#
# Each team then declares its queues in its own namespace, as team.yaml does.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shared, namespace: platform}
spec:
  replicas: 3
  # A pod stays Pending rather than share a node with another replica.
  placement: {spread: Require}
  storage:
    size: 50Gi
    # Buy volumes that sustain 3,000 IOPS without burst credits. If yours sustain fewer, say how many, and the broker spaces its syncs.
    # iops: 240
    # The broker does not encrypt its volumes. Name a class that does, and say so. Programs may then ask for encrypted queues.
    # storageClassName: encrypted
    # encrypted: true
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  # Clients connect to a pod in their own zone. Remove this if most of them run in one zone, whose pod would get all their calls.
  service: {trafficDistribution: PreferSameZone}

  # The teams. List each new one here and in `networkPolicy.clients`.
  allowedNamespaces: {names: [staging, prod]}
  # Without this, a queue's name belongs to the first team that declares it.
  naming: PerNamespace
  # Without these, one team can fill the disk.
  quotas:
    - {namespace: "*", queues: 100, sendsPerSecond: 2000, backlog: 5Gi}
  # Without this, every pod can read the names and sizes of all queues in /metrics.
  networkPolicy:
    clients: {names: [staging, prod]}
    monitoring: {names: [monitoring]}

  # A program signs in with its pod's token, as in service-accounts.yaml, and may do what Queues and Topics grant it.
  access: {serviceAccounts: {}}
  # The operator issues the certificate. Programs trust `ca.crt` of their binding Secret, and must reload it every 90 days.
  tls: {client: {}}
  # Records who has purged a queue or changed a grant.
  audit: Changes

  # docs/people.md says what to register at the issuer.
  people:
    issuer: https://login.example.com
    clientId: cmq
    roles:
      - {group: engineering, role: view}
      - {group: developers, role: operate, namespace: staging}
      - {group: on-call, role: operate}
      - {group: platform, role: admin}

  backup:
    schedule: "*/15 * * * *"
    keep: 96
    maxAgeSeconds: 2400
    # Public keys of `age-keygen`. Keep the private keys outside the cluster, in two places: without one, a backup is lost.
    # encryptTo: [age1..., age1...]
    folder: shared
    # The bucket must exist. docs/backup.md also has other stores, and cloud roles in place of the Secret.
    s3: {bucket: backups, region: eu-west-1, credentialsSecretRef: {name: s3}}

  podMonitor: {}
---
# The console, at https://cmq.example.com/.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: cmq-console
  namespace: platform
  # Each broker counts its own rates, so a browser must stay with one. Other controllers than ingress-nginx have their own setting.
  annotations: {nginx.ingress.kubernetes.io/affinity: cookie}
spec:
  # The Service speaks plain HTTP, so the Ingress must end TLS. This one is for the cluster's default IngressClass.
  tls:
    - {hosts: [cmq.example.com], secretName: cmq-example-com}
  rules:
    - host: cmq.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: shared-cmq-console, port: {name: people}}
