# One pool for two frameworks, a Deployment and a CronJob. See docs/guides/frameworks.md.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: analytics}
spec: {tier: standard}
---
apiVersion: v1
kind: Namespace
metadata: {name: analytics, labels: {controlplane.dev/queue: analytics}}
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: builds}
spec: {tier: standard}
---
apiVersion: v1
kind: Namespace
metadata: {name: builds, labels: {controlplane.dev/queue: builds}}
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: shop}
spec: {tier: production}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {controlplane.dev/queue: shop}}
