{{/* What the operator does in the namespaces that it looks after; operator/src/permissions.rs is the same table. */}}
{{- define "cmq.rules.watched" -}}
# A renamed Queue becomes the owner of its predecessor's Broker. OpenShift lets only those change an owner who may delete the object.
- apiGroups: [cmq.dev]
  resources: [brokers]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [cmq.dev]
  resources: [queues, topics, subscriptions]
  verbs: [get, list, watch, patch{{ if eq .Values.uninstall.policy "Delete" }}, delete{{ end }}]
- apiGroups: [cmq.dev]
  resources: [brokers/status, queues/status, topics/status, subscriptions/status]
  verbs: [patch]
# An owner reference that blocks deletion asks for this where the API server enforces it.
- apiGroups: [cmq.dev]
  resources: [brokers/finalizers, queues/finalizers]
  verbs: [update]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [apps]
  resources: [controllerrevisions]
  verbs: [get]
# A CronJob makes backups, and its Jobs tell how they went.
- apiGroups: [batch]
  resources: [cronjobs]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list, watch]
# The Service of a console is deleted when its Broker no longer has spec.people.
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [serviceaccounts]
  verbs: [get, list, watch, create, patch]
# Some fields of a Broker change the owner reference of its ConfigMap, which on OpenShift needs delete.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors]
  verbs: [get, create, patch, delete]
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch, delete]
# By name: authorities, certificates and generated keys of Brokers, bindings, and what specs refer to.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch, delete]
# A pod that must restart and cannot be evicted is deleted. Its successor is created as a dry run first.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, delete]
# A pod that restarts is evicted, so that no drain takes another one at the same time.
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
# Volumes grow, are labelled when they are kept, and are deleted where the Broker says so. A replacement is created as a dry run first.
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
# The events of a StatefulSet say why a pod is not created.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [list, create, patch]
{{- if .Values.rbac.selfService }}
# A Role lets teams forward a port to the pods of a Broker. Kubernetes lets the operator give only rights that it has.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles, rolebindings]
  verbs: [get, create, patch, delete]
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [get, create]
# The Role blocks the deletion of the Secret that owns it.
- apiGroups: [""]
  resources: [secrets/finalizers]
  verbs: [update]
{{- end }}
{{- end -}}

{{/* What it reads of the cluster. It does without where it has Roles only. */}}
{{- define "cmq.rules.cluster" -}}
# Consent by labels, and whether a namespace is being deleted.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
# The zone of a pod, before Kubernetes 1.35.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
# The public keys of ServiceAccount tokens. Kubernetes gives this to all ServiceAccounts, unless that binding was removed.
- nonResourceURLs: [/.well-known/openid-configuration, /openid/v1/jwks]
  verbs: [get]
# Whether volumes of a class can grow.
- apiGroups: [storage.k8s.io]
  resources: [storageclasses]
  verbs: [get]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  resourceNames: [brokers.cmq.dev, queues.cmq.dev, topics.cmq.dev, subscriptions.cmq.dev]
  verbs: [get]
{{- end -}}

{{/* What users need to see their objects. */}}
{{- define "cmq.rules.view" -}}
- apiGroups: [cmq.dev]
  resources: [brokers, queues, topics, subscriptions]
  verbs: [get, list, watch]
{{- end -}}

{{/* What they need beside that to change them. */}}
{{- define "cmq.rules.edit" -}}
- apiGroups: [cmq.dev]
  resources: [brokers, queues, topics, subscriptions]
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [cmq.dev]
  resources: [brokers/scale, queues/scale]
  verbs: [get, update, patch]
{{- end -}}
