# Inserts rows until /tmp/stop exists. Its account needs the pod's PTR record under a Service with a cluster IP.
apiVersion: v1
kind: Service
metadata: {name: writer, namespace: galera}
spec: {selector: {app: writer}, ports: [{port: 1}]}
---
apiVersion: v1
kind: Pod
metadata: {name: writer, namespace: galera, labels: {app: writer}}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
  - name: writer
    image: mariadb:local
    command:
    - bash
    - -c
    - |
      until [ -e /tmp/stop ]; do
        let id+=1
        mariadb -h sql.galera -u shop -psecret --connect-timeout=5 -e "insert into shop.orders values ($id)" &&
          echo "acknowledged $id"
        sleep 0.2
      done
