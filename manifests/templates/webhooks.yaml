# Sends the pods of namespaces labeled sidecars=enabled to a webhook server, which must run behind the Service.
# Add its CA as clientConfig.caBundle.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: sidecars
webhooks:
- name: inject.sidecars.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  reinvocationPolicy: IfNeeded
  clientConfig:
    service: {namespace: sidecars, name: webhook, path: /mutate}
  namespaceSelector:
    matchLabels: {sidecars: enabled}
  rules:
  - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: sidecars
webhooks:
- name: check.sidecars.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  timeoutSeconds: 5
  clientConfig:
    service: {namespace: sidecars, name: webhook, path: /validate}
  namespaceSelector:
    matchLabels: {sidecars: enabled}
  matchConditions:
  - name: not-from-nodes
    expression: "!('system:nodes' in request.userInfo.groups)"
  rules:
  - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods]}
