apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
namePrefix: production-
patches:
  - patch: |
      apiVersion: cmq.dev/v1alpha1
      kind: Broker
      metadata: {name: shop}
      spec: {replicas: 3}
