name: shop
processes:
  web: {replicas: 0}
databases:
  redis: {version: 8, backup: false}
