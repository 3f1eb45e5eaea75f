apiVersion: v1
kind: Service
metadata:
  name: {{ include "cmq.operator" . }}-metrics
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Metrics tell why a pod is not ready.
  publishNotReadyAddresses: true
  selector: {{- include "cmq.selectorLabels" . | nindent 4 }}
  ports:
    - name: http
      port: 8080
      targetPort: http
