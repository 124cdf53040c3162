# kube-scheduler and Prometheus with their own ServiceAccounts. Both replace the default token volume with one whose
# token has the shortest lifetime, so that the test sees it expire.
{apiVersion: v1, kind: ServiceAccount, metadata: {name: scheduler}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: second-scheduler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:kube-scheduler"}
subjects: [{kind: ServiceAccount, name: scheduler, namespace: default}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: second-volume-scheduler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:volume-scheduler"}
subjects: [{kind: ServiceAccount, name: scheduler, namespace: default}]
---
apiVersion: v1
kind: Pod
metadata: {name: scheduler}
spec:
  serviceAccountName: scheduler
  securityContext: {runAsUser: 65534}
  containers:
  - name: c
    image: clients
    command: [kube-scheduler, --config=/config/scheduler.yaml, --secure-port=0]
    volumeMounts:
    - {name: config, mountPath: /config}
    - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
  volumes:
  - {name: config, configMap: {name: clients}}
  - name: token
    projected:
      sources:
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - configMap: {name: kube-root-ca.crt}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: prometheus}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: prometheus}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
- {nonResourceURLs: [/metrics], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: prometheus}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: prometheus}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: default}]
---
apiVersion: v1
kind: Pod
metadata: {name: prometheus}
spec:
  serviceAccountName: prometheus
  securityContext: {runAsUser: 65534, fsGroup: 65534}
  containers:
  - name: c
    image: clients
    command: [prometheus, --config.file=/config/prometheus.yaml, --storage.tsdb.path=/data]
    volumeMounts:
    - {name: config, mountPath: /config}
    - {name: data, mountPath: /data}
    - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
  # This container uses the default volume.
  - name: shell
    image: clients
    command: [sleep, "3600"]
    securityContext: {readOnlyRootFilesystem: true}
  volumes:
  - {name: config, configMap: {name: clients}}
  - {name: data, emptyDir: {}}
  - name: token
    projected:
      sources:
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - configMap: {name: kube-root-ca.crt}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: clients}
data:
  scheduler.yaml: |
    apiVersion: kubescheduler.config.k8s.io/v1
    kind: KubeSchedulerConfiguration
    leaderElection: {leaderElect: false}
    profiles: [{schedulerName: second}]
  # Discovers the nodes, and scrapes the API server once for each.
  prometheus.yaml: |
    scrape_configs:
    - job_name: api
      scrape_interval: 5s
      scheme: https
      kubernetes_sd_configs: [{role: node}]
      tls_config: {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
      authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
      relabel_configs: [{target_label: __address__, replacement: "kubernetes.default.svc:443"}]
