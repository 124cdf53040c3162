# A class for the Ingresses of a third-party controller, which must run in the cluster.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
spec:
  controller: traefik.io/ingress-controller
