# Renames grants with their ServiceAccounts. That can widen access: read docs/gitops.md#renamed-serviceaccounts first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations: [configuration.yaml]
