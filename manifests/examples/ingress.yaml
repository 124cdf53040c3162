# Requires an ingress controller in the cluster. Without one, it has no effect.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: greeter
spec:
  ingressClassName: nginx
  rules:
  - host: greeter.example.com
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: greeter
            port:
              number: 80
