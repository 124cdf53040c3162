# Proxies /apis/reports.example.com/v1 to an API server, which must run behind the Service. Add its CA as spec.caBundle.
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1.reports.example.com
spec:
  group: reports.example.com
  version: v1
  groupPriorityMinimum: 1000
  versionPriority: 15
  service: {namespace: reports, name: api}
