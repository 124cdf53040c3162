using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Patches;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>Installs a plug-in's CustomResourceDefinitions, and never changes one that it did not create.</summary>
/// <param name="plugin">The plug-in's name.</param>
internal sealed class DefinitionInstaller(IResourceClient client, string plugin, TimeProvider time, ILogger logger)
{
    /// <summary>Names the plug-in that may update a definition.</summary>
    public const string OwnerAnnotation = "controlplane.dev/plugin";

    // Kubernetes establishes a definition asynchronously, so poll. ControlPlane does it immediately.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    // Kubernetes with several API servers delays it by five seconds.
    private static readonly TimeSpan EstablishTimeout = TimeSpan.FromMinutes(1);

    private static readonly WriteQuery Write = new("plugin");

    /// <summary>Creates or updates a definition and waits until it is established.</summary>
    /// <returns>False if the definition exists and is not the plug-in's own, in which case it is unchanged.</returns>
    /// <exception cref="ApiException">It is invalid, its names are taken, or the caller is not authorized.</exception>
    public async Task<bool> InstallAsync(Manifest definition, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(CustomResourceDefinition.Resource, null, definition.Metadata.Name);
        var stored = await client.RetryOnConflictAsync(
            key, existing => CreateOrUpdateAsync(key, definition.Document, existing, cancellationToken),
            cancellationToken);
        if (stored is null) return false;
        var started = time.GetTimestamp();
        while (stored.As<CustomResourceDefinition>() is { IsEstablished: false } pending)
        {
            var conflict = pending.Status.Conditions
                .FirstOrDefault(condition => condition is { Type: "NamesAccepted", Status: "False" });
            if (conflict is not null || time.GetElapsedTime(started) > EstablishTimeout)
            {
                throw ApiErrors.Conflict(key.Resource, key.Name, conflict is null
                    ? $"it is not established after {EstablishTimeout.TotalSeconds} s; check its status.conditions"
                    : $"{conflict.Message}; rename the record, or change the names in its [Resource]");
            }

            await Task.Delay(PollInterval, time, cancellationToken);
            stored = await client.GetAsync(key, cancellationToken);
        }

        return true;
    }

    private async Task<ResourceObject?> CreateOrUpdateAsync(
        ResourceKey key, JsonObject desired, ResourceObject? existing, CancellationToken cancellationToken)
    {
        if (existing is null)
        {
            var marked = (JsonObject)desired.DeepClone();
            marked.Metadata().ObjectOrNew("annotations")[OwnerAnnotation] = plugin;
            return await client.CreateAsync(key.Resource, null, JsonBytes.Of(marked), Write, cancellationToken);
        }

        var current = existing.ToDocument();
        var patch = PatchFor(existing, desired);
        if (current.Text("metadata", "annotations", OwnerAnnotation) == plugin)
        {
            return await client.MergePatchAsync(key, patch, cancellationToken, query: Write);
        }

        var isSame = JsonNode.DeepEquals(MergePatch.Apply(current, patch)["spec"], current["spec"]);
        logger.Log(
            isSame ? LogLevel.Information : LogLevel.Warning,
            "the CRD {Name} {Comparison} the record and is used as it is, because it is not marked as this"
                + " plug-in's. If it is another's, add IsExternal = true to [Resource]. If it is this"
                + " plug-in's, run `kubectl annotate --overwrite crd {Definition} {Marker}` and restart it",
            key.Name, isSame ? "matches" : "differs from", key.Name, $"{OwnerAnnotation}={plugin}");
        return null;
    }

    /// <summary>
    /// Returns the patch that updates a definition. Versions that the plug-in no longer declares are retained, because
    /// objects may be stored in them.
    /// </summary>
    internal static JsonObject PatchFor(ResourceObject existing, JsonObject desired)
    {
        var version = desired.Items("spec", "versions").Single();
        var versions = new JsonArray(version.DeepClone());
        foreach (var other in existing.ToDocument().Items("spec", "versions"))
        {
            if (other.Text("name") == version.Text("name")) continue;
            var kept = (JsonObject)other.DeepClone();
            kept["storage"] = false;
            versions.Add(kept);
        }

        var names = (JsonObject)desired.Object("spec", "names")!.DeepClone();
        foreach (var name in (ReadOnlySpan<string>)["shortNames", "categories"]) names.TryAdd(name, null);
        return new()
        {
            ["metadata"] = new JsonObject { ["resourceVersion"] = existing.ResourceVersion.ToString() },
            ["spec"] = new JsonObject
            {
                ["scope"] = desired.Text("spec", "scope"),
                ["names"] = names,
                ["versions"] = versions,
            },
        };
    }
}
