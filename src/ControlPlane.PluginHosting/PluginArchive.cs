using System.Collections.Immutable;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Resources;

namespace ControlPlane.PluginHosting;

/// <summary>
/// A plug-in's build output, stored as Secrets in <c>kube-system</c>, which only administrators can access. A head
/// Secret identifies the version, and the others each hold one chunk.
/// </summary>
/// <param name="Name">The plug-in's name, such as <c>website</c>.</param>
/// <param name="Version">A prefix of the hash of all files.</param>
internal sealed record PluginArchive(string Name, string Version, int ChunkCount)
{
    public const string Namespace = "kube-system";

    /// <summary>The label on every Secret of a plug-in. Its value is the plug-in's name.</summary>
    public const string Label = "controlplane.dev/plugin";

    /// <summary>The type of the head Secret.</summary>
    public const string HeadType = "controlplane.dev/plugin";

    // A Secret is limited to 1 MiB.
    private const int ChunkSizeMaxBytes = 700_000;

    private static readonly WriteQuery Write = new("controlplane-plugin");

    /// <summary>The key of the head Secret.</summary>
    public ResourceKey Head => new(Secret.Resource, Namespace, $"plugin.{Name}");

    /// <summary>Parses a head Secret. Returns null for any other Secret.</summary>
    public static PluginArchive? Of(ResourceObject item) =>
        item.As<Secret>() is { Type: HeadType, Data: { } data, Metadata.Labels: { } labels }
            && labels.TryGetValue(Label, out var name)
            && data.TryGetValue("version", out var version) && data.TryGetValue("pieces", out var chunks)
            && int.TryParse(Encoding.UTF8.GetString(chunks), out var count)
            && Encoding.UTF8.GetString(version) is var hash && hash.All(char.IsAsciiHexDigitLower)
            ? new(name, hash, count)
            : null;

    /// <summary>
    /// Stores the files of a directory. The previous version stays intact until the new one is complete.
    /// </summary>
    public static async Task<PluginArchive> StoreAsync(
        IResourceClient client, string name, string directory, CancellationToken cancellationToken)
    {
        var zip = new MemoryStream();
        await ZipFile.CreateFromDirectoryAsync(directory, zip, CompressionLevel.Optimal, false, cancellationToken);
        var chunks = zip.ToArray().Chunk(ChunkSizeMaxBytes).ToList();
        var archive = new PluginArchive(name, VersionOf(directory), chunks.Count);
        for (var i = 0; i < chunks.Count; i++)
        {
            await PutAsync(client, archive.ChunkKey(i), "controlplane.dev/plugin-piece", name,
                new() { ["piece"] = Convert.ToBase64String(chunks[i]) }, cancellationToken);
        }

        await PutAsync(client, archive.Head, HeadType, name, new()
        {
            ["version"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(archive.Version)),
            ["pieces"] = Convert.ToBase64String(Encoding.UTF8.GetBytes($"{chunks.Count}")),
        }, cancellationToken);
        await DeleteAsync(
            client, name, key => key == archive.Head || archive.ChunkKeys.Contains(key), cancellationToken);
        return archive;
    }

    /// <summary>Deletes a plug-in's Secrets, except those to keep.</summary>
    /// <returns>The number of deleted Secrets.</returns>
    public static async Task<int> DeleteAsync(
        IResourceClient client, string name, Func<ResourceKey, bool> isKept, CancellationToken cancellationToken)
    {
        var found = await client.ListAsync(
            Secret.Resource, new(Namespace, LabelSelector: $"{Label}={name}"), cancellationToken);
        // Delete the head first, so that no server looks for a deleted chunk.
        var old = found.Items.Where(item => !isKept(item.Key)).OrderBy(item => Of(item) is null).ToList();
        foreach (var item in old)
        {
            await client.DeleteAsync(item.Key, new(Uid: item.Uid), cancellationToken);
        }

        return old.Count;
    }

    /// <summary>Extracts the files into a directory, which must not exist.</summary>
    public async Task UnpackAsync(IResourceClient client, string directory, CancellationToken cancellationToken)
    {
        var zip = new MemoryStream();
        foreach (var chunk in ChunkKeys)
        {
            var item = await client.GetAsync(chunk, cancellationToken);
            zip.Write(item.As<Secret>().Data!["piece"]);
        }

        var temporary = $"{directory}.{Environment.ProcessId}";
        if (Directory.Exists(temporary)) Directory.Delete(temporary, recursive: true);
        await ZipFile.ExtractToDirectoryAsync(zip, temporary, cancellationToken);
        Directory.Move(temporary, directory);
    }

    private IEnumerable<ResourceKey> ChunkKeys => Enumerable.Range(0, ChunkCount).Select(ChunkKey);

    private ResourceKey ChunkKey(int index) => new(Secret.Resource, Namespace, $"plugin.{Name}.{Version}.{index}");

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

    private static async Task PutAsync(
        IResourceClient client, ResourceKey key, string type, string name, JsonObject data,
        CancellationToken cancellationToken)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "Secret",
            ["metadata"] = new JsonObject
            {
                ["name"] = key.Name,
                ["namespace"] = key.Namespace,
                ["labels"] = new JsonObject { [Label] = name },
            },
            ["type"] = type,
            ["data"] = data,
        });
        try
        {
            await client.CreateAsync(key.Resource, key.Namespace, body, Write, cancellationToken);
        }
        catch (ApiException exists) when (exists.IsAlreadyExists)
        {
            await client.UpdateAsync(key, null, body, Write, cancellationToken);
        }
    }
}
