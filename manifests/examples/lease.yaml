# A periodically renewed lock, as used for node heartbeats and leader election.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: leader
spec:
  holderIdentity: nobody-yet
  leaseDurationSeconds: 15
