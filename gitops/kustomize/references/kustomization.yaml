# Tells Kustomize which fields of cmq.dev name other objects or images, and resolves variables in `access.deny`.
# Read docs/gitops.md#denied-serviceaccounts before you use it without its parent.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations: [configuration.yaml]
