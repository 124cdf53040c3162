using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Clients;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Applying;

/// <summary>Applies manifests without persisting them, such that later ones see the earlier ones.</summary>
/// <remarks>
/// A server-side dry run retains nothing. So once a manifest adds or changes an object that admission reads, such as a
/// Namespace or PriorityClass, the new objects that can depend on it are admitted in this process against a copy.
/// </remarks>
internal sealed class DryRun(IResourceClient client, ServedResources resources, string @namespace) : IAsyncDisposable
{
    /// <summary>Explains a result of null.</summary>
    public const string NotValidated = "it depends on another of these objects, and is validated on apply";

    private static readonly ImmutableArray<string> ReadByAdmission =
    [
        "Namespace", "PriorityClass", "RuntimeClass", "StorageClass", "ServiceAccount", "LimitRange", "Workload",
        "CompositePodGroup", "PodGroup",
    ];

    // The kinds that admission completes from those.
    private static readonly ImmutableArray<string> Dependents =
        ["Pod", "PersistentVolumeClaim", "Workload", "CompositePodGroup", "PodGroup"];

    private readonly HashSet<(string Group, string Kind)> _redefinedKinds = [];
    private readonly HashSet<(string? Namespace, string Kind, string Name)> _autoscaled = [];
    private readonly HashSet<string?> _newNamespaces = [];
    private readonly List<ResourceObject> _unstored = [];
    private ScratchApi? _copy;
    private int _copiedCount;

    /// <inheritdoc cref="Applier.IsNamespaceFixed"/>
    public bool IsNamespaceFixed { get; init; }

    public ApplyMode Mode { get; init; } = new();

    /// <summary>Reads the objects for the copy. By default, the client that applies.</summary>
    public IResourceClient? CopySource { get; init; }

    /// <summary>Throws if the user may not create an object. The copy authorizes nothing itself.</summary>
    public Action<ResourceKey>? AuthorizeCreate { get; init; }

    /// <summary>
    /// Returns the object as it would be stored, or null if that cannot be known, as for a custom object whose CRD or
    /// namespace does not exist yet.
    /// </summary>
    public async Task<Applied?> ApplyAsync(ManifestItem manifest, CancellationToken cancellationToken)
    {
        Applied? applied;
        try
        {
            applied = await PredictAsync(manifest, cancellationToken);
        }
        catch (Exception rejection) when (_redefinedKinds.Contains((manifest.Kind.Group, manifest.Kind.Kind))
            && rejection is ManifestException or ApiException { Status.Code: 400 or 422 })
        {
            // The server has judged it by the previous definition.
            return null;
        }

        if (applied is null) return null;
        var document = applied.Object.ToDocument();
        if (applied.Before is { } before && FieldManager.AreEquivalent(before.ToDocument(), document)) return applied;
        Remember(applied, document);
        return WithAutoscaledCount(applied, manifest, document);
    }

    /// <summary>Returns an object that a controller would create as it would be stored, with its defaults.</summary>
    public async Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource, string? place, JsonObject document, CancellationToken cancellationToken)
    {
        var target = _unstored.Count == 0 ? client : await CopyAsync(cancellationToken);
        var query = WriteQuery.Default with { DryRun = true };
        return await target.CreateAsync(resource, place, Manifests.Bytes(document), query, cancellationToken);
    }

    public ValueTask DisposeAsync() => _copy?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<Applied?> PredictAsync(ManifestItem manifest, CancellationToken cancellationToken)
    {
        var applier = ApplierOf(client);
        var resource = await applier.ResourceOf(manifest, cancellationToken);
        var key = new ResourceKey(resource, applier.NamespaceFor(manifest, resource), manifest.Name);
        if (key.Name.Length == 0) return await applier.ApplyAsync(manifest, cancellationToken);
        if (await client.FindAsync(key, cancellationToken) is { } before)
        {
            var updated = await applier.ApplyAsync(manifest, cancellationToken) with { Before = before };

            // The real apply takes over the fields of client-side apply, and only then removes those that it omits.
            var takesOver = Mode.IsServerSide
                && LastApplied.UpgradePatch(updated.Object.ToDocument(), Mode.FieldManager ?? "kubectl") is not null;
            return takesOver ? null : updated;
        }

        var isDependent = _unstored.Count > 0 && Dependents.Contains(resource.Kind.Kind);
        if (isDependent || _newNamespaces.Contains(key.Namespace))
        {
            return await ApplyToCopyAsync(manifest, key, cancellationToken);
        }

        try
        {
            return await applier.ApplyAsync(manifest, cancellationToken);
        }
        catch (ApiException) when (KindTable.RulesOf(resource).PodTemplatePath is not null
            && _unstored.Exists(item => item.Resource.Kind.Kind is not ("ServiceAccount" or "Namespace")))
        {
            // Its template may name a class or group that does not exist yet.
            return await ApplyToCopyAsync(manifest, key, cancellationToken);
        }
    }

    private async Task<Applied?> ApplyToCopyAsync(
        ManifestItem manifest, ResourceKey key, CancellationToken cancellationToken)
    {
        AuthorizeCreate?.Invoke(key);
        if (!KindTable.Served.TryFind(key.Resource.Kind, out _)) return null;
        IResourceClient copy;
        try
        {
            copy = await CopyAsync(cancellationToken);
        }
        catch (ApiException denial) when (denial.Status.Code == 403)
        {
            // A team's user cannot read the whole cluster.
            return null;
        }

        return await ApplierOf(copy).ApplyAsync(manifest, cancellationToken);
    }

    private void Remember(Applied applied, JsonObject document)
    {
        var item = applied.Object;
        if (ReadByAdmission.Contains(item.Resource.Kind.Kind)) _unstored.Add(item);
        switch (item.Resource.Kind.Kind)
        {
            case "Namespace" when applied.Before is null:
                _newNamespaces.Add(item.Name);
                break;
            case "CustomResourceDefinition":
                _redefinedKinds.Add((document.Text("spec", "group"), document.Text("spec", "names", "kind")));
                break;
            case "HorizontalPodAutoscaler":
                var target = document.At("spec", "scaleTargetRef");
                _autoscaled.Add((item.Namespace, target.Text("kind"), target.Text("name")));
                break;
        }
    }

    // The server would keep the count for an autoscaler that it has not stored yet.
    private Applied WithAutoscaledCount(Applied applied, ManifestItem manifest, JsonObject document)
    {
        var item = applied.Object;
        if (!_autoscaled.Contains((item.Namespace, item.Resource.Kind.Kind, item.Name))) return applied;
        if (!DerivedFields.AppliesTo(item.Resource) || manifest.Body.At("spec", "replicas") is not null) return applied;
        if (applied.Before?.ToDocument().Number("spec", "replicas") is not (> 1 and var count)) return applied;
        document.ObjectOrNew("spec")["replicas"] = count;
        document.Metadata().Remove("resourceVersion");
        var kept = new ResourceObject(
            item.Resource, item.Namespace, item.Name, item.Uid, item.ResourceVersion, StoredForm.Encode(document));
        return applied with { Object = kept };
    }

    private Applier ApplierOf(IResourceClient target) =>
        new(target, resources, @namespace, isDryRun: true) { IsNamespaceFixed = IsNamespaceFixed, Mode = Mode };

    // Returns a client of the copy, which has all objects so far that admission reads.
    private async Task<IResourceClient> CopyAsync(CancellationToken cancellationToken)
    {
        if (_copy is null)
        {
            var served = await resources(cancellationToken);
            var stored = new List<ResourceObject>();
            foreach (var resource in KindTable.Served.All.Where(resource =>
                ReadByAdmission.Contains(resource.Kind.Kind) && served.Any(other => other.Kind == resource.Kind)))
            {
                var list = await (CopySource ?? client).ListAsync(resource, ListQuery.All, cancellationToken);
                stored.AddRange(list.Items);
            }

            _copy = new();
            foreach (var item in stored) await _copy.PutAsync(item, cancellationToken);
        }

        while (_copiedCount < _unstored.Count) await _copy.PutAsync(_unstored[_copiedCount++], cancellationToken);
        return _copy.Client;
    }
}
