{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cmq.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "cmq.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: http
      {{- with .Values.networkPolicy.metricsFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
