{{/* The name that all objects share. With "-operator-uninstall" it must fit into 63 characters, and a Service takes no dots. */}}
{{- define "cmq.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | replace "." "-" | trunc 44 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | replace "." "-" | trunc 44 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "cmq.operator" -}}
{{ include "cmq.fullname" . }}-operator
{{- end -}}

{{- define "cmq.selectorLabels" -}}
app.kubernetes.io/name: cmq-operator
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: operator
{{- end -}}

{{/* The user's labels replace ours, except those that select the operator's pods. */}}
{{- define "cmq.labels" -}}
{{- $ours := dict "app.kubernetes.io/part-of" "cmq" "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service -}}
{{- $_ := set $ours "helm.sh/chart" (printf "%s-%s" .Chart.Name (.Chart.Version | replace "+" "_")) -}}
{{- merge (include "cmq.selectorLabels" . | fromYaml) (.Values.commonLabels | default dict) $ours | toYaml -}}
{{- end -}}

{{/* Labels of a pod of the operator's image: a dict of "component" and the root as "root". */}}
{{- define "cmq.podLabels" -}}
{{- $fixed := set (include "cmq.selectorLabels" .root | fromYaml) "app.kubernetes.io/component" .component -}}
{{- merge $fixed (.root.Values.podLabels | default dict) (include "cmq.labels" .root | fromYaml) | toYaml -}}
{{- end -}}

{{- define "cmq.serviceAccount" -}}
{{ default (include "cmq.operator" .) .Values.serviceAccount.name }}
{{- end -}}

{{- define "cmq.lease" -}}
{{ default (include "cmq.operator" .) .Values.leaderElection.leaseName }}
{{- end -}}

{{/* Name of the role and the bindings of cleanup.yaml; empty where there are none. */}}
{{- define "cmq.cleanup" -}}
{{- $wanted := ternary .Values.rbac.cleanup .Values.crds.enabled (kindIs "bool" .Values.rbac.cleanup) -}}
{{- if and $wanted .Values.rbac.create .Values.watchNamespaces -}}
{{ include "cmq.operator" . }}-{{ .Release.Namespace }}-cleanup
{{- end -}}
{{- end -}}

{{/* The value defaultBroker, if the operator can use it. */}}
{{- define "cmq.defaultBroker" -}}
{{- with .Values.defaultBroker -}}
{{- if not (regexMatch "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?/[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" .) -}}
{{- fail (printf "defaultBroker must be the NAMESPACE/NAME of a Broker, such as messaging/shared, and %q cannot be that" .) -}}
{{- end -}}
{{- if and $.Values.watchNamespaces (not (has (dir .) $.Values.watchNamespaces)) -}}
{{- fail (printf "the operator would not see the defaultBroker %s: add %s to watchNamespaces" . (dir .)) -}}
{{- end -}}
{{- . -}}
{{- end -}}
{{- end -}}

{{/* The reference of an image: a dict of "image" and the root as "root". */}}
{{- define "cmq.image" -}}
{{- with .image -}}
{{- if .digest -}}
{{ .repository }}@{{ .digest }}
{{- else -}}
{{ .repository }}:{{ default $.root.Chart.AppVersion .tag }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* What the operator, its uninstall hook and its test are told alike. */}}
{{- define "cmq.environment" -}}
- name: CMQ_OPERATOR_NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
- name: CMQ_OPERATOR_IDENTITY
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: CMQ_OPERATOR_LEASE_NAME
  value: {{ include "cmq.lease" . }}
{{- with .Values.watchNamespaces }}
- name: CMQ_OPERATOR_WATCH_NAMESPACES
  value: {{ join "," . | quote }}
{{- end }}
{{- with include "cmq.cleanup" . }}
- name: CMQ_OPERATOR_CLEANUP_BINDING
  value: {{ . }}
{{- end }}
- name: CMQ_OPERATOR_LOG_FORMAT
  value: {{ .Values.logging.format }}
- name: CMQ_OPERATOR_LOG
  value: {{ .Values.logging.level | quote }}
{{- end -}}

{{/* What all pods of the operator's image have: a dict of "root" and the indented rest is the caller's. */}}
{{- define "cmq.placement" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- end -}}

{{/* OpenShift assigns ids from the range of the namespace, and refuses pods that ask for others. */}}
{{- define "cmq.podSecurityContext" -}}
{{- if .Values.openshift -}}
{{- omit (.Values.podSecurityContext | default dict) "runAsUser" "runAsGroup" "fsGroup" | toYaml -}}
{{- else -}}
{{- toYaml .Values.podSecurityContext -}}
{{- end -}}
{{- end -}}
