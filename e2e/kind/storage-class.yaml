# A second class of kind's own provisioner, for the area `volume-class`.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: other
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
