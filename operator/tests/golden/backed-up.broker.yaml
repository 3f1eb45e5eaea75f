apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: orders
  namespace: shop
  uid: 11111111-1111-1111-1111-111111111111
spec:
  networkPolicy: {}
  backup:
    schedule: "0 3 * * *"
    keep: 7
    folder: shop/orders
    s3:
      bucket: backups
      endpoint: https://s3.example
      credentialsSecretRef: { name: s3 }
      caSecretRef: { name: authority, key: ca.crt }
  restore:
    s3: { bucket: former, region: eu-west-3, credentialsSecretRef: { name: amazon } }
