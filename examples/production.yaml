# A queue on three replicas, with access keys, TLS and monitoring. docs/production.md derives the sizes.
# It needs three nodes and the Prometheus Operator. Fill in the storage class and the backups, which depend on your cloud.
#
#   kubectl create secret generic payments-keys --from-literal=keys.yaml="- {id: AKIDpayments, secret: '$(openssl rand -hex 24)'}"
#   kubectl apply -f examples/production.yaml
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: payments
spec:
  replicas: 3
  # A pod stays Pending rather than share a node with another replica.
  placement: {spread: Require}
  storage:
    size: 50Gi
    # Buy volumes that sustain 3,000 IOPS without burst credits. If yours sustain fewer, say how many, and the broker spaces its syncs.
    # iops: 240
    # The broker does not encrypt its volumes. Name a class that does, such as one of EBS with `encrypted: "true"`.
    # storageClassName: encrypted
  # Clients connect to a pod in their own zone. Remove this if most of them run in one zone, whose pod would get all their calls.
  service: {trafficDistribution: PreferSameZone}
  # backup:
  #   schedule: "*/15 * * * *"
  #   keep: 96
  #   maxAgeSeconds: 2400
  #   # Public keys of `age-keygen`. Keep the private keys outside the cluster, in two places: without one, a backup is lost.
  #   encryptTo: [age1..., age1...]
  #   s3: {bucket: backups, region: eu-west-1}
  #   folder: payments
  #   # It needs a role for the bucket, and the annotation `cmq.dev/backups-of: payments`.
  #   serviceAccountName: backups
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  access:
    keysSecretRef: {name: payments-keys, key: keys.yaml}
  # The operator issues the certificate. Clients must trust `ca.crt` of the binding Secret, and reload it every 90 days.
  tls:
    client: {}
  # Clients cannot create queues.
  apiQueues: Deny
  # Admits clients from this namespace, and Prometheus from `monitoring`.
  networkPolicy:
    monitoring: {names: [monitoring]}
  podMonitor: {}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: payments
spec:
  brokerRef: {name: payments}
  # If this object is deleted, the queue stays, and applying it again takes the queue back.
  deletionPolicy: Retain
  bindingSecretName: payments-binding
  visibilityTimeoutSeconds: 120
  pollingWaitSeconds: 20
  retryBackoff: {minSeconds: 10, maxSeconds: 600}
  deadLetter:
    queueRef: {name: payments-dead}
    maxReceiveCount: 10
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: payments-dead
spec:
  brokerRef: {name: payments}
  deletionPolicy: Retain
  # Retention counts from the original send, so it must exceed the four days of `payments`.
  retentionSeconds: 1209600
