# Lets KEDA ask a Broker that takes only ServiceAccount tokens, here that of production.yaml, about the queue `jobs` of team.yaml.
# It replaces the TriggerAuthentication of keda.yaml, and needs KEDA 2.21 in the namespace `keda`.
#
# 1. Add {serviceAccount: scaler, rights: [view]} to the Queue's `grants`, and `keda` to the Broker's `networkPolicy.clients`.
# 2. In the ScaledObject, set `serverAddress: https://shared-cmq.platform.svc:9324/scaler`.
# 3. Tell KEDA the audience of the token, and apply this file:
#
#   kubectl -n keda set env deployment/keda-operator \
#     KEDA_SERVICE_ACCOUNT_TOKEN_AUDIENCES='[{namespace: prod, serviceAccountName: scaler, audience: shared-cmq.platform.svc}]'
#   kubectl apply -n prod -f examples/keda-tokens.yaml
apiVersion: v1
kind: ServiceAccount
metadata: {name: scaler}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: scaler-token}
rules: [{apiGroups: [""], resources: [serviceaccounts/token], resourceNames: [scaler], verbs: [create]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: scaler-token}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: scaler-token}
subjects: [{kind: ServiceAccount, name: keda-operator, namespace: keda}]
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {name: jobs}
spec:
  boundServiceAccountToken: [{parameter: bearerToken, serviceAccountName: scaler}]
  # The Queue's binding Secret. Leave this out if it has no ca.crt.
  secretTargetRef: [{parameter: ca, name: jobs, key: ca.crt}]
