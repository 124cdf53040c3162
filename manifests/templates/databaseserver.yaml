apiVersion: controlplane.dev/v1
kind: DatabaseServer
metadata:
  name: orders-postgres
spec:
  engine: postgres
  version: 17
  clients:
  - podSelector: {matchLabels: {app: writer}}
---
# Stores one row. Any workload gets the URL in this way.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: writer
spec:
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: main
        image: postgres:17
        env:
        - name: DATABASE_URL
          valueFrom: {secretKeyRef: {name: orders-postgres-url, key: url}}
        command: [/bin/sh, -c]
        args:
        - |
          trap exit TERM
          export PGCONNECT_TIMEOUT=2 PATH=/usr/lib/postgresql/17/bin:$PATH
          until psql "$DATABASE_URL" -c 'create table if not exists t as select 42'; do sleep 1; done
          echo stored
          sleep 365d & wait
        resources: {requests: {cpu: 10m, memory: 16Mi}}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
