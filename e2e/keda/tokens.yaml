# A Broker that takes only tokens, for examples/keda-tokens.yaml.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: tokens}
spec:
  storage: {size: 1Gi}
  tls: {client: {}}
  access: {serviceAccounts: {}}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: reports}
spec:
  brokerRef: {name: tokens}
  grants:
    - {serviceAccount: default, rights: [send]}
    - {serviceAccount: scaler, rights: [view]}
