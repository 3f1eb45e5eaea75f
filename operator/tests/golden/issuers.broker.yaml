apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata:
  name: orders
  namespace: shop
  uid: 11111111-1111-1111-1111-111111111111
spec:
  tls:
    client:
      issuerRef: { name: public, kind: ClusterIssuer }
    internalIssuerRef: { name: internal }
  backup: { schedule: "@hourly", volumeClaimName: backups }
