# Forbids Brokers that anybody may call, in all namespaces but those with the label cmq.dev/allow-open=true. Apply it as the cluster's
# administrator. An open Broker that exists already keeps running and can be deleted, but a change of its spec must add `access`.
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
    - expression: request.kind.kind != 'Broker' || has(object.spec.access)
      message: a Broker needs spec.access
    - expression: >-
        request.kind.kind != 'Queue' || has(object.spec.brokerRef) || (has(object.spec.broker) && has(object.spec.broker.access))
      message: a Queue needs spec.brokerRef, or spec.broker.access for its own Broker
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
