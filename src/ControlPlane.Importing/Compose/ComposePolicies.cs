using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Keeps a project's ports as private as its Docker network does.</summary>
internal static class ComposePolicies
{
    /// <summary>Returns the policy that admits only the project's own pods.</summary>
    /// <param name="services">At least one.</param>
    public static JsonObject ForProject(SourceField project, List<SourceField> services)
    {
        // Selected by name, because a new label would replace the pods of an earlier import, and repeat its Jobs.
        var names = services.Select(service => NameFor(service.Name)).Order(StringComparer.Ordinal).ToList();

        // Other projects join such a network, and can be imported into the same namespace.
        var isShared = project["networks"].Mentions("\"external\"") || project["networks"].Mentions("\"name\"")
            || services.Exists(service => service["external_links"].Exists);
        var peer = Map(("podSelector", isShared ? new JsonObject() : Selector()));

        // Unlike the project's name, a service's is unique in the namespace.
        var policy = NewPolicy($"{names[0]}-network", Selector(), Map(("from", ListOf(peer))));
        policy.Metadata().ObjectOrNew("annotations")[ImportedNetwork.Annotation] = string.Join(',', names);
        return policy;

        JsonObject Selector() => Map(("matchExpressions", ListOf(Map(("key", ImportedPod.NameLabel),
            ("operator", "In"), ("values", ListOf(names.Select(name => (JsonNode)name)))))));
    }

    /// <summary>Returns the policy that opens a service's published ports, or null if it has none.</summary>
    /// <param name="balanced">The ports of its load balancer.</param>
    public static JsonObject? ForPublished(ImportedContainer main, IEnumerable<JsonObject> balanced)
    {
        // A port on loopback is reached only from its node, which every policy admits.
        var bound = main.Json.Items("ports")
            .Where(port => port.Has("hostPort") && port.Text("hostIP") is not ("::1" or ['1', '2', '7', '.', ..]));
        var rule = new JsonObject();
        foreach (var port in balanced.Concat(bound))
        {
            var number = port["targetPort"] ?? port["containerPort"];
            rule.Include("ports", Map(("port", number!.DeepClone()), ("protocol", port.Text("protocol"))));
        }

        if (rule.Count == 0) return null;
        return NewPolicy($"{main.Pod.Name}-published", Map(("matchLabels", main.Pod.Labels())), rule);
    }

    private static JsonObject NewPolicy(string name, JsonObject selector, JsonObject rule) => NewManifest(
        "networking.k8s.io/v1", "NetworkPolicy", name, Map(("podSelector", selector), ("ingress", ListOf(rule))));
}
