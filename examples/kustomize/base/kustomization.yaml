# One base for two environments, which can share a namespace.
#
#   kubectl kustomize examples/kustomize/staging
#   kubectl kustomize examples/kustomize/production
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
components:
  - ../../../gitops/kustomize
  # Safe here, with no grant to another namespace: docs/gitops.md#renamed-serviceaccounts
  - ../../../gitops/kustomize/grants
resources: [messaging.yaml]
