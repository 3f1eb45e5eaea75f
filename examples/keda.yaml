# Workers that scale with their queue, from zero and back. docs/operate.md#autoscale-workers explains it.
# It needs the image cmq-cli (docs/install.md#build-the-images), and KEDA in the namespace `keda`.
#
#   kubectl apply -n default -f examples/keda.yaml
#   kubectl cmq -n default send jobs 60    # a job of 60 seconds
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: jobs}
spec:
  replicas: 3
  storage: {size: 2Gi}
  networkPolicy:
    clients: {names: [keda]}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: jobs}
spec:
  brokerRef: {name: jobs}
  deletionPolicy: Retain
  visibilityTimeoutSeconds: 120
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
          envFrom: [{secretRef: {name: jobs-cmq-queue}}]
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {name: jobs}
spec:
  secretTargetRef: [{parameter: bearerToken, name: jobs-cmq-queue, key: scalerToken}]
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
      authenticationRef: {name: jobs}
      metadata:
        serverAddress: http://jobs-cmq.default.svc:9324/scaler
        query: jobs
        queryParameters: messagesPerWorker=20,targetAgeSeconds=30
        threshold: "1"
        authModes: bearer
