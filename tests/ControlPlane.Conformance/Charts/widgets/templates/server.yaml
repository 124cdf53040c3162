{{- $tls := (lookup "v1" "Secret" .Release.Namespace "widgets").data }}
{{- if not $tls }}
{{- $host := printf "widgets.%s.svc" .Release.Namespace }}
{{- $ca := genCA "widgets-ca" 1 }}
{{- $leaf := genSignedCert $host nil (list $host) 1 $ca }}
{{- $tls = dict "CA" (b64enc $ca.Cert) "IDENTITY" (b64enc (print $leaf.Cert $leaf.Key)) }}
{{- end }}
{{- $authentication := (lookup "v1" "ConfigMap" "kube-system" "extension-apiserver-authentication").data }}
apiVersion: v1
kind: Secret
metadata: {name: widgets}
data: {{ toJson $tls }}
---
apiVersion: v1
kind: Service
metadata: {name: widgets}
spec:
  selector: {app: widgets}
  ports: [{port: 443, targetPort: https}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: widgets}
spec:
  selector: {matchLabels: {app: widgets}}
  template:
    metadata:
      labels: {app: widgets}
      annotations: {controlplane.dev/runtime: process}
    spec:
      serviceAccountName: widgets
      containers:
      - name: main
        image: none
        command: [python3, -c, {{ .Files.Get "server.py" | toJson }}]
        ports: [{name: https, containerPort: {{ .Values.port }}}]
        readinessProbe: {tcpSocket: {port: https}, periodSeconds: 1}
        envFrom: [{secretRef: {name: widgets}}]
        env:
        - {name: PORT, value: "{{ .Values.port }}"}
        - {name: PROXY_CA, value: {{ get $authentication "requestheader-client-ca-file" | toJson }}}
{{- range $kind, $path := dict "Mutating" (print "/color/" .Values.defaultColor) "Validating" (print "/size/" .Values.maxSize) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}WebhookConfiguration
metadata: {name: widgets}
webhooks:
- name: {{ lower $kind }}.widgets.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig:
    caBundle: {{ $tls.CA }}
    service: {namespace: {{ $.Release.Namespace }}, name: widgets, path: {{ $path }}}
  rules:
  - {apiGroups: [example.com], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [widgets]}
{{- end }}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.reports.example.com}
spec:
  group: reports.example.com
  version: v1
  groupPriorityMinimum: 1000
  versionPriority: 15
  caBundle: {{ $tls.CA }}
  service: {namespace: {{ .Release.Namespace }}, name: widgets}
