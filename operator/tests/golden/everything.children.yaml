apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
---
apiVersion: v1
data:
  CMQ_CLIENT_URL: https://orders-cmq.shop.svc:9324
  CMQ_CLUSTER_ID: 0123456789abcdef0123456789abcdef
  CMQ_NAME: shop/orders
  CMQ_PUSH_NAMESPACES: shop
  CMQ_SHARDS: "2"
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq-pods
  namespace: shop
spec:
  clusterIP: None
  ports:
  - name: client
    port: 9324
    protocol: TCP
    targetPort: client
  - name: peer
    port: 9325
    protocol: TCP
    targetPort: peer
  - name: admin
    port: 9326
    protocol: TCP
    targetPort: admin
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/name: cmq-broker
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    example.com/load-balancer: internal
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
spec:
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges:
  - 203.0.113.0/24
  ports:
  - name: client
    port: 9324
    protocol: TCP
    targetPort: client
  selector:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/name: cmq-broker
  type: LoadBalancer
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: orders
      app.kubernetes.io/name: cmq-broker
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
spec:
  ingress:
  - from:
    - podSelector: {}
    - namespaceSelector:
        matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
          - billing
          - web
    - namespaceSelector:
        matchLabels:
          team: shop
    - ipBlock:
        cidr: 203.0.113.0/24
    ports:
    - port: client
      protocol: TCP
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: broker
          app.kubernetes.io/instance: orders
          app.kubernetes.io/name: cmq-broker
    ports:
    - port: peer
      protocol: TCP
  - from:
    - namespaceSelector:
        matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
          - cmq-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: cmq-operator
    - namespaceSelector:
        matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
          - monitoring
    ports:
    - port: admin
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: orders
      app.kubernetes.io/name: cmq-broker
  policyTypes:
  - Ingress
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
    release: prometheus
  name: orders-cmq
  namespace: shop
spec:
  podMetricsEndpoints:
  - path: /metrics
    port: admin
    scheme: https
    tlsConfig:
      ca:
        secret:
          key: ca.crt
          name: orders-cmq-tls
      serverName: orders-cmq.shop.svc
  selector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: orders
      app.kubernetes.io/name: cmq-broker
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations: {}
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
spec:
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: orders
      app.kubernetes.io/name: cmq-broker
  serviceName: orders-cmq-pods
  template:
    metadata:
      annotations:
        cmq.dev/restart-at: "2030-01-01"
        example.com/scrape: "no"
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: cmq-operator
        app.kubernetes.io/name: cmq-broker
        app.kubernetes.io/part-of: cmq
        team: shop
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: gpu
                operator: DoesNotExist
      automountServiceAccountToken: false
      containers:
      - env:
        - name: CMQ_DATA_DIR
          value: /data
        - name: CMQ_CLIENT_ADDR
          value: 0.0.0.0:9324
        - name: CMQ_PEER_ADDR
          value: 0.0.0.0:9325
        - name: CMQ_ADMIN_ADDR
          value: 0.0.0.0:9326
        - name: CMQ_ADMIN_TLS
          value: /etc/cmq/tls
        - name: CMQ_PEER_TLS
          value: /etc/cmq/tls
        - name: CMQ_JOIN
          value: "true"
        - name: CMQ_CLIENT_TLS
          value: /etc/cmq/client-tls
        - name: CMQ_ACCESS_KEYS
          value: /etc/cmq/access/keys.yaml
        - name: CMQ_LOG_FORMAT
          value: json
        - name: CMQ_CONSOLE_ADDR
          value: 127.0.0.1:9327
        - name: CMQ_CONSOLE_KEY
          value: /etc/cmq/cmq-console/key
        - name: CMQ_API_QUEUES
          value: allow
        - name: CMQ_MEMORY
          value: "2147483648"
        - name: CMQ_METRICS_QUEUES
          value: "50"
        envFrom:
        - secretRef:
            name: extra
        - configMapRef:
            name: orders-cmq
        image: >-
          registry.example/cmq-broker@sha256:0000000000000000000000000000000000000000000000000000000000000000
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: admin
            scheme: HTTPS
          periodSeconds: 10
          timeoutSeconds: 5
        name: broker
        ports:
        - containerPort: 9324
          name: client
          protocol: TCP
        - containerPort: 9325
          name: peer
          protocol: TCP
        - containerPort: 9326
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: admin
            scheme: HTTPS
          periodSeconds: 5
          timeoutSeconds: 3
        resources:
          limits:
            ephemeral-storage: 1Gi
            memory: 4Gi
          requests:
            cpu: "2"
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 900
          httpGet:
            path: /livez
            port: admin
            scheme: HTTPS
          periodSeconds: 2
          timeoutSeconds: 2
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/cmq/tls
          name: tls
          readOnly: true
        - mountPath: /etc/cmq/client-tls
          name: client-tls
          readOnly: true
        - mountPath: /etc/cmq/access
          name: access
          readOnly: true
        - mountPath: /etc/cmq/cmq-console
          name: cmq-console
          readOnly: true
      - image: registry.example/shipper:2
        name: shipper
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        disk: fast
      priorityClassName: high
      restartPolicy: Always
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: orders-cmq
      terminationGracePeriodSeconds: 120
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: cmq
      topologySpreadConstraints:
      - maxSkew: 2
        topologyKey: rack
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: orders-cmq-tls
      - name: client-tls
        secret:
          defaultMode: 288
          secretName: orders-cmq-client-tls
      - name: access
        secret:
          defaultMode: 288
          items:
          - key: keys.yaml
            path: keys.yaml
          secretName: orders-cmq-keys
      - name: cmq-console
        secret:
          defaultMode: 288
          items:
          - key: key
            path: key
          optional: true
          secretName: cmq-console
      - emptyDir:
          sizeLimit: 10Mi
        name: scratch
  updateStrategy:
    rollingUpdate:
      partition: 1
    type: RollingUpdate
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        cmq.dev/asked-bytes: "53687091200"
        cmq.dev/asked-class: fast
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: cmq-operator
        app.kubernetes.io/name: cmq-broker
        app.kubernetes.io/part-of: cmq
        cmq.dev/broker-uid: 11111111-1111-1111-1111-111111111111
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 50Gi
      storageClassName: fast
