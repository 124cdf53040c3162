name: shop
hosts: [a.test, b.test]
processes:
  web: {replicas: 0, cpu: 0.25, health: /up, volumes: {own: {path: /own}, files: {size: 2Gi, path: /files}}}
  worker: {replicas: 0}
databases:
  postgres: {version: "17", memory: 1Gi}
  redis: {version: 8}
