# A console at https://cmq.example.com/, to which people sign in with their company's account. docs/people.md has the issuer's side.
#
#   kubectl apply -n platform -f examples/people.yaml
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shared}
spec:
  storage: {size: 10Gi}
  # Roles do not apply to the client port, so it needs access control of its own.
  tls: {client: {}}
  access: {serviceAccounts: {}}
  audit: Changes
  people:
    issuer: https://login.example.com
    clientId: cmq
    roles:
      - {group: engineering, role: view}
      - {group: shop-developers, role: read, namespace: shop}
      - {group: on-call, role: operate}
      - {group: platform, role: admin}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: cmq-console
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
