apiVersion: apps/v1
kind: Deployment
metadata:
  name: cmq-operator
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: cmq-operator
      app.kubernetes.io/instance: cmq
      app.kubernetes.io/component: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: cmq
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: cmq-operator
        app.kubernetes.io/part-of: cmq
        app.kubernetes.io/version: 0.6.0
        helm.sh/chart: cmq-0.6.0
    spec:
      serviceAccountName: cmq-operator
      terminationGracePeriodSeconds: 30
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 30
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 30
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: cmq-operator
            app.kubernetes.io/instance: cmq
            app.kubernetes.io/component: operator
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: cmq-operator:0.6.0
        imagePullPolicy: IfNotPresent
        env:
        - name: CMQ_OPERATOR_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: CMQ_OPERATOR_IDENTITY
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: CMQ_OPERATOR_LEASE_NAME
          value: cmq-operator
        - name: CMQ_OPERATOR_WATCH_NAMESPACES
          value: shop,billing
        - name: CMQ_OPERATOR_LOG_FORMAT
          value: json
        - name: CMQ_OPERATOR_LOG
          value: info
        - name: CMQ_OPERATOR_ADDR
          value: 0.0.0.0:8080
        - name: CMQ_OPERATOR_BROKER_IMAGE
          value: cmq-broker:0.6.0
        - name: CMQ_OPERATOR_BROKER_IMAGE_PULL_POLICY
          value: IfNotPresent
        - name: CMQ_OPERATOR_DEFAULT_BROKER
          value: shop/bus
        ports:
        - name: http
          containerPort: 8080
        startupProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 1
          failureThreshold: 60
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
---
apiVersion: batch/v1
kind: Job
metadata:
  name: cmq-operator-uninstall
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        app.kubernetes.io/component: uninstall
        app.kubernetes.io/instance: cmq
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: cmq-operator
        app.kubernetes.io/part-of: cmq
        app.kubernetes.io/version: 0.6.0
        helm.sh/chart: cmq-0.6.0
    spec:
      serviceAccountName: cmq-operator
      restartPolicy: Never
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 30
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 30
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: uninstall
        image: cmq-operator:0.6.0
        imagePullPolicy: IfNotPresent
        args:
        - uninstall
        - --policy=refuse
        - --timeout-seconds=240
        env:
        - name: CMQ_OPERATOR_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: CMQ_OPERATOR_IDENTITY
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: CMQ_OPERATOR_LEASE_NAME
          value: cmq-operator
        - name: CMQ_OPERATOR_WATCH_NAMESPACES
          value: shop,billing
        - name: CMQ_OPERATOR_LOG_FORMAT
          value: json
        - name: CMQ_OPERATOR_LOG
          value: info
        - name: CMQ_OPERATOR_HELM_RELEASE
          value: cmq
        - name: CMQ_OPERATOR_HELM_REVISION
          value: '1'
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
---
apiVersion: v1
kind: Pod
metadata:
  name: cmq-operator-preflight
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: preflight
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  serviceAccountName: cmq-operator
  restartPolicy: Never
  tolerations:
  - effect: NoExecute
    key: node.kubernetes.io/unreachable
    operator: Exists
    tolerationSeconds: 30
  - effect: NoExecute
    key: node.kubernetes.io/not-ready
    operator: Exists
    tolerationSeconds: 30
  securityContext:
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
  - name: preflight
    image: cmq-operator:0.6.0
    imagePullPolicy: IfNotPresent
    args:
    - preflight
    env:
    - name: CMQ_OPERATOR_NAMESPACE
      valueFrom:
        fieldRef:
          fieldPath: metadata.namespace
    - name: CMQ_OPERATOR_IDENTITY
      valueFrom:
        fieldRef:
          fieldPath: metadata.name
    - name: CMQ_OPERATOR_LEASE_NAME
      value: cmq-operator
    - name: CMQ_OPERATOR_WATCH_NAMESPACES
      value: shop,billing
    - name: CMQ_OPERATOR_LOG_FORMAT
      value: json
    - name: CMQ_OPERATOR_LOG
      value: info
    terminationMessagePolicy: FallbackToLogsOnError
    resources:
      limits:
        memory: 256Mi
      requests:
        cpu: 50m
        memory: 128Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-edit
  namespace: billing
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - create
  - update
  - patch
  - delete
  - deletecollection
- apiGroups:
  - cmq.dev
  resources:
  - brokers/scale
  - queues/scale
  verbs:
  - get
  - update
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-on-call
  namespace: billing
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
- apiGroups:
  - ''
  resources:
  - pods/portforward
  verbs:
  - get
  - create
- apiGroups:
  - ''
  resources:
  - secrets
  resourceNames:
  - cmq-console
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-operator
  namespace: billing
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - cmq.dev
  resources:
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
  - patch
  - delete
- apiGroups:
  - cmq.dev
  resources:
  - brokers/status
  - queues/status
  - topics/status
  - subscriptions/status
  verbs:
  - patch
- apiGroups:
  - cmq.dev
  resources:
  - brokers/finalizers
  - queues/finalizers
  verbs:
  - update
- apiGroups:
  - apps
  resources:
  - statefulsets
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - apps
  resources:
  - controllerrevisions
  verbs:
  - get
- apiGroups:
  - batch
  resources:
  - cronjobs
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - services
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - serviceaccounts
  verbs:
  - get
  - list
  - watch
  - create
  - patch
- apiGroups:
  - ''
  resources:
  - configmaps
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - policy
  resources:
  - poddisruptionbudgets
  verbs:
  - get
  - list
  - watch
  - create
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - networkpolicies
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - monitoring.coreos.com
  resources:
  - podmonitors
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - cert-manager.io
  resources:
  - certificates
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - create
  - delete
- apiGroups:
  - ''
  resources:
  - pods/eviction
  verbs:
  - create
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - list
  - create
  - patch
- apiGroups:
  - ''
  resources:
  - namespaces
  resourceNames:
  - billing
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-view
  namespace: billing
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-operator-lease
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  resourceNames:
  - cmq-operator
  verbs:
  - get
  - update
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-edit
  namespace: shop
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - create
  - update
  - patch
  - delete
  - deletecollection
- apiGroups:
  - cmq.dev
  resources:
  - brokers/scale
  - queues/scale
  verbs:
  - get
  - update
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-on-call
  namespace: shop
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
- apiGroups:
  - ''
  resources:
  - pods/portforward
  verbs:
  - get
  - create
- apiGroups:
  - ''
  resources:
  - secrets
  resourceNames:
  - cmq-console
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-operator
  namespace: shop
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - cmq.dev
  resources:
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
  - patch
  - delete
- apiGroups:
  - cmq.dev
  resources:
  - brokers/status
  - queues/status
  - topics/status
  - subscriptions/status
  verbs:
  - patch
- apiGroups:
  - cmq.dev
  resources:
  - brokers/finalizers
  - queues/finalizers
  verbs:
  - update
- apiGroups:
  - apps
  resources:
  - statefulsets
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - apps
  resources:
  - controllerrevisions
  verbs:
  - get
- apiGroups:
  - batch
  resources:
  - cronjobs
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - services
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - serviceaccounts
  verbs:
  - get
  - list
  - watch
  - create
  - patch
- apiGroups:
  - ''
  resources:
  - configmaps
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - policy
  resources:
  - poddisruptionbudgets
  verbs:
  - get
  - list
  - watch
  - create
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - networkpolicies
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - monitoring.coreos.com
  resources:
  - podmonitors
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - cert-manager.io
  resources:
  - certificates
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - create
  - delete
- apiGroups:
  - ''
  resources:
  - pods/eviction
  verbs:
  - create
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - list
  - create
  - patch
- apiGroups:
  - ''
  resources:
  - namespaces
  resourceNames:
  - shop
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cmq-view
  namespace: shop
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
rules:
- apiGroups:
  - cmq.dev
  resources:
  - brokers
  - queues
  - topics
  - subscriptions
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cmq-operator
  namespace: billing
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cmq-operator
subjects:
- kind: ServiceAccount
  name: cmq-operator
  namespace: cmq-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cmq-operator-lease
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cmq-operator-lease
subjects:
- kind: ServiceAccount
  name: cmq-operator
  namespace: cmq-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cmq-operator
  namespace: shop
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cmq-operator
subjects:
- kind: ServiceAccount
  name: cmq-operator
  namespace: cmq-system
---
apiVersion: v1
kind: Service
metadata:
  name: cmq-operator-metrics
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/component: operator
  ports:
  - name: http
    port: 8080
    targetPort: http
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cmq-operator
  namespace: cmq-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: cmq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: cmq-operator
    app.kubernetes.io/part-of: cmq
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: cmq-0.6.0
