# Only pods of the web tier may reach the database. Requires a network plug-in: this server does not enforce it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: database
spec:
  podSelector:
    matchLabels:
      app: database
  ingress:
  - from:
    - podSelector:
        matchLabels:
          tier: web
    ports:
    - port: 5432
