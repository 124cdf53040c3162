using System.Collections.Immutable;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.PluginHosting;

/// <summary>
/// A plug-in's builds, stored as Secrets in <c>kube-system</c>, which only administrators can write. A head Secret
/// lists the revisions, and the others each hold one chunk.
/// </summary>
/// <param name="Name">The plug-in's name, such as <c>website</c>.</param>
/// <param name="Revisions">Newest first, and never empty.</param>
internal sealed record PluginArchive(string Name, ImmutableArray<PluginRevision> Revisions)
{
    public const string Namespace = "kube-system";

    /// <summary>The label on every object of a plug-in. Its value is the plug-in's name.</summary>
    public const string Label = "controlplane.dev/plugin";

    /// <summary>The type of the head Secret.</summary>
    public const string HeadType = "controlplane.dev/plugin";

    /// <summary>The limit for a compressed build. Every server holds all revisions in memory.</summary>
    public const int SizeMaxBytes = 32 << 20;

    private const string FallbackAnnotation = "controlplane.dev/plugin-fallback";

    private const string ChunkType = "controlplane.dev/plugin-piece";

    // The current one and two to roll back to.
    private const int RevisionCountMax = 3;

    // A Secret is limited to 1 MiB.
    private const int ChunkSizeMaxBytes = 700_000;

    private static readonly WriteQuery Write = new("controlplane-plugin");

    public PluginRevision Current => Revisions[0];

    /// <summary>
    /// Set while the current revision is on trial: the number of the one that the leader restores if it exits before it
    /// is ready, or 0 if there is none. An annotation holds it.
    /// </summary>
    public long? FallbackNumber { get; init; }

    public PluginRevision? Fallback => Revisions.Skip(1).FirstOrDefault(revision => revision.Number == FallbackNumber);

    /// <summary>The fallback of the next revision. One that is still on trial is not known to work.</summary>
    public long WorkingNumber => FallbackNumber ?? (Current.CanRun ? Current.Number : 0);

    /// <summary>The key of the head Secret.</summary>
    public ResourceKey Head => HeadOf(Name);

    public static ResourceKey HeadOf(string name) => new(Secret.Resource, Namespace, $"plugin.{name}");

    /// <summary>Parses a head Secret. Returns null for any other Secret, and for a corrupt one.</summary>
    public static PluginArchive? Of(ResourceObject item)
    {
        if (item.As<Secret>() is not { Type: HeadType, Data: { } data, Metadata.Labels: { } labels }
            || !labels.TryGetValue(Label, out var name))
        {
            return null;
        }

        ImmutableArray<PluginRevision> revisions = [];
        if (data.ContainsKey("revisions"))
        {
            revisions = [.. EmbeddedJson.Read(Text("revisions")).Items("items").Select(PluginRevision.Of)];
        }
        else if (int.TryParse(Text("pieces"), out var count))
        {
            // Releases up to 0.2 wrote only "version" and "pieces".
            revisions = [new(Text("version"), count)];
        }

        var fallback = item.As<Secret>().Metadata.Annotations?.GetValueOrDefault(FallbackAnnotation);
        return !revisions.IsEmpty && revisions.All(revision => revision.Version.All(char.IsAsciiHexDigitLower))
            ? new(name, revisions) { FallbackNumber = long.TryParse(fallback, out var number) ? number : null }
            : null;

        string Text(string key) => Encoding.UTF8.GetString(data.GetValueOrDefault(key) ?? []);
    }

    /// <summary>Returns a plug-in's head Secret, or null if there is none.</summary>
    public static Task<ResourceObject?> FindHeadAsync(
        IResourceClient client, string name, CancellationToken cancellationToken) =>
        client.FindAsync(HeadOf(name), cancellationToken);

    /// <summary>Stores the files of a directory. They take effect only in <see cref="ActivateAsync"/>.</summary>
    /// <exception cref="IOException">The files are too large.</exception>
    public static async Task<PluginRevision> UploadAsync(
        IResourceClient client, string name, string directory, CancellationToken cancellationToken)
    {
        var zip = new MemoryStream();
        await ZipFile.CreateFromDirectoryAsync(directory, zip, CompressionLevel.Optimal, false, cancellationToken);
        if (zip.Length > SizeMaxBytes)
        {
            throw new IOException($"the build of {name} has {zip.Length >> 20} MiB compressed, and the limit is"
                + $" {SizeMaxBytes >> 20} MiB; remove packages, or run it in a Deployment");
        }

        var version = VersionOf(directory);
        // Two archives of the same files differ in their timestamps, so never mix their chunks.
        if (await FindHeadAsync(client, name, cancellationToken) is { } head
            && Of(head)?.Revisions.FirstOrDefault(revision => revision.Version == version) is { } stored)
        {
            return new(version, stored.ChunkCount);
        }

        var chunks = zip.ToArray().Chunk(ChunkSizeMaxBytes).ToList();
        var uploaded = new PluginRevision(version, chunks.Count);
        foreach (var (key, chunk) in ChunkKeys(name, uploaded).Zip(chunks))
        {
            var body = Encode(key, name, ChunkType, new() { ["piece"] = chunk });
            try
            {
                await client.CreateAsync(key.Resource, key.Namespace, body, Write, cancellationToken);
            }
            catch (ApiException exists) when (exists.IsAlreadyExists)
            {
                await client.UpdateAsync(key, null, body, Write, cancellationToken);
            }
        }

        return uploaded;
    }

    /// <summary>Makes a revision the current one, and deletes those beyond the retained history.</summary>
    /// <param name="revision">Its chunks must be stored. Its number is ignored.</param>
    /// <param name="isTrial">Whether to set <see cref="FallbackNumber"/>.</param>
    /// <returns>The revision with its new number, or null if an equal one was already current.</returns>
    public static async Task<PluginRevision?> ActivateAsync(
        IResourceClient client, string name, PluginRevision revision, CancellationToken cancellationToken,
        bool isTrial = false)
    {
        // The leader writes the plug-in's state to the same Secret.
        var activated = await client.RetryOnConflictAsync(HeadOf(name), WriteHeadAsync, cancellationToken);
        if (activated is null) return null;

        var kept = activated.Revisions.SelectMany(one => ChunkKeys(name, one)).ToHashSet();
        await DeleteAsync(
            client, name, item => item.As<Secret>().Type == ChunkType && !kept.Contains(item.Key), cancellationToken);
        return activated.Current;

        async Task<PluginArchive?> WriteHeadAsync(ResourceObject? head)
        {
            var stored = head is null ? null : Of(head);
            var earlier = stored?.Revisions ?? [];
            if (earlier is [var current, ..] && current.Content == revision.Content) return null;
            var archive = Succeed(name, earlier, revision, isTrial ? stored?.WorkingNumber ?? 0 : null);
            var body = archive.EncodeHead(head?.ResourceVersion);
            if (head is null) await client.CreateAsync(Secret.Resource, Namespace, body, Write, cancellationToken);
            else await client.UpdateAsync(archive.Head, null, body, Write, cancellationToken);
            return archive;
        }
    }

    /// <summary>
    /// Ends the trial of this archive's current revision, unless that has been replaced. A failed revision without a
    /// fallback stays on trial.
    /// </summary>
    public Task EndTrialAsync(IResourceClient client, bool hasFailed, CancellationToken cancellationToken) =>
        client.RetryOnConflictAsync<ResourceObject?>(Head, async head =>
        {
            if (head is null || Of(head) is not { FallbackNumber: not null } stored) return head;
            if (stored.Current.Number != Current.Number) return head;
            if (!hasFailed)
            {
                var document = head.ToDocument();
                document.Object("metadata", "annotations")!.Remove(FallbackAnnotation);
                return await client.UpdateAsync(Head, null, JsonBytes.Of(document), Write, cancellationToken);
            }

            if (stored.Fallback is not { } fallback) return head;
            var body = Succeed(Name, stored.Revisions, fallback, null).EncodeHead(head.ResourceVersion);
            return await client.UpdateAsync(Head, null, body, Write, cancellationToken);
        }, cancellationToken);

    /// <summary>Deletes those of a plug-in's Secrets that match a predicate.</summary>
    /// <returns>The number of matching Secrets.</returns>
    public static async Task<int> DeleteAsync(
        IResourceClient client, string name, Func<ResourceObject, bool> predicate, CancellationToken cancellationToken)
    {
        var found = await client.ListAsync(
            Secret.Resource, new(Namespace, LabelSelector: $"{Label}={name}"), cancellationToken);
        // Delete the head first, so that no server looks for a deleted chunk.
        var old = found.Items.Where(predicate).OrderBy(item => Of(item) is null).ToList();

        // Both the command and the leader clean up after a plug-in, so a Secret may already be gone.
        foreach (var item in old) await client.DeleteIfExistsAsync(item.Key, cancellationToken);
        return old.Count;
    }

    /// <summary>Encodes one of a plug-in's Secrets.</summary>
    public static byte[] Encode(
        ResourceKey key, string plugin, string type, Dictionary<string, byte[]> data, long? resourceVersion = null,
        JsonObject? annotations = null)
    {
        var document = DocumentOf(key, plugin);
        if (resourceVersion is not null) document.Metadata()["resourceVersion"] = $"{resourceVersion}";
        if (annotations is not null) document.Metadata()["annotations"] = annotations;
        document["type"] = type;
        foreach (var (field, value) in data) document.ObjectOrNew("data")[field] = Convert.ToBase64String(value);
        return JsonBytes.Of(document);
    }

    /// <summary>Returns the type and metadata of an object that belongs to a plug-in.</summary>
    public static JsonObject DocumentOf(ResourceKey key, string plugin)
    {
        var metadata = new JsonObject { ["name"] = key.Name, ["labels"] = new JsonObject { [Label] = plugin } };
        if (key.Namespace is not null) metadata["namespace"] = key.Namespace;
        var kind = key.Resource.Kind;
        return new() { ["apiVersion"] = kind.ApiVersion, ["kind"] = kind.Kind, ["metadata"] = metadata };
    }

    /// <summary>Extracts the files of the current revision into a directory.</summary>
    public async Task UnpackAsync(IResourceClient client, string directory, CancellationToken cancellationToken)
    {
        var zip = new MemoryStream();
        foreach (var chunk in ChunkKeys(Name, Current))
        {
            var item = await client.GetAsync(chunk, cancellationToken);
            zip.Write(item.As<Secret>().Data!["piece"]);
        }

        await ZipFile.ExtractToDirectoryAsync(zip, directory, cancellationToken);
    }

    // Puts a revision in front of the retained history, which always includes the fallback.
    private static PluginArchive Succeed(
        string name, ImmutableArray<PluginRevision> earlier, PluginRevision revision, long? fallbackNumber)
    {
        var retained = earlier.Where(one => one.Content != revision.Content)
            .OrderByDescending(one => one.Number == fallbackNumber).Take(RevisionCountMax - 1)
            .OrderByDescending(one => one.Number);
        var current = revision with { Number = earlier.IsEmpty ? 1 : earlier[0].Number + 1 };
        return new(name, [current, .. retained]) { FallbackNumber = fallbackNumber };
    }

    private byte[] EncodeHead(long? resourceVersion) => Encode(Head, Name, HeadType, new()
    {
        ["revisions"] = JsonBytes.Of(
            new JsonObject { ["items"] = new JsonArray([.. Revisions.Select(revision => revision.ToDocument())]) }),
    }, resourceVersion, FallbackNumber is null ? null : new JsonObject { [FallbackAnnotation] = $"{FallbackNumber}" });

    private static IEnumerable<ResourceKey> ChunkKeys(string name, PluginRevision revision) =>
        Enumerable.Range(0, revision.ChunkCount)
            .Select(index => new ResourceKey(Secret.Resource, Namespace, $"plugin.{name}.{revision.Version}.{index}"));

    private static string VersionOf(string directory)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var file in Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Order(
            StringComparer.Ordinal))
        {
            hash.AppendData(Encoding.UTF8.GetBytes(Path.GetRelativePath(directory, file)));
            hash.AppendData(SHA256.HashData(File.ReadAllBytes(file)));
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset())[..12];
    }
}
