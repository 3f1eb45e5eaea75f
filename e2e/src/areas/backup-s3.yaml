# MinIO at https://s3:9000. A Broker without pods is the shortest way to a certificate of a private authority.
apiVersion: cmq.dev/v1alpha1
kind: Broker
metadata: { name: s3 }
spec: { stopped: true, tls: { client: { dnsNames: [s3] } } }
---
apiVersion: v1
kind: Service
metadata: { name: s3 }
spec: { selector: { app: s3 }, ports: [{ port: 9000 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: s3, labels: { app: s3 } }
spec:
  securityContext: { runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: { type: RuntimeDefault } }
  containers:
    - name: s3
      image: IMAGE
      args: [server, /data, --certs-dir=/certs]
      env:
        - { name: HOME, value: /tmp }
        - { name: MINIO_ROOT_USER, value: e2e }
        - { name: MINIO_ROOT_PASSWORD, value: only-for-tests }
        - { name: MINIO_BROWSER, value: "off" }
        - { name: MINIO_UPDATE, value: "off" }
      readinessProbe: { httpGet: { path: /minio/health/cluster, port: 9000, scheme: HTTPS }, periodSeconds: 2, timeoutSeconds: 5 }
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
      volumeMounts:
        - { name: data, mountPath: /data }
        # The kubelet makes this directory, and MinIO takes it for a bucket.
        - { name: data, mountPath: /bucket, subPath: backups }
        - { name: certs, mountPath: /certs }
  volumes:
    - { name: data, emptyDir: {} }
    - name: certs
      secret:
        secretName: s3-cmq-client-tls
        items: [{ key: tls.crt, path: public.crt }, { key: tls.key, path: private.key }, { key: ca.crt, path: CAs/ca.crt }]
