# An Ingress for a third-party controller. Without ingressClassName, it gets the default class, normally the built-in one.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: greeter
spec:
  ingressClassName: traefik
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
