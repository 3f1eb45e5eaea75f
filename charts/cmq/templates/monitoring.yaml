{{- if .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "cmq.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cmq.labels" . | nindent 4 }}
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "cmq.selectorLabels" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.metrics.serviceMonitor.interval }}
{{- end }}
{{- if .Values.metrics.rules.enabled }}
{{- range $path, $_ := .Files.Glob "files/rules/*.yaml" }}
{{- if not (hasSuffix "_test.yaml" $path) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "cmq.fullname" $ }}-{{ base $path | trimSuffix ".yaml" }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "cmq.labels" $ | nindent 4 }}
    {{- with $.Values.metrics.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $link := printf "runbook_url: %sdocs/" $.Values.metrics.rules.runbookBaseUrl }}
  {{- $.Files.Get $path | replace "runbook_url: docs/" $link | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.metrics.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cmq.fullname" $ }}-dashboard-{{ base $path | trimSuffix ".json" }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "cmq.labels" $ | nindent 4 }}
    {{- with $.Values.metrics.dashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $.Values.metrics.dashboards.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{ base $path }}: |
    {{- $.Files.Get $path | nindent 4 }}
{{- end }}
{{- end }}
