{{- /*
In a foreground deletion the garbage collector deletes dependents at once, whatever finalizers their owner has. These policies refuse
that until the operator has removed its finalizer. The collector retries, so it still deletes everything in the end.
*/}}
{{- if ternary .Values.admissionPolicies .Values.crds.enabled (kindIs "bool" .Values.admissionPolicies) }}
{{- range $kind := list "Broker" "Queue" "Topic" }}
{{- $name := printf "%s-%s-%s-dependents" (include "cmq.operator" $) $.Release.Namespace (lower $kind) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "cmq.labels" $ | nindent 4 }}
spec:
  # A missing CRD must not stop deletions.
  failurePolicy: Ignore
  paramKind:
    apiVersion: cmq.dev/v1alpha1
    kind: {{ $kind }}
  # The defaults are spelled out, because this field is atomic and GitOps tools would report them as drift.
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels:
        app.kubernetes.io/managed-by: cmq-operator
    resourceRules:
      - operations: [DELETE]
        apiGroups: ["*"]
        apiVersions: ["*"]
        resources: {{ get (dict "Broker" "['*']" "Queue" "[brokers, secrets]" "Topic" "[secrets]") $kind }}
        scope: Namespaced
  matchConditions:
    # Some clusters run all controllers as one user, or as an administrator. Unlike kubectl and the namespace controller, the
    # collector names the UID of what it deletes.
    - name: garbage-collector
      expression: >-
        (request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
        || 'system:masters' in request.userInfo.groups)
        && has(request.options.preconditions) && has(request.options.preconditions.uid)
  validations:
    - expression: >-
        !(has(oldObject.metadata.ownerReferences) && oldObject.metadata.ownerReferences.exists(owner, owner.uid == params.metadata.uid)
        && has(params.metadata.finalizers) && 'cmq.dev/cleanup' in params.metadata.finalizers)
      message: its {{ $kind }} still needs it; it is deleted after that {{ $kind }}, or by kubectl delete
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "cmq.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  # Every {{ $kind }} in the namespace of the dependent.
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
{{- end }}
{{- end }}
