apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: orders
  namespace: shop
  uid: 11111111-1111-1111-1111-111111111111
spec:
  replicas: 3
  image: registry.example/cmq-broker:2.0.0
  restore:
    volumeClaimName: orders-backup
    folder: monday
    name: orders
