name: shop
hosts: [c.test, a.test]
schedules:
  tidy: {schedule: "@daily", command: tidy}
databases:
  redis: {version: 8, backup: "@hourly"}
  postgres: {version: 17, memory: 1Gi}
processes:
  tidy: {memory: 128Mi}
  web: {volumes: {files: {path: /srv, size: 3Gi}}, memory: 1Gi, replicas: 0}
