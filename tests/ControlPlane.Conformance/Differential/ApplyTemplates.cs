using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Differential;

/// <summary>A kind whose objects are generated from a template.</summary>
/// <param name="Template">
/// YAML from which <see cref="Generate"/> picks a random part. A key that ends in <c>!</c> is always present, and
/// <c>{$one: [a, b]}</c> is one of the values.
/// </param>
internal sealed record ApplyTemplate(string Kind, string Plural, string[] ApiVersions, string Template)
{
    /// <summary>The subresources to write, besides the main resource.</summary>
    public string[] Subresources { get; init; } = [];

    /// <summary>Whether our controllers write the status. The real server runs none.</summary>
    public bool HasController { get; init; }

    public bool IsCustom => ApiVersions[0].StartsWith("apply.test", StringComparison.Ordinal);

    public static JsonNode? Generate(JsonNode? template, Random random, bool isRequired = false)
    {
        switch (template)
        {
            case JsonObject choice when choice["$one"] is JsonArray values:
                return values[random.Next(values.Count)]?.DeepClone();
            case JsonObject fields:
                return new JsonObject(fields.Where(field => field.Key.EndsWith('!') || random.Next(2) == 0).Select(
                    field => KeyValuePair.Create(
                        field.Key.TrimEnd('!'), Generate(field.Value, random, field.Key.EndsWith('!')))));
            case JsonArray items:
                var picked = items.ToArray();
                random.Shuffle(picked);
                var count = random.Next(isRequired ? 1 : 0, picked.Length + 1);
                return new JsonArray([.. picked.Take(count).Select(item => Generate(item, random))]);
            default:
                return template?.DeepClone();
        }
    }
}

/// <summary>The kinds of <see cref="ApplyDifferentialTests"/>. Together they have every list and map type.</summary>
internal static class ApplyTemplates
{
    public const string Metadata = """
        labels: {a: {$one: [u, v]}, b: {$one: [u, v]}}
        annotations: {note: {$one: [u, v]}}
        finalizers: [apply.test/a, apply.test/b, apply.test/c]
        """;

    private const string Definition = """
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: widgets.apply.test}
        spec:
          group: apply.test
          scope: Namespaced
          names: {plural: widgets, kind: Widget}
          versions:
          - name: v1
            served: true
            storage: true
            subresources:
              status: {}
              scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
            schema:
              openAPIV3Schema:
                type: object
                properties:
                  spec:
                    type: object
                    properties:
                      replicas: {type: integer}
                      mode: {type: string, default: auto}
                      optional: {type: string, nullable: true}
                      args: {type: array, items: {type: string}}
                      tags: {type: array, items: {type: string}, x-kubernetes-list-type: set}
                      limits: {type: object, additionalProperties: {type: integer}}
                      free: {type: object, x-kubernetes-preserve-unknown-fields: true}
                      owner:
                        type: object
                        x-kubernetes-map-type: atomic
                        properties: {name: {type: string}, team: {type: string}}
                      ports: &ports
                        type: array
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys: [protocol, port]
                        items:
                          type: object
                          required: [port]
                          properties:
                            port: {type: integer}
                            protocol: {type: string, default: TCP}
                            name: {type: string}
                  status:
                    type: object
                    properties: {replicas: {type: integer}, ports: *ports}
        """;

    private const string PodSpec = """
        {
          containers!: [
            {name!: a, image!: {$one: [u, v]}, args: [p, q],
              env: [{name!: A, value!: {$one: [u, v]}}, {name!: B, value: u}, {name!: C, value: {$one: [u, '']}}],
              ports: [{containerPort!: 80, name: {$one: [u, v]}}, {containerPort!: 80, protocol!: UDP}],
              resources: {limits: {cpu: {$one: [1, 1000m, '2']}, memory: 1Gi}}},
            {name!: b, image!: u, imagePullPolicy: {$one: [Always, Never]}, securityContext: {runAsUser: 1}}],
          nodeSelector: {a: u, b: {$one: [u, v]}},
          tolerations: [{key!: a, operator!: Exists}, {key!: b, operator!: Exists}],
          volumes: [{name!: a, emptyDir!: {medium: Memory}}, {name!: b, configMap!: {name!: {$one: [u, v]}}}],
          imagePullSecrets: [{name!: a}, {name!: b}],
          hostPID: {$one: [true, false]}
          }
        """;

    private const string Ports = """
        [{port!: 1, name: {$one: [u, v]}}, {port!: 1, protocol!: UDP, name: u}, {port!: 2, protocol: TCP}]
        """;

    private static readonly ApplyTemplate Widget = new("Widget", "widgets", ["apply.test/v1"], """
        spec!:
          replicas!: {$one: [0, 1, 2]}
          mode: {$one: [auto, manual]}
          optional: {$one: [u, null]}
          args: [p, q]
          tags: [a, 'b<', c]
          limits: {a: {$one: [1, 2]}, b: 1}
          free: {a: {$one: [1, u, [1], {b: 1}, {c: 2}]}, d!: {e!: {$one: [1, 2]}, f: [1, 2]}}
          owner: {name: {$one: [u, v]}, team: u}
          ports: PORTS
        status: {replicas!: {$one: [1, 2]}, ports: PORTS}
        """.Replace("PORTS", Ports))
    {
        Subresources = ["status", "scale"],
    };

    public static readonly ApplyTemplate[] All =
    [
        Widget,
        Widget with
        {
            Kind = "Gadget", Plural = "gadgets", ApiVersions = ["apply.test/v1", "apply.test/v2"], Subresources = [],
        },
        new("ConfigMap", "configmaps", ["v1"], "data: {a: {$one: [u, v]}, b: {$one: [u, v]}, c: u}"),
        // A key that leaves stringData is removed here, and stays in Kubernetes.
        new("Secret", "secrets", ["v1"], "{data: {a: {$one: [dQ==, dg==]}}, stringData!: {b!: {$one: [u, v]}}}"),
        new("PodTemplate", "podtemplates", ["v1"], "template!: {metadata: {labels: {a: u}}, spec!: SPEC}"
            .Replace("SPEC", PodSpec.ReplaceLineEndings(" "))),
        new("Service", "services", ["v1"], """
            spec!:
              selector: {a: u, b: {$one: [u, v]}}
              sessionAffinity: {$one: [None, ClientIP]}
              ports!: [{name!: a, port!: 80, targetPort: {$one: [1, web]}}, {name!: b, port!: 53, protocol!: UDP}]
            status:
              conditions:
              - type!: A
                status!: {$one: ['True', 'False']}
                reason!: R
                message!: m
                lastTransitionTime!: '2020-01-01T00:00:00Z'
            """)
        {
            Subresources = ["status"],
        },
        new("Deployment", "deployments", ["apps/v1"], """
            spec!:
              paused!: true
              replicas: {$one: [0, 1, 2]}
              selector!: {matchLabels!: {app!: a}}
              strategy: {rollingUpdate: {maxSurge: {$one: [1, 50%]}}}
              template!: {metadata!: {labels!: {app!: a, b: u}}, spec!: SPEC}
            """.Replace("SPEC", PodSpec.ReplaceLineEndings(" ")))
        {
            Subresources = ["scale"],
            HasController = true,
        },
    ];

    /// <summary>
    /// Returns a CRD with subresources and one with two versions. With both at once, the real server moves the
    /// ownership of fields that a subresource ignores, and fails to record writes to <c>/scale</c>.
    /// </summary>
    public static JsonObject[] Definitions()
    {
        var gadgets = Seeds.Parse(Definition.Replace("widget", "gadget").Replace("Widget", "Gadget"));
        var versions = gadgets["spec"]!["versions"]!.AsArray();
        versions[0]!.AsObject().Remove("subresources");
        versions.Add(versions[0]!.DeepClone());
        versions[1]!["name"] = "v2";
        versions[1]!["storage"] = false;
        return [Seeds.Parse(Definition), gadgets];
    }
}
