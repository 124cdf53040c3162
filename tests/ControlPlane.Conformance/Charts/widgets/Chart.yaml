apiVersion: v2
name: widgets
description: An operator's chart with a CRD, RBAC, hooks, and webhooks and an aggregated API that run in a pod.
version: 1.0.0
