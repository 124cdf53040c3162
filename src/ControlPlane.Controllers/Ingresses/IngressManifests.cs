using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Controllers.Ingresses;

/// <summary>The objects that make up the built-in ingress.</summary>
internal static class IngressManifests
{
    private const string Metadata = $$"""
        { "namespace": "{{BuiltInIngress.Namespace}}", "name": "{{BuiltInIngress.Name}}" }
        """;

    // The new pod takes the ports over from the old one, so they must overlap.
    private const string UpdateStrategy = """
        { "type": "RollingUpdate", "rollingUpdate": { "maxSurge": 1, "maxUnavailable": 0 } }
        """;

    /// <summary>A merge patch that leaves the template alone, and so restarts nothing.</summary>
    public static JsonObject SurgePatch() => Parse($$"""{ "spec": { "updateStrategy": {{UpdateStrategy}} } }""");

    public static JsonObject ForClass(bool isDefault) => Parse($$"""
        {
          "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
          "metadata": {
            "name": "{{BuiltInIngress.ClassName}}",
            "annotations": { "{{IngressClassView.DefaultAnnotation}}": "{{(isDefault ? "true" : "false")}}" }
          },
          "spec": { "controller": "{{BuiltInIngress.Controller}}" }
        }
        """);

    public static JsonObject ForServiceAccount() =>
        Parse($$"""{ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": {{Metadata}} }""");

    public static JsonObject ForDaemonSet() => Parse($$"""
        {
          "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {{Metadata}},
          "spec": {
            "selector": { "matchLabels": { "app": "{{BuiltInIngress.Name}}" } },
            "updateStrategy": {{UpdateStrategy}},
            "template": {
              "metadata": {
                "labels": { "app": "{{BuiltInIngress.Name}}" },
                "annotations": { "{{RuntimeLabels.Runtime}}": "process" }
              },
              "spec": {
                "serviceAccountName": "{{BuiltInIngress.Name}}",
                "priorityClassName": "system-node-critical",
                "hostNetwork": true,
                "terminationGracePeriodSeconds": 300,
                "enableServiceLinks": false,
                "tolerations": [{ "operator": "Exists" }],
                "nodeSelector": { "{{BuiltInIngress.NodeLabel}}": "true" },
                "affinity": { "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": {
                  "nodeSelectorTerms": [{ "matchExpressions": [
                    { "key": "{{RuntimeLabels.Runtime}}", "operator": "In", "values": ["images", "process"] }
                  ] }]
                } } },
                "containers": [{
                  "name": "proxy",
                  "image": "{{BuiltInIngress.Image}}",
                  "command": ["controlplane", "ingress-proxy"],
                  "env": [
                    { "name": "POD_NAME", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } },
                    { "name": "POD_UID", "valueFrom": { "fieldRef": { "fieldPath": "metadata.uid" } } },
                    { "name": "NODE_NAME", "valueFrom": { "fieldRef": { "fieldPath": "spec.nodeName" } } }
                  ]
                }]
              }
            }
          }
        }
        """);

    private static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}
