using System.Collections.Immutable;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Applying;

/// <summary>The result of applying one object.</summary>
/// <param name="Object">The object as now stored.</param>
/// <param name="Outcome"><c>created</c>, <c>configured</c>, <c>unchanged</c> or <c>serverside-applied</c>.</param>
internal sealed record Applied(ResourceObject Object, string Outcome)
{
    /// <summary>In a dry run, the object as it is stored. Null if it is new.</summary>
    public ResourceObject? Before { get; init; }

    /// <summary>Formats the result as <c>job.batch/pi created</c>.</summary>
    public override string ToString() => $"{ObjectLabel.Of(Object)} {Outcome}";
}

/// <summary>Returns all resources that the server serves.</summary>
internal delegate Task<ImmutableArray<ResourceDescriptor>> ServedResources(CancellationToken cancellationToken);

/// <summary>How to apply manifests.</summary>
/// <param name="ForceConflicts">Whether a server-side apply takes fields from other managers.</param>
/// <param name="FieldManager">Null for the name that kubectl uses, so that the two tools share field ownership.</param>
internal sealed record ApplyMode(bool IsServerSide = false, bool ForceConflicts = false, string? FieldManager = null);

/// <summary>
/// Applies manifests. By default it implements client-side apply: it creates missing objects and patches existing ones
/// with a three-way merge against the last applied configuration.
/// </summary>
internal sealed partial class Applier(
    IResourceClient client, ServedResources resources, string @namespace, bool isDryRun = false)
{
    // A rollout writes its status many times in a row, and each write can race with one attempt.
    private const int ConflictsMax = 30;

    private static readonly TimeSpan ConflictPause = TimeSpan.FromMilliseconds(20);

    // Server-populated fields in exported manifests. They describe the source object, possibly in another cluster.
    private static readonly ImmutableArray<string> ServerFields =
        ["resourceVersion", "uid", "creationTimestamp", "generation", "managedFields", "selfLink"];

    /// <summary>
    /// Whether the namespace was given on the command line, in which case manifests with another namespace are
    /// rejected.
    /// </summary>
    public bool IsNamespaceFixed { get; init; }

    public ApplyMode Mode { get; init; } = new();

    private WriteQuery Write =>
        new(Mode.FieldManager ?? (Mode.IsServerSide ? "kubectl" : "kubectl-client-side-apply"), isDryRun)
        {
            IsStrict = true,
        };

    /// <exception cref="ApiException">
    /// The server rejected the object. The message includes the file and line.
    /// </exception>
    public async Task<Applied> ApplyAsync(ManifestItem manifest, CancellationToken cancellationToken)
    {
        var resource = await ResourceOf(manifest, cancellationToken);
        var body = (JsonObject)manifest.Body.DeepClone();
        var target = NamespaceFor(manifest, resource);
        if (manifest.Name.Length == 0)
        {
            var hint = body["metadata"]?["generateName"] is null
                ? "add metadata.name" : "apply needs a fixed name: replace generateName with name";
            throw Invalid(manifest, "metadata", "metadata.name is missing", hint);
        }

        if (target is not null) ((JsonObject)body["metadata"]!)["namespace"] = target;
        var key = new ResourceKey(resource, target, manifest.Name);
        try
        {
            if (Mode.IsServerSide)
            {
                return await ApplyOnServerAsync(key, Manifests.Bytes(WithoutServerFields(body)!), cancellationToken);
            }

            var annotated = WithoutServerFields(LastApplied.Annotate(body))!;
            return await client.RetryOnConflictAsync(
                key, current => ApplyOnClientAsync(key, annotated, current, cancellationToken), cancellationToken,
                ConflictsMax, ConflictPause);
        }
        catch (ApiException rejection)
        {
            throw new ApiException(rejection.Status with
            {
                Message = $"{LocationOf(manifest, rejection.Status)}: "
                + $"{rejection.Status.Message}"
            }, rejection);
        }
    }

    private async Task<Applied> ApplyOnServerAsync(
        ResourceKey key, ReadOnlyMemory<byte> configuration, CancellationToken cancellationToken)
    {
        for (var upgrades = 0; ; upgrades++)
        {
            var applied = await client.PatchAsync(key, null, PatchKind.Apply, configuration,
                Write with { Force = Mode.ForceConflicts }, cancellationToken);
            if (isDryRun || upgrades > ConflictsMax
                || LastApplied.UpgradePatch(applied.ToDocument(), Write.FieldManager!) is not { } upgrade)
            {
                return new(applied, "serverside-applied");
            }

            try
            {
                // Take over the fields of client-side apply. The next apply removes those that the manifest omits.
                await client.MergePatchAsync(key, upgrade, cancellationToken, query: Write);
            }
            catch (ApiException raced) when (raced.IsConflict && upgrades < ConflictsMax)
            {
                // The object was modified since the apply. Retry.
                continue;
            }
        }
    }

    private async Task<Applied> ApplyOnClientAsync(
        ResourceKey key, JsonObject annotated, ResourceObject? current, CancellationToken cancellationToken)
    {
        if (current is null)
        {
            var json = Manifests.Bytes(annotated.WithoutNulls());
            var created = await client.CreateAsync(key.Resource, key.Namespace, json, Write, cancellationToken);
            return new(created, "created");
        }

        var document = current.ToDocument();
        var lastApplied = WithoutServerFields(LastApplied.Of(document));
        var wanted = ThreeWayMerge.Merge(lastApplied, annotated, document, key.Resource);
        if (lastApplied?.Text("apiVersion") == key.Resource.Kind.ApiVersion)
        {
            DerivedFields.RemoveStale(key.Resource, lastApplied, annotated, wanted);
        }

        var patch = ThreeWayMerge.Difference(document, wanted);
        if (patch.Count == 0) return new(current, "unchanged");

        // A merge patch replaces whole lists, so it is only valid for the version that it was computed from.
        if (patch["metadata"] is not JsonObject metadata) patch["metadata"] = metadata = [];
        metadata["resourceVersion"] = current.ResourceVersion.ToString();
        var patched = await client.MergePatchAsync(key, patch, cancellationToken, query: Write);

        // Write-only fields (a Secret's stringData) always look changed here, so rely on the server's result.
        var isUnchanged = patched.ResourceVersion == current.ResourceVersion
            && (!isDryRun || FieldManager.AreEquivalent(document, patched.ToDocument()));
        return new(patched, isUnchanged ? "unchanged" : "configured");
    }

    /// <exception cref="ManifestException">The server does not serve the kind, or no URL can name it.</exception>
    public async Task<ResourceDescriptor> ResourceOf(ManifestItem manifest, CancellationToken cancellationToken)
    {
        // An HTTP server aborts a request with a NUL in its path, which would look like a lost connection.
        if (manifest.Name.Contains('\0') || manifest.Namespace.Contains('\0'))
        {
            var field = manifest.Name.Contains('\0') ? "metadata.name" : "metadata.namespace";
            throw Invalid(manifest, field, $"{field} has a NUL character", "remove it");
        }

        var kind = manifest.Kind;
        if (KindTable.Served.TryFind(kind, out var builtIn)) return builtIn;
        if (kind.Group == "kustomize.config.k8s.io")
        {
            throw Invalid(manifest, "kind", $"a {kind.Kind} is input for Kustomize, not an object",
                "run: kubectl apply -k DIR, or pipe kubectl kustomize DIR into this command with -f -");
        }

        var served = await resources(cancellationToken);
        if (served.FirstOrDefault(one => one.Kind == kind) is { } resource) return resource;
        var sameKind =
            served.FirstOrDefault(one => string.Equals(one.Kind.Kind, kind.Kind, StringComparison.OrdinalIgnoreCase));
        if (sameKind is not null)
        {
            throw Invalid(manifest, "apiVersion", $"no kind {kind.Kind} in {kind.ApiVersion}",
                $"use apiVersion: {sameKind.Kind.ApiVersion} and kind: {sameKind.Kind.Kind}");
        }

        if (ResourceFacts.Has(kind))
        {
            throw Invalid(manifest, "kind", $"this version of the server does not serve {kind.Kind} yet",
                "list the served kinds with: kubectl api-resources");
        }

        var hint = Hints.DidYouMean(kind.Kind, served.Select(one => one.Kind.Kind).Distinct());
        throw Invalid(manifest, "kind",
            $"the server does not recognize the kind \"{kind.Kind}\" in \"{kind.ApiVersion}\"",
            hint.Length > 0 ? hint[2..] : "correct the kind, or create its CustomResourceDefinition first");
    }

    /// <summary>Returns the object's namespace, or null for cluster-scoped kinds.</summary>
    public string? NamespaceFor(ManifestItem manifest, ResourceDescriptor resource)
    {
        if (!resource.IsNamespaced) return null;
        if (manifest.Namespace.Length == 0) return @namespace;
        if (IsNamespaceFixed && manifest.Namespace != @namespace)
        {
            throw Invalid(manifest, "metadata.namespace", $"the file specifies namespace \"{manifest.Namespace}\", "
                + $"the command line \"{@namespace}\"", "make them match, or omit one");
        }

        return manifest.Namespace;
    }

    private static JsonObject? WithoutServerFields(JsonObject? document)
    {
        foreach (var field in ServerFields) (document?["metadata"] as JsonObject)?.Remove(field);
        return document;
    }

    private static ManifestException Invalid(ManifestItem manifest, string field, string problem, string remedy) =>
        new(manifest.Document.File,
            manifest.Document.Locate(field)?.Line ?? manifest.Document.Line, 0, problem, remedy);

    /// <summary>
    /// Returns the location of the rejected field if the server names one, otherwise that of the object.
    /// </summary>
    private static string LocationOf(ManifestItem manifest, ApiStatus status)
    {
        foreach (var cause in status.Details?.Causes ?? [])
        {
            // The field of an apply conflict starts with a dot.
            var field = cause.Field.TrimStart('.');
            if (manifest.Document.Locate(field) is { } place) return $"{manifest.Document.File}:{place.Line}";
        }

        // Unknown or mistyped fields appear only in the message: unknown field "spec.x", or into field spec.x of type
        // int32.
        return NamedField().Match(status.Message) is { Success: true } match
            && manifest.Document.Locate(match.Groups[1].Value) is { } found
            ? $"{manifest.Document.File}:{found.Line}"
            : manifest.Location;
    }

    [GeneratedRegex("""field "?([A-Za-z0-9_.\[\]/-]+)""", RegexOptions.CultureInvariant)]
    private static partial Regex NamedField();
}
