# An additional range of cluster IPs.
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata:
  name: more-services
spec:
  cidrs: [10.112.0.0/16]
