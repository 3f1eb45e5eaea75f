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
  CMQ_CLIENT_URL: http://orders-cmq.shop.svc:9324
  CMQ_CLUSTER_ID: 0123456789abcdef0123456789abcdef
  CMQ_NAME: shop/orders
  CMQ_PUSH_NAMESPACES: shop
  CMQ_SHARDS: "4"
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
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: cmq-operator
    app.kubernetes.io/name: cmq-broker
    app.kubernetes.io/part-of: cmq
  name: orders-cmq
  namespace: shop
spec:
  ports:
  - name: client
    port: 9324
    protocol: TCP
    targetPort: client
  selector:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/name: cmq-broker
  type: ClusterIP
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
  maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: orders
      app.kubernetes.io/name: cmq-broker
  unhealthyPodEvictionPolicy: AlwaysAllow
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
  replicas: 3
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: orders
      app.kubernetes.io/name: cmq-broker
  serviceName: orders-cmq-pods
  template:
    metadata:
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: cmq-operator
        app.kubernetes.io/name: cmq-broker
        app.kubernetes.io/part-of: cmq
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: broker
                  app.kubernetes.io/instance: orders
                  app.kubernetes.io/name: cmq-broker
              topologyKey: topology.kubernetes.io/zone
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: broker
                  app.kubernetes.io/instance: orders
                  app.kubernetes.io/name: cmq-broker
              topologyKey: kubernetes.io/hostname
            weight: 50
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/component: broker
                app.kubernetes.io/instance: orders
                app.kubernetes.io/name: cmq-broker
            topologyKey: kubernetes.io/hostname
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
        envFrom:
        - configMapRef:
            name: orders-cmq
        image: registry.example/cmq-broker:1.0.0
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
            memory: 1Gi
          requests:
            cpu: 500m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 450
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
        - mountPath: /etc/cmq/access
          name: access
          readOnly: true
        - mountPath: /etc/cmq/cmq-console
          name: cmq-console
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: orders-cmq
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: broker
            app.kubernetes.io/instance: orders
            app.kubernetes.io/name: cmq-broker
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: orders-cmq-tls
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
  updateStrategy:
    rollingUpdate:
      partition: 3
    type: RollingUpdate
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        cmq.dev/asked-bytes: "10737418240"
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
          storage: 10Gi
