# One Lambda function with its queue, scaled from zero by KEDA. Copy this file for each function. docs/workers.md explains it.
# It uses the Broker of keda.yaml, and the function's image with `cmq` in it.
#
#   kubectl apply -n default -f examples/keda.yaml -f examples/lambda.yaml
#   kubectl cmq -n default send photos 'resize photo 7'
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: photos}
spec:
  brokerRef: {name: jobs}
  deletionPolicy: Retain
  visibilityTimeoutSeconds: 60
  deadLetter: {queueRef: {name: photos-dead}, maxReceiveCount: 5}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: photos-dead}
spec:
  brokerRef: {name: jobs}
  deletionPolicy: Retain
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: resize}
spec:
  # A new pod that crashes on one batch after the other stops being ready within this time, and the old pods stay.
  minReadySeconds: 30
  strategy: {rollingUpdate: {maxUnavailable: 0}}
  selector:
    matchLabels: {app: resize}
  template:
    metadata:
      labels: {app: resize, app.kubernetes.io/component: cmq-work}
    spec:
      # This covers a poll and --timeout.
      terminationGracePeriodSeconds: 45
      containers:
        - name: function
          image: registry.example/resize:1
          command: [cmq, work, --lambda, --timeout=30s, --batch-size=10, "--metrics-addr=0.0.0.0:9328", --]
          args: [/lambda-entrypoint.sh, app.handler]
          env: [{name: AWS_LAMBDA_FUNCTION_NAME, value: resize}]
          # With the prefix, the function keeps its own AWS keys and endpoints.
          envFrom: [{secretRef: {name: photos-cmq-queue}, prefix: CMQ_}]
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {memory: 512Mi}
          ports: [{name: metrics, containerPort: 9328}]
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2}
          livenessProbe: {httpGet: {path: /livez, port: metrics}, timeoutSeconds: 5, failureThreshold: 6}
          # As on Lambda, the function is not root, and can write only to /tmp.
          securityContext: {runAsUser: 65532, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {name: photos}
spec:
  secretTargetRef: [{parameter: bearerToken, name: photos-cmq-queue, key: scalerToken}]
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: resize}
spec:
  scaleTargetRef: {name: resize}
  # A rollout at zero pods tests nothing. With `minReplicaCount: 1`, a version that cannot start never replaces one that works.
  maxReplicaCount: 10
  advanced: {horizontalPodAutoscalerConfig: {behavior: {scaleUp: {tolerance: 0}}}}
  triggers:
    - type: prometheus
      authenticationRef: {name: photos}
      metadata:
        serverAddress: http://jobs-cmq.default.svc:9324/scaler
        query: photos
        # Here, `concurrency` is --batch-size times --concurrency.
        queryParameters: messagesPerWorker=100,targetAgeSeconds=30,concurrency=10
        threshold: "1"
        authModes: bearer
