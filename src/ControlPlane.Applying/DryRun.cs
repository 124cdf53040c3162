using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Clients;

namespace ControlPlane.Applying;

/// <summary>Applies manifests without persisting them, such that later ones see the earlier ones.</summary>
/// <remarks>
/// A server-side dry run retains nothing. So once a manifest adds or changes an object that admission reads, such as a
/// Namespace or PriorityClass, new objects are admitted in this process against a copy.
/// </remarks>
internal sealed class DryRun(IResourceClient client, ServedResources resources, string @namespace) : IAsyncDisposable
{
    private static readonly ImmutableArray<string> ReadByAdmission =
    [
        "Namespace", "PriorityClass", "RuntimeClass", "StorageClass", "ServiceAccount", "LimitRange", "Workload",
        "CompositePodGroup", "PodGroup",
    ];

    private readonly HashSet<(string Group, string Kind)> _definedKinds = [];
    private ScratchApi? _copy;

    /// <inheritdoc cref="Applier.IsNamespaceFixed"/>
    public bool IsNamespaceFixed { get; init; }

    /// <summary>Reads the objects for the copy. By default, the client that applies.</summary>
    public IResourceClient? CopySource { get; init; }

    /// <summary>Throws if the user may not create an object. The copy authorizes nothing itself.</summary>
    public Action<ResourceKey>? AuthorizeCreate { get; init; }

    /// <summary>
    /// Returns the object as it would be stored, or null for a custom object whose CRD or namespace does not exist yet.
    /// </summary>
    public async Task<Applied?> ApplyAsync(ManifestItem manifest, CancellationToken cancellationToken)
    {
        if (_definedKinds.Contains((manifest.Kind.Group, manifest.Kind.Kind))) return null;
        if (manifest.Kind.Kind == "CustomResourceDefinition")
        {
            _definedKinds.Add((manifest.Body.Text("spec", "group"), manifest.Body.Text("spec", "names", "kind")));
        }

        var applier = ApplierOf(client);
        var resource = await applier.ResourceOf(manifest, cancellationToken);
        var key = new ResourceKey(resource, applier.NamespaceFor(manifest, resource), manifest.Name);
        if (_copy is not null && (key.Name.Length == 0 || await client.FindAsync(key, cancellationToken) is null))
        {
            AuthorizeCreate?.Invoke(key);
            if (!KindTable.Served.TryFind(resource.Kind, out _)) return null;
            applier = ApplierOf(_copy.Client);
        }

        var applied = await applier.ApplyAsync(manifest, cancellationToken);
        if (applied.Outcome == "unchanged" || !ReadByAdmission.Contains(resource.Kind.Kind)) return applied;
        if (_copy is null) await CopyAsync(_copy = new(), cancellationToken);
        await _copy.PutAsync(applied.Object, cancellationToken);
        return applied;
    }

    /// <summary>Returns an object that a controller would create as it would be stored, with its defaults.</summary>
    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource, string? place, JsonObject document, CancellationToken cancellationToken) =>
        (_copy?.Client ?? client).CreateAsync(
            resource, place, Manifests.Bytes(document), WriteQuery.Default with { DryRun = true }, cancellationToken);

    public ValueTask DisposeAsync() => _copy?.DisposeAsync() ?? ValueTask.CompletedTask;

    private Applier ApplierOf(IResourceClient target) =>
        new(target, resources, @namespace, isDryRun: true) { IsNamespaceFixed = IsNamespaceFixed };

    private async Task CopyAsync(ScratchApi copy, CancellationToken cancellationToken)
    {
        var served = await resources(cancellationToken);
        foreach (var resource in KindTable.Served.All.Where(resource =>
            ReadByAdmission.Contains(resource.Kind.Kind) && served.Any(other => other.Kind == resource.Kind)))
        {
            var list = await (CopySource ?? client).ListAsync(resource, ListQuery.All, cancellationToken);
            foreach (var item in list.Items) await copy.PutAsync(item, cancellationToken);
        }
    }
}
