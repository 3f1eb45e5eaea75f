apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "cmq.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  # A new pod stands by until the old one has given up the Lease.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  selector:
    matchLabels: {{- include "cmq.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cmq.podLabels" (dict "component" "operator" "root" .) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "cmq.serviceAccount" . }}
      terminationGracePeriodSeconds: 30
      {{- with include "cmq.placement" . }}
      {{- . | nindent 6 }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cmq.selectorLabels" . | nindent 14 }}
        {{- end }}
      securityContext: {{- include "cmq.podSecurityContext" . | nindent 8 }}
      containers:
        - name: operator
          image: {{ include "cmq.image" (dict "image" .Values.operator.image "root" .) }}
          imagePullPolicy: {{ .Values.operator.image.pullPolicy }}
          {{- with .Values.extraArgs }}
          args: {{- toYaml . | nindent 12 }}
          {{- end }}
          env:
            {{- include "cmq.environment" . | nindent 12 }}
            - name: CMQ_OPERATOR_ADDR
              value: {{ if contains ":" .Values.listenAddress }}"[{{ .Values.listenAddress }}]:8080"{{ else }}"{{ .Values.listenAddress }}:8080"{{ end }}
            - name: CMQ_OPERATOR_BROKER_IMAGE
              value: {{ include "cmq.image" (dict "image" .Values.broker.image "root" .) }}
            - name: CMQ_OPERATOR_BROKER_IMAGE_PULL_POLICY
              value: {{ .Values.broker.image.pullPolicy }}
            {{- if .Values.broker.capVolumes }}
            - name: CMQ_OPERATOR_CAP_VOLUMES
              value: "true"
            {{- end }}
            {{- with include "cmq.defaultBroker" . }}
            - name: CMQ_OPERATOR_DEFAULT_BROKER
              value: {{ quote . }}
            {{- end }}
            {{- if .Values.openshift }}
            - name: CMQ_OPERATOR_OPENSHIFT
              value: "on"
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: 8080
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
