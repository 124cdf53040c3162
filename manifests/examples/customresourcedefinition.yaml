# A custom kind. Once it is applied, `kubectl apply -f website.yaml`, `kubectl get websites` and
# `kubectl explain website.spec` work as for any other kind.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: websites.example.dev
spec:
  group: example.dev
  scope: Namespaced
  names:
    plural: websites
    kind: Website
    shortNames: [web]
    categories: [all]
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: A page on the web.
        type: object
        required: [spec]
        properties:
          spec:
            description: What is served.
            type: object
            required: [html]
            x-kubernetes-validations:
            - rule: self.port != 443 || self.replicas <= 1
              message: port 443 is for one server
            properties:
              html: {type: string, minLength: 1, description: The page.}
              port: {type: integer, minimum: 1, maximum: 65535, default: 8080, description: Where it is served.}
              replicas: {type: integer, minimum: 0, default: 1, description: How many servers it has.}
              theme: {type: string, enum: [dark, light], description: Its colours.}
          status:
            type: object
            properties:
              replicas: {type: integer}
              ready: {type: boolean}
    subresources:
      status: {}
      scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
    additionalPrinterColumns:
    - {name: Port, type: integer, jsonPath: .spec.port}
    - {name: Ready, type: boolean, jsonPath: .status.ready}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
