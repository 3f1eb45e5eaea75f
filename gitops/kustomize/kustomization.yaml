# Keeps references intact, and fails a build that could rename an account out of `access.deny`: docs/gitops.md#kustomize
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [references]
configurations: [configuration.yaml]
