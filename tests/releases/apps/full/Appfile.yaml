# Every setting, in an unusual order and with both spellings of numbers.
schedules:
  tidy: {command: rm -f /scratch/*, schedule: "@daily"}
  report: {schedule: 0 6 * * 1, command: report, timeZone: Europe/Paris}
name: shop
user: 1000
from: base
hosts: [shop.test, www.shop.test]
build: {command: make, config: [TOKEN], cache: 0, cpu: 2, memory: 1Gi}
processes:
  web: {memory: 512Mi, cpu: 0.5, replicas: 2, health: /up}
  worker: {cpu: "1", volumes: {uploads: {path: /uploads, size: 5Gi}}}
  release:
  tidy: {volumes: {scratch: {path: /scratch}}}
  run: {memory: 2000000000}
databases:
  redis: {version: "8", image: "valkey:8", variable: CACHE_URL, backup: false, cpu: 1, memory: 256Mi, size: 2Gi}
  postgres: {version: 17}
