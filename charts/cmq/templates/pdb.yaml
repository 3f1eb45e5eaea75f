{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "cmq.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "cmq.selectorLabels" . | nindent 6 }}
{{- end }}
