# The identity that a pod runs as.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: greeter
