# For a Prometheus pod with the ServiceAccount of role.yaml. Outside the cluster, replace the server's address and the
# two files.
global:
  scrape_interval: 30s
  evaluation_interval: 30s
rule_files: [alerts.yml]
scrape_configs:
- job_name: controlplane-servers
  scheme: https
  <<: &credentials
    tls_config: {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
    authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
  kubernetes_sd_configs:
  - role: endpoints
    api_server: https://kubernetes.default.svc
    <<: *credentials
    namespaces: {names: [default]}
    selectors:
    - {role: endpoints, field: metadata.name=kubernetes}
    - {role: service, field: metadata.name=kubernetes}
    - {role: pod, field: metadata.name=kubernetes}

# Agents have no port. A server fetches their metrics over the connection that they keep open.
- job_name: controlplane-nodes
  scheme: https
  <<: *credentials
  kubernetes_sd_configs: &nodes
  - role: node
    api_server: https://kubernetes.default.svc
    <<: *credentials
  relabel_configs:
  - {target_label: __address__, replacement: "kubernetes.default.svc"}
  - source_labels: [__meta_kubernetes_node_name]
    target_label: __metrics_path__
    replacement: /api/v1/nodes/$1/proxy/metrics

- job_name: controlplane-containers
  scheme: https
  <<: *credentials
  kubernetes_sd_configs: *nodes
  relabel_configs:
  - {target_label: __address__, replacement: "kubernetes.default.svc"}
  - source_labels: [__meta_kubernetes_node_name]
    target_label: __metrics_path__
    replacement: /api/v1/nodes/$1/proxy/metrics/cadvisor
