# The pods have no preStop hook, so the proxy has to cope with pods that stop while they are still endpoints.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      nodeName: machine-2
      containers:
      - name: nginx
        image: nginx
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 1, timeoutSeconds: 10}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, annotations: {kubernetes.io/ingress.class: nginx}}
spec:
  tls: [{secretName: named}, {secretName: password}]
  rules:
  - host: web.test
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: foreign}
spec:
  ingressClassName: traefik
  tls: [{secretName: foreign}]
  defaultBackend: {service: {name: web, port: {number: 80}}}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, metadata: {name: named}, stringData: {tls.crt: x}}
- {apiVersion: v1, kind: Secret, metadata: {name: foreign}, stringData: {tls.crt: x}}
- {apiVersion: v1, kind: Secret, metadata: {name: unnamed}, stringData: {tls.crt: x}}
- {apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {password: x}}
