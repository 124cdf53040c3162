# A team's share of the cluster. Namespaces join it with the label controlplane.dev/queue: team-a.
apiVersion: controlplane.dev/v1
kind: Queue
metadata:
  name: team-a
spec:
  weight: 2                     # twice as much as a queue of weight 1
  guarantee: {cpu: 500m}        # available regardless of other queues' demand
  limit: {cpu: 8, memory: 16Gi} # the hard maximum
