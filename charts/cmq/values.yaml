# Values of the chart. `charts/generate` copies the comments to README.md.

# -- Replaces the name of the chart in the names of all objects.
nameOverride: ""
# -- Replaces the names of release and chart in the names of all objects.
fullnameOverride: ""
# -- More labels for all objects.
commonLabels: {}

operator:
  image:
    # -- Image of the operator, with its registry.
    repository: cmq-operator
    # -- Tag of the image. Default: the `appVersion` of the chart.
    tag: ""
    # -- Digest of the image (`sha256:…`), used instead of the tag.
    digest: ""
    # -- When a node pulls the image: `Always`, `IfNotPresent` or `Never`.
    pullPolicy: IfNotPresent

broker:
  image:
    # -- Image of the brokers, with its registry. A Broker can name another one in `spec.image`.
    repository: cmq-broker
    # -- Tag of the image. Default: the `appVersion` of the chart.
    tag: ""
    # -- Digest of the image (`sha256:…`), used instead of the tag.
    digest: ""
    # -- When a node pulls the image. A Broker can say otherwise in `spec.imagePullPolicy`.
    pullPolicy: IfNotPresent
  # -- Whether brokers keep to `storage.size` themselves, for storage classes that do not enforce it, such as kind's. A change
  # restarts all brokers.
  capVolumes: false

# -- The Broker of new Queues and Topics that name none, as `NAMESPACE/NAME`. The operator writes it into their `spec.brokerRef`, so a
# change moves none that exist. A Queue with `broker: {}` still gets a Broker of its own. Default: every Queue without `brokerRef` does.
defaultBroker: ""

# -- Secrets with the credentials for the operator's image, each `{name: …}`. Brokers have their own in
# `spec.imagePullSecrets`.
imagePullSecrets: []

# -- Number of operator pods. One works, and the others wait to replace it. Brokers also serve without an operator.
replicas: 1

# -- Namespaces in which the operator works. Default: all. If you name some, the operator gets Roles in these, and no
# rights elsewhere. Before you take one out, delete its CMQ objects: without the operator they cannot go.
watchNamespaces: []

crds:
  # -- Whether the chart installs and upgrades the custom resource definitions.
  enabled: true
  # -- Whether the definitions stay when the chart is uninstalled. Without them, all CMQ objects are deleted.
  keep: true

# -- Whether to install the ValidatingAdmissionPolicies that keep pods and Secrets while a foreground deletion waits. They cover the
# whole cluster. Default: as `crds.enabled`, which takes rights on the cluster too.
admissionPolicies: null

uninstall:
  # -- What `helm uninstall` does while CMQ objects exist. `Refuse`: it fails and names them. `Orphan`: they stay, and
  # their pods go on serving. `Delete`: it deletes them first, each by its deletion policy. A chart that is rendered without
  # a cluster, as by `helm template` and Argo CD, always refuses.
  policy: Refuse
  # -- Seconds that `helm uninstall` waits for this.
  timeoutSeconds: 240

leaderElection:
  # -- Name of the Lease that says which pod works. Default: the name of the Deployment.
  leaseName: ""

serviceAccount:
  # -- Whether to create a ServiceAccount.
  create: true
  # -- Name of the ServiceAccount. Default: the name of the Deployment.
  name: ""
  # -- Annotations of the ServiceAccount.
  annotations: {}

rbac:
  # -- Whether to create roles and bindings. If not, give the ServiceAccount the rights yourself: `helm template` with
  # `rbac.create=true` shows them, including those for the Lease.
  create: true
  # -- Whether the roles `view`, `edit` and `admin` of the cluster include Brokers, Queues, Topics and Subscriptions.
  aggregate: true
  # -- Whether the operator may write Roles and RoleBindings, and forward ports. A Broker with `spec.selfService` needs that.
  selfService: false
  # -- With `watchNamespaces`: whether the operator keeps its rights in a namespace that is deleted, until it has cleaned up. That
  # takes a ClusterRole, which is bound in these namespaces only. Default: as `crds.enabled`, which takes rights on the cluster too.
  cleanup: null

# -- Resources of an operator pod.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 256Mi

# -- Whether all pods, also those of brokers and backups, leave their user and group ids to the cluster, as OpenShift requires.
openshift: false

# -- Security context of the operator's pods.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

# -- Security context of the operator's container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

podDisruptionBudget:
  # -- Whether drains of nodes stop only one pod of the operator at a time. Needs at least two pods.
  enabled: true

# -- More labels for the pods of the operator, of its uninstall hook and of its test.
podLabels: {}
# -- More annotations for the same pods.
podAnnotations: {}
# -- Labels that a node for the operator must have.
nodeSelector: {}
# -- Tolerations of the operator's pods. Without these two, it leaves a lost node after five minutes, and no status changes meanwhile.
tolerations:
  - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30 }
  - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30 }
# -- Affinity of the operator's pods.
affinity: {}
# -- How the operator's pods are spread. Default: over different nodes, if possible.
topologySpreadConstraints: []
# -- Priority class of the operator's pods.
priorityClassName: ""

# -- Address on which the operator serves metrics and probes. In an IPv6 cluster, use `::`.
listenAddress: 0.0.0.0

logging:
  # -- Format of the operator's log: `json` or `text`.
  format: json
  # -- `error`, `warn`, `info`, `debug` or `trace`. A part can have its own level: `info,cmq_operator=debug`.
  level: info

# -- More environment variables for the operator, in the form of a container's `env`.
extraEnv: []
# -- More arguments for the operator.
extraArgs: []

networkPolicy:
  # -- Whether the operator's pods accept only connections to their metrics and probes.
  enabled: false
  # -- Who may read the metrics, in the form of `from` in a NetworkPolicy. Default: everybody.
  metricsFrom: []

metrics:
  serviceMonitor:
    # -- Whether to create a ServiceMonitor for the operator. Needs the Prometheus operator. Brokers have `spec.podMonitor`.
    enabled: false
    # -- Labels of the ServiceMonitor, by which a Prometheus selects it.
    labels: {}
    # -- How often Prometheus reads the metrics.
    interval: 30s
  rules:
    # -- Whether to create PrometheusRules with the alerts.
    enabled: false
    # -- Labels of the PrometheusRules, by which a Prometheus selects them.
    labels: {}
    # -- Address of this repository for people, such as `https://HOST/PATH/`. Alerts then link to their runbooks.
    runbookBaseUrl: ""
  dashboards:
    # -- Whether to create a ConfigMap for each Grafana dashboard.
    enabled: false
    # -- Labels of the ConfigMaps, by which Grafana's sidecar selects them.
    labels:
      grafana_dashboard: "1"
    # -- Annotations of the ConfigMaps, such as the folder in Grafana.
    annotations: {}
