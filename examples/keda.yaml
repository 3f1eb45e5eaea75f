# Workers that scale with their queue, from zero and back, with TLS and without a static key. docs/operate.md#autoscale-workers explains it.
# It needs the image cmq-cli (docs/install.md#build-the-images), and KEDA 2.21 in the namespace `keda`, which must know
# the audience of the scaler's token:
#
#   kubectl -n keda set env deployment/keda-operator \
#     KEDA_SERVICE_ACCOUNT_TOKEN_AUDIENCES='[{namespace: default, serviceAccountName: scaler, audience: jobs-cmq.default.svc}]'
#   kubectl apply -n default -f examples/keda.yaml
#   kubectl cmq -n default send jobs 60    # a job of 60 seconds
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: jobs}
spec:
  replicas: 3
  storage: {size: 2Gi}
  tls: {client: {}}
  access: {serviceAccounts: {}}
  networkPolicy:
    clients: {names: [keda]}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: jobs}
spec:
  brokerRef: {name: jobs}
  bindingSecretName: jobs
  visibilityTimeoutSeconds: 120
  grants:
    - {serviceAccount: worker, rights: [receive]}
    - {serviceAccount: scaler, rights: [view]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: worker}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      serviceAccountName: worker
      # Kubernetes may stop a busy pod rather than an idle one. This covers a poll and the longest job.
      terminationGracePeriodSeconds: 150
      # As a sidecar, the application is stopped only after `cmq work` has finished its job.
      initContainers:
        - name: application
          restartPolicy: Always
          image: python:3.15-slim
          command: [python, -u, -c]
          args:
            - |
              import http.server, os, signal, time
              class Jobs(http.server.BaseHTTPRequestHandler):
                  def do_POST(self):
                      body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                      time.sleep(float(body))
                      self.send_response(204)
                      self.end_headers()
              signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
              http.server.ThreadingHTTPServer(("127.0.0.1", 8080), Jobs).serve_forever()
      containers:
        - name: worker
          image: cmq-cli:0.6.0
          args: [work, "--http=http://127.0.0.1:8080/", --timeout=2m]
          envFrom: [{secretRef: {name: jobs}}]
          volumeMounts: [{name: cmq, mountPath: /var/run/secrets/cmq.dev}]
      volumes:
        - name: cmq
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: jobs-cmq.default.svc, expirationSeconds: 86400}
              - secret: {name: jobs, items: [{key: ca.crt, path: ca.crt}]}
---
# Once for each namespace and Broker: the identity under which KEDA asks, and KEDA's right to request its tokens.
apiVersion: v1
kind: ServiceAccount
metadata: {name: scaler}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: scaler-token}
rules: [{apiGroups: [""], resources: [serviceaccounts/token], resourceNames: [scaler], verbs: [create]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: scaler-token}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: scaler-token}
subjects: [{kind: ServiceAccount, name: keda-operator, namespace: keda}]
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {name: cmq}
spec:
  boundServiceAccountToken: [{parameter: bearerToken, serviceAccountName: scaler}]
  secretTargetRef: [{parameter: ca, name: jobs, key: ca.crt}]
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: worker}
spec:
  scaleTargetRef: {name: worker}
  maxReplicaCount: 10
  # By default, Kubernetes adds no worker for a change of less than 10 %. It honours this field from version 1.35.
  advanced: {horizontalPodAutoscalerConfig: {behavior: {scaleUp: {tolerance: 0}}}}
  triggers:
    # No Prometheus is needed: the broker responds in its format, with the number of workers.
    - type: prometheus
      authenticationRef: {name: cmq}
      metadata:
        serverAddress: https://jobs-cmq.default.svc:9324/scaler
        query: jobs
        queryParameters: messagesPerWorker=20,targetAgeSeconds=30
        threshold: "1"
        authModes: bearer
