# The pod is a host process, so its port must be free on the node.
port: 8443
defaultColor: red
maxSize: 3
