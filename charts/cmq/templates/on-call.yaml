{{- if .Values.rbac.create }}
{{- range $namespace := .Values.watchNamespaces | default (list "") }}
---
# What `kubectl cmq` needs. Bind it with a RoleBinding in the namespace of the Brokers.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if $namespace }}Role{{ else }}ClusterRole{{ end }}
metadata:
  name: {{ include "cmq.fullname" $ }}-on-call
  {{- with $namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels: {{- include "cmq.labels" $ | nindent 4 }}
rules:
  {{- include "cmq.rules.view" $ | nindent 2 }}
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  # A port forward over WebSocket needs both verbs.
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [cmq-console]
    verbs: [get]
{{- end }}
{{- end }}
