replicas: 2
fullnameOverride: queues
commonLabels: {team: platform}
operator:
  image:
    repository: registry.example/cmq/operator
    digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
broker:
  image:
    repository: registry.example/cmq/broker
    tag: 1.2.3
imagePullSecrets: [{name: registry}]
leaderElection: {leaseName: queues}
serviceAccount: {name: queues, annotations: {example.com/role: queues}}
podLabels: {team: platform}
podAnnotations: {example.com/scrape: "true"}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: infra, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: infra, operator: Exists}]}]
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}
priorityClassName: system-cluster-critical
listenAddress: "::"
extraEnv: [{name: HTTPS_PROXY, value: "http://proxy.example:3128"}]
extraArgs: [--help]
rbac: {selfService: true}
