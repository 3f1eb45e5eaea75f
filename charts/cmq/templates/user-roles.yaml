{{- if and .Values.rbac.create .Values.rbac.aggregate (not .Values.watchNamespaces) }}
# Whoever may view or edit a namespace may do so with its Brokers and Queues. Controllers of ServiceBindings may look for them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "cmq.fullname" . }}-view
  labels:
    {{- include "cmq.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    servicebinding.io/controller: "true"
rules:
  {{- include "cmq.rules.view" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "cmq.fullname" . }}-edit
  labels:
    {{- include "cmq.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  {{- include "cmq.rules.edit" . | nindent 2 }}
{{- end }}
{{- if .Values.rbac.create }}
{{- /* Roles cannot be a part of those of the cluster: the owner of a namespace binds them. */}}
{{- range $namespace := .Values.watchNamespaces }}
{{- range list "view" "edit" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "cmq.fullname" $ }}-{{ . }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "cmq.labels" $ | nindent 4 }}
rules:
  {{- include "cmq.rules.view" $ | nindent 2 }}
  {{- if eq . "edit" }}
  {{- include "cmq.rules.edit" $ | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
