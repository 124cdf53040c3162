# Ships the logs of the namespace "default", with each pod's label "app", to /var/log/shipped on its node.
apiVersion: v1
kind: ServiceAccount
metadata: {name: rsyslog, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: rsyslog}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: rsyslog, namespace: kube-system}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: rsyslog, namespace: kube-system}
data:
  rsyslog.conf: |
    global(workDirectory="/var/log")
    module(load="imfile")
    module(load="mmkubernetes" tokenfile="/var/run/secrets/kubernetes.io/serviceaccount/token"
           tls.cacert="/var/run/secrets/kubernetes.io/serviceaccount/ca.crt")
    template(name="line" type="string" string="%$!kubernetes!labels!app% %msg:1:60%\n")
    input(type="imfile" file="/var/log/containers/*_default_*.log" tag="pods" addmetadata="on" ruleset="pods")
    ruleset(name="pods") {
      action(type="mmkubernetes")
      action(type="omfile" file="/var/log/shipped" template="line")
    }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: rsyslog, namespace: kube-system}
spec:
  selector: {matchLabels: {app: rsyslog}}
  template:
    metadata: {labels: {app: rsyslog}}
    spec:
      serviceAccountName: rsyslog
      containers:
      - name: rsyslog
        image: tools
        command: [/usr/sbin/rsyslogd, -n, -iNONE, -f, /config/rsyslog.conf]
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: logs, mountPath: /var/log}
        # In place of an image, Debian's rsyslog-kubernetes from the host.
        - {name: programs, mountPath: /usr, readOnly: true}
      volumes:
      - {name: config, configMap: {name: rsyslog}}
      - {name: logs, hostPath: {path: /var/log}}
      - {name: programs, hostPath: {path: /usr}}
