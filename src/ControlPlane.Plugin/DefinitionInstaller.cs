using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;

namespace ControlPlane.Plugin;

/// <summary>Installs a plug-in's CustomResourceDefinitions.</summary>
internal sealed class DefinitionInstaller(IResourceClient client, TimeProvider time)
{
    // Kubernetes establishes a definition asynchronously, so poll. ControlPlane does it immediately.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private static readonly WriteQuery Write = new("plugin");

    /// <summary>Creates or updates a definition and waits until it is established.</summary>
    /// <exception cref="ApiException">The definition is invalid, or the caller is not authorized.</exception>
    public async Task InstallAsync(Manifest definition, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(CustomResourceDefinition.Resource, null, definition.Metadata.Name);
        var stored = await CreateOrUpdateAsync(key, definition.Document, cancellationToken);
        while (!stored.As<CustomResourceDefinition>().IsEstablished)
        {
            await Task.Delay(PollInterval, time, cancellationToken);
            stored = await client.GetAsync(key, cancellationToken);
        }
    }

    private async Task<ResourceObject> CreateOrUpdateAsync(
        ResourceKey key, JsonObject desired, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var existing = await client.GetAsync(key, cancellationToken);
                return await client.PatchAsync(
                    key, null, PatchKind.Merge, Encode(PatchFor(existing, desired)), Write, cancellationToken);
            }
            catch (ApiException absent) when (absent.IsNotFound)
            {
                try
                {
                    return await client.CreateAsync(key.Resource, null, Encode(desired), Write, cancellationToken);
                }
                catch (ApiException raced) when (raced.IsAlreadyExists)
                {
                    continue;
                }
            }
            catch (ApiException raced) when (raced.IsConflict)
            {
                continue;
            }
        }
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

    private static ReadOnlyMemory<byte> Encode(JsonObject document) => JsonSerializer.SerializeToUtf8Bytes(document);
}
