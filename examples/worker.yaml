# A queue, a producer that sends 100 messages, and a worker that processes them.
# The worker is `cmq work` beside a web application, and needs the image cmq-cli: docs/install.md#build-the-images.
#
#   kubectl apply -f examples/worker.yaml
#   kubectl rollout status deployment/tasks-worker && kubectl logs --follow deployment/tasks-worker -c application
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata:
  name: tasks
spec:
  # A deletion leaves the messages on the volume, and applying this file again brings them back.
  deletionPolicy: Retain
  broker: {}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: tasks-producer
spec:
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: producer
          image: python:3.15-slim
          command: [sh, -c, pip install --quiet boto3 && exec python -c "$0"]
          args:
            - |
              import os, boto3
              sqs = boto3.client("sqs")
              for number in range(100):
                  sqs.send_message(QueueUrl=os.environ["QUEUE_URL"], MessageBody=f"task {number}")
          # The operator writes this Secret. It has QUEUE_URL, and the address and key for an AWS SDK.
          envFrom: [{secretRef: {name: tasks-cmq-queue}}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tasks-worker
spec:
  selector:
    matchLabels: {app: tasks-worker}
  template:
    metadata:
      labels: {app: tasks-worker}
    spec:
      # As a sidecar, the application is stopped only after `cmq work` has finished its job.
      initContainers:
        - name: application
          restartPolicy: Always
          image: python:3.15-slim
          command: [python, -u, -c]
          args:
            - |
              import http.server, os, signal
              class Jobs(http.server.BaseHTTPRequestHandler):
                  def do_POST(self):
                      body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                      print("processing", body)  # must be idempotent: a message can arrive twice
                      self.send_response(204)
                      self.end_headers()
              signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
              http.server.ThreadingHTTPServer(("127.0.0.1", 8080), Jobs).serve_forever()
      containers:
        - name: worker
          image: cmq-cli:0.6.0
          args: [work, "--http=http://127.0.0.1:8080/"]
          envFrom: [{secretRef: {name: tasks-cmq-queue}}]
