# Tells Kustomize which fields of cmq.dev name other objects or images: docs/gitops.md#kustomize
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations: [configuration.yaml]
