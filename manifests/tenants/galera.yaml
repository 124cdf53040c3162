# MariaDB with Galera on three nodes. Clients connect to sql.galera:3306, with an account that you create in
#   kubectl exec -it -n galera galera-0 -- mariadb
# The image has MariaDB, Galera, rsync, and the user mysql with the ID 999, who logs in through the socket.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: galera}
spec: {guarantee: {cpu: 300m, memory: 768Mi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: galera
  labels: {controlplane.dev/queue: galera}
---
apiVersion: v1
kind: Service
metadata: {name: galera, namespace: galera}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: galera}, ports: [{name: group, port: 4567}]}
---
apiVersion: v1
kind: Service
metadata: {name: sql, namespace: galera}
spec: {selector: {app: galera}, ports: [{name: sql, port: 3306}]}
---
# Replication has no authentication: whoever joins the group gets all data.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: galera, namespace: galera}
spec:
  podSelector: {matchLabels: {app: galera}}
  ingress:
  - ports: [{port: 3306}]
  - from: [{podSelector: {matchLabels: {app: galera}}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: galera, namespace: galera}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: galera}}}
---
apiVersion: v1
kind: Service
metadata: {name: first-start, namespace: galera}
spec: {clusterIP: None, selector: {app: first-start}}
---
# An empty galera-0 may start a group only while this runs, which is until a group has served. Keep the finished Job.
apiVersion: batch/v1
kind: Job
metadata: {name: first-start, namespace: galera}
spec:
  template:
    metadata: {labels: {app: first-start}}
    spec:
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 999, runAsGroup: 999}
      containers:
      - name: wait
        image: mariadb:local
        command: [bash, -c, "until timeout 2 bash -c ': </dev/tcp/sql.galera/3306'; do sleep 1; done"]
        resources: {requests: {cpu: 10m, memory: 16Mi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: galera, namespace: galera}
spec:
  serviceName: galera
  replicas: 3
  selector: {matchLabels: {app: galera}}
  template:
    metadata: {labels: {app: galera}}
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: galera}}, topologyKey: kubernetes.io/hostname}
      containers:
      - name: mariadb
        image: mariadb:local
        env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        command:
        - bash
        - -ec
        - |
          set -- --no-defaults --datadir=/data/db --innodb-log-file-size=16M --innodb-buffer-pool-size=32M
          [ -d /data/db/mysql ] || mariadb-install-db "$@" --skip-test-db --auth-root-socket-user=mysql

          # The group is started by its first member, or by the last one that has left it.
          if [ -e /data/db/grastate.dat ]; then
            if grep -qx 'safe_to_bootstrap: 1' /data/db/grastate.dat; then set -- "$@" --wsrep-new-cluster; fi
          elif [ "$HOSTNAME" = galera-0 ]; then
            # An empty group would overwrite the data of each member that joins it.
            until getent hosts galera-1.galera || getent hosts galera-2.galera; do
              if getent hosts first-start.galera; then set -- "$@" --wsrep-new-cluster; break; fi
              echo 'this member is empty, and waits for another one, or for the Job first-start'
              sleep 2
            done
          fi

          # Pods reuse addresses, so their names must not be cached.
          exec mariadbd "$@" --pid-file=/run/mysqld/pid --host-cache-size=0 --character-set-server=utf8mb4 \
            --binlog-format=ROW --innodb-autoinc-lock-mode=2 --wsrep-on --wsrep-node-address="$POD_IP" \
            --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-provider-options=gcache.size=16M \
            --wsrep-cluster-address=gcomm://galera-0.galera,galera-1.galera,galera-2.galera
        readinessProbe:
          exec: {command: [sh, -c, "mariadb -e \"show status like 'wsrep_local_state_comment'\" | grep -w Synced"]}
          periodSeconds: 3
          timeoutSeconds: 5
        resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 512Mi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: run, mountPath: /run/mysqld}]
      volumes: [{name: run, emptyDir: {}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
