# An HTTP endpoint that appends the body of each POST to /tmp/received. While /tmp/broken exists, it responds with 404.
apiVersion: v1
kind: ConfigMap
metadata: {name: shipping}
data:
  orders: |
    #!/bin/sh
    body="$(head -c "$CONTENT_LENGTH")"
    if [ -e /tmp/broken ]; then
        printf 'Status: 404 Not Found\r\n'
    else
        echo "$body" >>/tmp/received
    fi
    printf 'Content-Length: 0\r\nConnection: close\r\n\r\n'
---
apiVersion: v1
kind: Service
metadata: {name: shipping}
spec:
  selector: {app: shipping}
  ports: [{port: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shipping}
spec:
  selector:
    matchLabels: {app: shipping}
  template:
    metadata:
      labels: {app: shipping}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: httpd
          image: IMAGE
          command: [httpd, -f, -p, "8080", -h, /www]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: script, mountPath: /www/cgi-bin}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: script, configMap: {name: shipping, defaultMode: 0555}}
        - {name: tmp, emptyDir: {}}
