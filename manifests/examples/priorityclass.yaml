# Pods of this class are scheduled before other pending pods.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: soon
value: 1000
description: Goes before work without a class.
