apiVersion: v2
name: cmq
description: Operator of CMQ brokers and queues, message queues that speak the protocols of Amazon SQS and Tencent Cloud CMQ
type: application
version: 0.6.0
appVersion: 0.6.0
# Selectable fields of custom resources are on by default from here.
kubeVersion: ">=1.31.0-0"
keywords: [message-queue, queue, cmq, operator]
annotations:
  artifacthub.io/category: integration-delivery
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Full Lifecycle
  artifacthub.io/prerelease: "true"
  artifacthub.io/crds: |
    - kind: Broker
      version: v1alpha1
      name: brokers.cmq.dev
      displayName: Broker
      description: Pods that serve queues
    - kind: Queue
      version: v1alpha1
      name: queues.cmq.dev
      displayName: Queue
      description: A message queue, on pods of its own or on those of a Broker
    - kind: Topic
      version: v1alpha1
      name: topics.cmq.dev
      displayName: Topic
      description: A topic, which copies each published message to its subscriptions
    - kind: Subscription
      version: v1alpha1
      name: subscriptions.cmq.dev
      displayName: Subscription
      description: Delivers the messages of a Topic to a Queue or an HTTP endpoint
  artifacthub.io/crdsExamples: |
    - apiVersion: cmq.dev/v1alpha1
      kind: Broker
      metadata:
        name: shared
      spec:
        storage:
          size: 20Gi
    - apiVersion: cmq.dev/v1alpha1
      kind: Queue
      metadata:
        name: orders
      spec:
        brokerRef:
          name: shared
  artifacthub.io/images: |
    - name: operator
      image: cmq-operator:0.6.0
    - name: broker
      image: cmq-broker:0.6.0
