# Forbids `access: {anonymous: true}`, in all namespaces but those with the label cmq.dev/allow-open=true. Apply it as the cluster's
# administrator. It closes no Broker that exists. One with `anonymous: true` must drop that to change its spec, and one that is open
# without `access` passes, and reports ConsentRequired.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: cmq-require-access}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [cmq.dev], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [brokers, queues]}
  matchConditions:
    # The operator must still be able to remove its finalizer.
    - name: spec-changes
      expression: oldObject == null || object.spec != oldObject.spec
  validations:
    - expression: "!object.?spec.?access.?anonymous.orValue(false)"
      message: a Broker of this namespace may not have spec.access.anonymous set to true
    - expression: "!object.?spec.?broker.?access.?anonymous.orValue(false)"
      message: a Queue of this namespace may not have spec.broker.access.anonymous set to true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: cmq-require-access}
spec:
  policyName: cmq-require-access
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - {key: cmq.dev/allow-open, operator: NotIn, values: ["true"]}
