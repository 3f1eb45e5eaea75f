configMap:
  annotations: null
  controller: true
cronJob:
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/component: backup
        app.kubernetes.io/instance: bus
        app.kubernetes.io/managed-by: cmq-operator
        app.kubernetes.io/name: cmq-backup
        app.kubernetes.io/part-of: cmq
    spec:
      activeDeadlineSeconds: 7200
      backoffLimit: 5
      podFailurePolicy:
        rules:
        - action: FailJob
          onExitCodes:
            containerName: backup
            operator: In
            values:
            - 3
      template:
        metadata:
          labels:
            app.kubernetes.io/component: backup
            app.kubernetes.io/instance: bus
            app.kubernetes.io/managed-by: cmq-operator
            app.kubernetes.io/name: cmq-backup
            app.kubernetes.io/part-of: cmq
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - backup
            - --from=https://bus-cmq-pods.shop.svc:9326
            - --tls=/etc/cmq/tls
            - --to=s3://backups/
            - --encrypt-to=age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7
            env:
            - name: AWS_EC2_METADATA_DISABLED
              value: "true"
            - name: AWS_ACCESS_KEY_ID
              valueFrom:
                secretKeyRef:
                  key: AWS_ACCESS_KEY_ID
                  name: keys
                  optional: false
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  key: AWS_SECRET_ACCESS_KEY
                  name: keys
                  optional: false
            - name: AWS_SESSION_TOKEN
              valueFrom:
                secretKeyRef:
                  key: AWS_SESSION_TOKEN
                  name: keys
                  optional: true
            image: registry.test/cmq-broker:1
            imagePullPolicy: IfNotPresent
            name: backup
            resources:
              limits:
                cpu: "1"
                memory: 256Mi
              requests:
                cpu: 100m
                memory: 256Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - mountPath: /etc/cmq/tls
              name: tls
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: bus-cmq
          volumes:
          - name: tls
            secret:
              defaultMode: 288
              secretName: bus-cmq-backup-tls
  schedule: 0 3 * * *
  suspend: false
  timeZone: Etc/UTC
networkPolicy:
  ingress:
  - from:
    - podSelector: {}
    ports:
    - port: client
      protocol: TCP
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: broker
          app.kubernetes.io/instance: bus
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
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: backup
          app.kubernetes.io/instance: bus
          app.kubernetes.io/managed-by: cmq-operator
          app.kubernetes.io/name: cmq-backup
          app.kubernetes.io/part-of: cmq
    ports:
    - port: admin
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/component: broker
      app.kubernetes.io/instance: bus
      app.kubernetes.io/name: cmq-broker
  policyTypes:
  - Ingress
statefulSet:
  annotations:
    cmq.dev/broker-generation: "1"
    cmq.dev/pod-inputs-hash: dc7a3a0dc980ab42
    cmq.dev/template-hash: 9b29378cbc56a0c3
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: broker
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: bus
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
                  app.kubernetes.io/instance: bus
                  app.kubernetes.io/name: cmq-broker
              topologyKey: topology.kubernetes.io/zone
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: broker
                  app.kubernetes.io/instance: bus
                  app.kubernetes.io/name: cmq-broker
              topologyKey: kubernetes.io/hostname
            weight: 50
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
            name: bus-cmq
        image: registry.test/cmq-broker:1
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
          successThreshold: 1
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
          successThreshold: 1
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
          successThreshold: 1
          timeoutSeconds: 2
        terminationMessagePath: /dev/termination-log
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/cmq/tls
          name: tls
          readOnly: true
        - mountPath: /etc/cmq/cmq-console
          name: cmq-console
          readOnly: true
      dnsPolicy: ClusterFirst
      enableServiceLinks: false
      restartPolicy: Always
      schedulerName: default-scheduler
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccount: bus-cmq
      serviceAccountName: bus-cmq
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: broker
            app.kubernetes.io/instance: bus
            app.kubernetes.io/name: cmq-broker
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: bus-cmq-tls
      - name: cmq-console
        secret:
          defaultMode: 288
          items:
          - key: key
            path: key
          optional: true
          secretName: cmq-console
