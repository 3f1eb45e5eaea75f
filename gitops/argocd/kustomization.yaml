# Adds the health checks to an installation of Argo CD: docs/gitops.md#argo-cd
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: argocd-cm.yaml
    target: {kind: ConfigMap, name: argocd-cm}
