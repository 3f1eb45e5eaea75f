configMap:
  annotations: null
  controller: true
cronJob: null
networkPolicy: null
statefulSet:
  annotations:
    cmq.dev/broker-generation: "1"
    cmq.dev/pod-inputs-hash: dae37e0e20eac15f
    cmq.dev/template-hash: 537adb7368b41680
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
      - args:
        - --push-paused
        env:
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
        - name: CMQ_PUSH_ALLOWED_NETWORKS
          value: 10.20.0.0/16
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
