using System.Text.Json.Nodes;
using ControlPlane.Api.Selectors;

namespace ControlPlane.Controllers.Scaling;

/// <summary>The <c>scale</c> subresource of an object of a custom or aggregated kind, as it was read.</summary>
internal sealed class ExtensionScale(IExtensionClient client, ResourceKey key, JsonObject scale)
{
    public string Uid => scale.Text("metadata", "uid");

    public int Replicas => CountIn("spec");

    public int StatusReplicas => CountIn("status");

    /// <summary>The selector of its pods in query syntax, or "" if it has none.</summary>
    public string Selector => scale.Text("status", "selector");

    /// <summary>Reads the scale in the kind's own version if that has one, otherwise in another.</summary>
    /// <param name="client">Null knows no kinds.</param>
    /// <exception cref="ApiException">The kind or the object has no scale, or the read failed.</exception>
    public static async Task<ExtensionScale> ReadAsync(IExtensionClient? client, GroupVersionKind kind,
        string @namespace, string name, CancellationToken cancellationToken)
    {
        if (client?.Discover(kind.Group, kind.Kind) is not [var preferred, ..] versions)
        {
            throw UnknownKind(kind);
        }

        // Rights in one namespace must not reach an object of the whole cluster.
        if (!preferred.IsNamespaced) throw ApiErrors.BadRequest($"{preferred} is not namespaced");
        var resource = versions.Where(one => one.HasSubresource("scale")).MaxBy(one => one.Version == kind.Version)
            ?? throw ApiErrors.BadRequest(
                $"{preferred} does not implement the scale subresource; add subresources.scale to its definition");
        var key = new ResourceKey(resource, @namespace, name);
        var found = new ExtensionScale(client, key, await client.GetScaleAsync(key, cancellationToken));
        try
        {
            _ = LabelSelector.Parse(found.Selector);
            return found;
        }
        catch (ApiException invalid)
        {
            throw ApiErrors.BadRequest($"{resource} \"{name}\" has an invalid selector: {invalid.Message}");
        }
    }

    public static ApiException UnknownKind(GroupVersionKind kind) =>
        ApiErrors.BadRequest($"no matches for kind \"{kind.Kind}\" in group \"{kind.Group}\"");

    /// <exception cref="ApiException">The write was rejected. 409 if someone else has scaled the object.</exception>
    public async Task UpdateAsync(int replicas, string fieldManager, CancellationToken cancellationToken)
    {
        // The object's status may have changed while the metrics were read, and that is no conflict.
        var wanted = await client.GetScaleAsync(key, cancellationToken);
        var latest = new ExtensionScale(client, key, wanted);
        if (latest.Uid != Uid || latest.Replicas != Replicas)
        {
            throw ApiErrors.Conflict(key.Resource, key.Name, "it has been scaled or replaced");
        }

        wanted["spec"] = new JsonObject { ["replicas"] = replicas };
        await client.UpdateScaleAsync(key, wanted, new WriteQuery(fieldManager), cancellationToken);
    }

    private int CountIn(string part) => (int)Math.Clamp(scale.Number(part, "replicas") ?? 0, 0, int.MaxValue);
}
