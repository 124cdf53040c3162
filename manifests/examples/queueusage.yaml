# The scheduler writes these objects, and `controlplane usage` adds them up. Apply one only to carry a queue's history
# over from another cluster. This queue held 2 CPUs, 4 GiB and 1 GPU for an hour.
apiVersion: controlplane.dev/v1
kind: QueueUsage
metadata:
  name: research
days:
- date: "2026-03-14"
  cpuMilliSeconds: 7200000
  memoryMiBSeconds: 14745600
  gpuMilliSeconds: 3600000
