# A pod that may send to a queue and do nothing else. It authenticates with its ServiceAccount, so there is no key to store or rotate.
#
#   kubectl apply -n default -f examples/service-accounts.yaml
#   kubectl wait -n default --for=jsonpath='{.status.phase}'=Succeeded pod/web --timeout=3m && kubectl logs -n default web
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: {name: shared}
spec:
  storage: {size: 10Gi}
  tls: {client: {}}
  access: {serviceAccounts: {}}
  audit: Changes
  quotas:
    - {namespace: "*", queues: 100, sendsPerSecond: 2000, backlog: 2Gi}
---
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: payments}
spec:
  brokerRef: {name: shared}
  deletionPolicy: Retain
  bindingSecretName: payments
  grants:
    - {serviceAccount: web, rights: [send]}
    - {serviceAccount: worker, namespace: billing, rights: [receive]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web}
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  serviceAccountName: web
  automountServiceAccountToken: false
  restartPolicy: OnFailure
  containers:
    - name: web
      image: python:3.15-slim
      command: [sh, -c, pip install --quiet boto3 && exec python -c "$0"]
      args:
        - |
          import os, boto3
          print(boto3.client("sts").get_caller_identity()["Arn"])
          print(boto3.client("sqs").send_message(QueueUrl=os.environ["QUEUE_URL"], MessageBody="hello")["MessageId"])
      envFrom: [{secretRef: {name: payments}}]
      volumeMounts: [{name: cmq, mountPath: /var/run/secrets/cmq.dev}]
  volumes:
    - name: cmq
      projected:
        sources:
          # The audience is BROKER-cmq.NAMESPACE.svc, with the namespace of the Broker.
          - serviceAccountToken: {path: token, audience: shared-cmq.default.svc, expirationSeconds: 86400}
          - secret: {name: payments, items: [{key: ca.crt, path: ca.crt}]}
