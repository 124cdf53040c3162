# Containers get 0.1 CPU by default and at most 2 CPUs.
apiVersion: v1
kind: LimitRange
metadata:
  name: containers
  namespace: example   # from namespace.yaml
spec:
  limits:
  - type: Container
    defaultRequest:
      cpu: 100m
      memory: 64Mi
    default:
      cpu: 500m
      memory: 256Mi
    max:
      cpu: "2"
