apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: orders
  namespace: shop
  uid: 11111111-1111-1111-1111-111111111111
spec:
  tls: { client: {} }
  access: { serviceAccounts: {} }
  audit: Changes
  quotas: [{ namespace: "*", queues: 100 }]
  podTemplate:
    spec:
      containers: [{ name: broker, args: [--clock-skew=60] }]
