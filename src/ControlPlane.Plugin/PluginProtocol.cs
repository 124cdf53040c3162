using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;

namespace ControlPlane.Plugin;

/// <summary>The protocol between a server and the plug-ins that it hosts. Plug-in authors do not need it.</summary>
public static class PluginProtocol
{
    /// <summary>The environment variable that is set, to the plug-in's name, when a server hosts it.</summary>
    public const string HostVariable = "CONTROLPLANE_PLUGIN_HOST";

    /// <summary>
    /// The prefix of a metrics line on standard output. The rest of the line is JSON with <c>objects</c>,
    /// <c>errors</c>, <c>lastError</c>, <c>setAside</c>, <c>heapBytes</c>, <c>caches</c> and <c>watching</c>.
    /// </summary>
    public const string StateMark = "\u0001plugin-state ";

    /// <summary>
    /// The prefix of the line that a plug-in prints for the argument <c>--declaration</c>. The rest is JSON:
    /// <c>defines</c> lists names of CRDs, and <c>reconciles</c>, <c>owns</c>, <c>watches</c>, <c>defaults</c> and
    /// <c>validates</c> list objects with <c>group</c>, <c>version</c> and <c>resource</c>.
    /// <c>schemas</c> maps each CRD's name to its schema, and <c>reconcilers</c> lists the reconcilers' names.
    /// </summary>
    public const string DeclarationMark = "plugin-declaration ";

    /// <summary>The suffix of the name of a plug-in that its author runs. A hosted one's name has no dot.</summary>
    internal const string DevelopmentSuffix = ".dev";

    // Skips updates that change only the status or bookkeeping, such as finalizers. They must work while the plug-in
    // is down, and on objects that an earlier version admitted.
    private static readonly string IsChanged = "oldObject == null || "
        + Differs("object", "oldObject", "k != 'metadata' && k != 'status'")
        + " || (!has(oldObject.metadata.deletionTimestamp) && ("
        + Differs(MapOf("object", "labels"), MapOf("oldObject", "labels"), "true") + " || "
        + Differs(
            MapOf("object", "annotations"), MapOf("oldObject", "annotations"), "!k.startsWith('controlplane.dev/')")
        + "))";

    /// <summary>
    /// Creates, updates or deletes the two webhook configurations that send a plug-in its reviews (ADR 96).
    /// </summary>
    /// <param name="declaration">See <see cref="DeclarationMark"/>. An empty one deletes both.</param>
    /// <exception cref="ApiException">The server rejected a write.</exception>
    public static async Task RegisterAdmissionAsync(
        IResourceClient client, string plugin, JsonObject declaration, CancellationToken cancellationToken)
    {
        foreach (var (kind, list, path) in new[]
        {
            ("MutatingWebhookConfiguration", "defaults", "mutate"),
            ("ValidatingWebhookConfiguration", "validates", "validate"),
        })
        {
            var resource = KindTable.Served.Get(new("admissionregistration.k8s.io", "v1", kind));
            var key = new ResourceKey(resource, null, $"plugin.{plugin}");
            if (declaration.Count(list) > 0)
            {
                var document = ConfigurationOf(key, plugin, path, declaration.Items(list));
                await client.PatchAsync(key, null, PatchKind.Apply, JsonBytes.Of(document),
                    new("controlplane-plugin") { Force = true }, cancellationToken);
                continue;
            }

            await client.DeleteIfExistsAsync(key, cancellationToken);
        }
    }

    private static JsonObject ConfigurationOf(
        ResourceKey key, string plugin, string path, IEnumerable<JsonObject> resources)
    {
        // An author's process may be killed before it unregisters, so its absence must not block writes.
        var isHosted = !plugin.EndsWith(DevelopmentSuffix, StringComparison.Ordinal);
        var metadata = new JsonObject { ["name"] = key.Name };
        if (isHosted) metadata["labels"] = new JsonObject { ["controlplane.dev/plugin"] = plugin };
        return new()
        {
            ["apiVersion"] = key.Resource.Kind.ApiVersion,
            ["kind"] = key.Resource.Kind.Kind,
            ["metadata"] = metadata,
            ["webhooks"] = new JsonArray(new JsonObject
            {
                ["name"] = $"{plugin}.plugin.controlplane.dev",
                ["clientConfig"] = new JsonObject { ["url"] = $"https://{plugin}.plugin.controlplane.invalid/{path}" },
                ["admissionReviewVersions"] = new JsonArray("v1"),
                ["sideEffects"] = "None",
                ["timeoutSeconds"] = 2,
                ["failurePolicy"] = isHosted ? "Fail" : "Ignore",
                ["matchConditions"] =
                    new JsonArray(new JsonObject { ["name"] = "changed", ["expression"] = IsChanged }),
                ["rules"] = new JsonArray([.. resources.Select(resource => new JsonObject
                {
                    ["operations"] = new JsonArray("CREATE", "UPDATE"),
                    ["apiGroups"] = new JsonArray(resource.Text("group")),
                    ["apiVersions"] = new JsonArray(resource.Text("version")),
                    ["resources"] = new JsonArray(resource.Text("resource")),
                })]),
            }),
        };
    }

    private static string MapOf(string document, string field) =>
        $"(has({document}.metadata.{field}) ? {document}.metadata.{field} : {{}})";

    private static string Differs(string map, string oldMap, string counts) =>
        $"{map}.exists(k, {counts} && (!(k in {oldMap}) || {map}[k] != {oldMap}[k]))"
        + $" || {oldMap}.exists(k, {counts} && !(k in {map}))";
}
