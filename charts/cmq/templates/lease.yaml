{{- /* Only Helm itself finds anything. Argo CD excludes Leases, and would warn about this one for good. */}}
{{- if lookup "coordination.k8s.io/v1" "Lease" .Release.Namespace "" }}
# The operator's pods write its spec, and make it if it is missing. It is here so that it goes with the chart.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: {{ include "cmq.lease" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
{{- end }}
