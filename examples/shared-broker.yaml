# One Broker for two teams. Each declares Queues in its own namespace, and its access key reaches only those.
#
#   for name in platform shop finance; do kubectl create namespace $name; done
#   for team in shop finance; do echo "- {id: AKID$team, secret: '$(openssl rand -hex 24)', namespaces: [$team]}"; done |
#     kubectl -n platform create secret generic shared-keys --from-file=keys.yaml=/dev/stdin
#   kubectl apply -f examples/shared-broker.yaml
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shared, namespace: platform}
spec:
  replicas: 3
  storage: {size: 20Gi}
  access:
    keysSecretRef: {name: shared-keys, key: keys.yaml}
  # Who may declare Queues on this Broker.
  allowedNamespaces: {names: [shop, finance]}
  # Whose pods may connect to it.
  networkPolicy:
    clients: {names: [shop, finance]}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: mails, namespace: shop}
spec:
  brokerRef: {name: shared, namespace: platform}
  # The name that clients use is unique across all teams, unless the Broker has `naming: PerNamespace`.
  queueName: shop-mails
  # The operator puts the address and the team's key into this Secret.
  bindingSecretName: mails-binding
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: mails, namespace: finance}
spec:
  brokerRef: {name: shared, namespace: platform}
  queueName: finance-mails
  bindingSecretName: mails-binding
