# A namespace for a team. Deleting it deletes everything in it.
apiVersion: v1
kind: Namespace
metadata:
  name: example
