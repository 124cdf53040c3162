# The definition that database.cs uses and does not own. It has fields that the plug-in does not declare.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: databases.db.example.org
spec:
  group: db.example.org
  scope: Namespaced
  names: {kind: Database, plural: databases}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    additionalPrinterColumns:
    - {name: Size, type: integer, jsonPath: .spec.sizeGb}
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [sizeGb]
            properties:
              sizeGb: {type: integer, format: int32, minimum: 1, maximum: 65536}
              backupSchedule: {type: string}
          status:
            type: object
            properties:
              lastBackup: {type: string}
              conditions:
                type: array
                items:
                  type: object
                  required: [type, status]
                  properties:
                    type: {type: string}
                    status: {type: string}
                    message: {type: string}
