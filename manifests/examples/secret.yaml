# stringData is write-only. The server stores it under data, in base64.
apiVersion: v1
kind: Secret
metadata:
  name: greeting-token
type: Opaque
stringData:
  token: not-really-secret
