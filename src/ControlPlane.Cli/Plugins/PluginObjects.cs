using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Patches;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Handles the objects of a plug-in's kinds, which outlive it.</summary>
internal static class PluginObjects
{
    private const string ViewLabel = "rbac.authorization.k8s.io/aggregate-to-view";

    /// <summary>Adds the kinds that a plug-in defines to the role <c>view</c>, which dashboard tokens have.</summary>
    /// <returns>The name of the ClusterRole that does so, or null if none does.</returns>
    public static async Task<string?> AllowViewingAsync(
        IResourceClient client, string plugin, PluginDeclaration declaration, CancellationToken cancellationToken)
    {
        JsonNode[] rules = [.. declaration.NamesIn("defines").Select(name => name.Split('.', 2))
            .Select(parts => new PluginRule(parts[^1], parts[0], ["get", "list", "watch"], []).ToDocument())];
        if (rules.Length == 0) return null;
        var key = new ResourceKey(ClusterRole.Resource, null, $"controlplane:plugin:{plugin}:view");
        var existing = await client.ListAsync(
            key.Resource, new(FieldSelector: $"metadata.name={key.Name}"), cancellationToken);
        // An administrator has withdrawn the access, and a new version of the plug-in must not restore it.
        if (existing.Items.Any(one => one.ToDocument().Text("metadata", "labels", ViewLabel) != "true")) return null;
        var labels = new JsonObject { [ViewLabel] = "true" };
        var role = new JsonObject
        {
            ["apiVersion"] = key.Resource.Kind.ApiVersion,
            ["kind"] = key.Resource.Kind.Kind,
            ["metadata"] = new JsonObject { ["name"] = key.Name, ["labels"] = labels },
            ["rules"] = new JsonArray(rules),
        };
        await client.PatchAsync(key, null, PatchKind.Apply, Manifests.Bytes(role),
            new("controlplane-plugin") { Force = true }, cancellationToken);
        return key.Name;
    }

    /// <summary>Returns the objects that cannot be deleted without the plug-in, each with its finalizer.</summary>
    public static async Task<List<(ResourceObject Item, string Finalizer)>> FinalizedAsync(
        Cluster cluster, string plugin, PluginDeclaration declaration, CancellationToken cancellationToken)
    {
        var found = new List<(ResourceObject, string)>();
        foreach (var name in declaration.NamesIn("reconciles").Distinct())
        {
            if (await cluster.Discovery.FindByUserInputAsync(name, cancellationToken) is not { } resource) continue;
            var isOwnKind = declaration.NamesIn("defines").Contains(name);
            foreach (var item in (await cluster.Client.ListAsync(resource, new(), cancellationToken)).Items)
            {
                var finalizers = item.ToDocument().Texts("metadata", "finalizers");
                if (finalizers.Find(one => IsFinalizerOf(plugin, one, isOwnKind)) is { } own) found.Add((item, own));
            }
        }

        return found;
    }

    /// <summary>Names an object as the arguments of <c>kubectl get</c>.</summary>
    public static string LabelOf(ResourceObject item) =>
        item.Namespace is null ? ObjectLabel.Of(item) : $"{ObjectLabel.Of(item)} -n {item.Namespace}";

    /// <summary>Returns the first lines about objects, and the number of the others.</summary>
    public static string[] Abridge(List<string> lines)
    {
        const int ShownMax = 20;
        if (lines.Count <= ShownMax) return [.. lines];
        return [.. lines.Take(ShownMax), $"and {lines.Count - ShownMax} more"];
    }

    /// <inheritdoc cref="KeptChildren.ListAsync"/>
    public static Task<List<string>> KeptChildrenAsync(
        Cluster cluster, PluginArchive plugin, bool droppedKindsOnly, CancellationToken cancellationToken) =>
        new KeptChildren(cluster.Client, name => cluster.Discovery.FindByUserInputAsync(name, cancellationToken))
            .ListAsync(plugin, droppedKindsOnly, cancellationToken);

    // A plug-in can choose its finalizer's name, so on its own kinds all but those of the garbage collector count.
    internal static bool IsFinalizerOf(string plugin, string finalizer, bool isOwnKind) =>
        isOwnKind ? finalizer is not ("orphan" or "foregroundDeletion")
            : finalizer.StartsWith($"controlplane.dev/{plugin}.", StringComparison.Ordinal);
}
