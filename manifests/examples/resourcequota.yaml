# Limits the team's namespace to 20 pods, 10 requested CPUs and 50 ConfigMaps.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: team
  namespace: example   # from namespace.yaml
spec:
  hard:
    pods: "20"
    requests.cpu: "10"
    count/configmaps: "50"
