# A Buildbot master that creates a pod for each build. Its build history is lost when it restarts.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: buildbot}
spec: {weight: 1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: buildbot
  labels: {controlplane.dev/queue: buildbot}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: buildbot, namespace: buildbot}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: buildbot, namespace: buildbot}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, delete]}
- {apiGroups: [""], resources: [pods/status], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: buildbot, namespace: buildbot}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: buildbot}
subjects: [{kind: ServiceAccount, name: buildbot, namespace: buildbot}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: master, namespace: buildbot}
data:
  master.cfg: |
    from buildbot.plugins import changes, schedulers, steps, util, worker

    class PodWorker(worker.KubeLatentWorker):
        def getBuildContainerResources(self, build):
            return {"requests": {"cpu": "200m", "memory": "128Mi"}}

    build = util.BuildFactory([
        # Fails in a pod that has run a build before.
        steps.ShellCommand(command="mkdir /tmp/used"),
        steps.SetPropertyFromCommand(command="python3 -c 'print(sum(range(101)))'", property="sum"),
    ])

    BuildmasterConfig = {
        "buildbotNetUsageData": None,
        "protocols": {"pb": {"port": 9989}},
        # It has Buildbot's default password, so it listens only inside the pod.
        "change_source": changes.PBChangeSource(port="tcp:9999:interface=127.0.0.1"),
        "schedulers": [schedulers.AnyBranchScheduler(name="changes", builderNames=["sum"])],
        "builders": [util.BuilderConfig(name="sum", workernames=["pod"], factory=build)],
        "workers": [PodWorker(
            "pod", image="buildbot:local", masterFQDN="master", kube_config=util.KubeInClusterConfigLoader())],
    }
---
apiVersion: v1
kind: Service
metadata: {name: master, namespace: buildbot}
spec:
  selector: {app: master}
  ports: [{name: workers, port: 9989}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: master, namespace: buildbot}
spec:
  selector:
    matchLabels: {app: master}
  template:
    metadata:
      labels: {app: master}
    spec:
      serviceAccountName: buildbot
      containers:
      - name: master
        image: buildbot:local
        command:
        - sh
        - -ec
        - |
          buildbot create-master --no-logrotate .
          cp /config/master.cfg .
          exec twistd3 --nodaemon --pidfile= --python buildbot.tac
        readinessProbe: {tcpSocket: {port: 9989}, periodSeconds: 5, timeoutSeconds: 10}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: master}}]
