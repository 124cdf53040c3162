# Requests a client certificate for the user ann in the group dev. Replace the request with your own:
#   openssl req -new -newkey rsa:2048 -nodes -keyout ann.key -subj /O=dev/CN=ann | base64 -w0
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata:
  name: ann
spec:
  signerName: kubernetes.io/kube-apiserver-client
  usages: [client auth]
  expirationSeconds: 86400
  request: "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIVk1INENBUUF3SERFTU1Bb0dBMVVFQ2d3RFpHVjJNUXd3Q2dZ\
    RFZRUUREQU5oYm00d1dUQVRCZ2NxaGtqTwpQUUlCQmdncWhrak9QUU1CQndOQ0FBUzJMcnR4OTQvV1R3ODAxby81TDhVZ2pFb2Zh\
    d0V2UUNjUUM4UzJ0YWg5CktCdFpxU0dUVmtiek5FbG5Xd04xUXB0NmsyUFFlanJuMHZ0OWUyVnlvUUVsb0FBd0NnWUlLb1pJemow\
    RUF3SUQKUndBd1JBSWdNR1Q3NnhrdCtmZ3NvL0FmTHN1N1M4eEMvS3J2ckxSNjIvYlhZdEIwQUxRQ0lBKzRIcU1KUko1SgppdlpB\
    MWY0VmZ4dkllSnQ5WGJoS0JPZzdCa0RTZG9yNgotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K"
