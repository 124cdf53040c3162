using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Patches;
using ControlPlane.Replica;

namespace ControlPlane.Backups.Clusters;

/// <summary>The identity of a cluster in the backup storage. A cluster deletes only files with its ID.</summary>
/// <param name="Id">16 random hex digits.</param>
/// <param name="Ancestors">The IDs of the clusters that this one was restored from, the latest first.</param>
internal sealed record BackupOwner(string Id, IReadOnlyList<string> Ancestors)
{
    /// <summary>Whether a backup may hold this cluster's data, rather than that of another copy.</summary>
    public bool Inherits(BackupName name) => Inherits(name.Owner);

    /// <inheritdoc cref="Inherits(BackupName)"/>
    public bool Inherits(string owner) => owner == Id || owner == "" || Ancestors.Contains(owner);
}

/// <summary>Stores the <see cref="BackupOwner"/>, and replaces it after a restore (ADR 106). Thread-safe.</summary>
/// <param name="storeId">Returns a value that every restore changes, and that other clusters may share.</param>
internal sealed class BackupOwnerRecord(Func<string> storeId)
{
    public static readonly ResourceKey Key = new(ConfigMap.Resource, "kube-system", "controlplane-backup-owner");

    private const int AncestorsMax = 100;

    // One for the process, so that concurrent backups agree.
    private readonly string _newId = RandomNumberGenerator.GetHexString(16, lowercase: true);

    /// <summary>For any server. Only the leader may call <see cref="GetAsync"/>, which stores a new ID.</summary>
    public async Task<BackupOwner> ReadAsync(IResourceClient client, CancellationToken stop) =>
        (await FindAsync(client, stop)).Owner;

    public async Task<BackupOwner> GetAsync(IResourceClient client, CancellationToken stop)
    {
        var (owner, cluster, isStored) = await FindAsync(client, stop);
        if (isStored) return owner;
        var data = new JsonObject
        {
            ["id"] = owner.Id,
            ["cluster"] = cluster,
            ["ancestors"] = string.Join(' ', owner.Ancestors),
        };
        try
        {
            await ApplyAsync(client, Key, data, stop);
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            // A full store must not stop backups. At worst, the next leader never deletes those with this ID.
        }

        return owner;
    }

    /// <summary>Creates a ConfigMap, or replaces the data that an earlier call wrote.</summary>
    public static Task ApplyAsync(IResourceClient client, ResourceKey key, JsonObject data, CancellationToken stop)
    {
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject { ["name"] = key.Name },
            ["data"] = data.DeepClone(),
        };
        var query = new WriteQuery(key.Name) { Force = true };
        return client.PatchAsync(key, null, PatchKind.Apply, JsonBytes.Of(document), query, stop);
    }

    private async Task<(BackupOwner Owner, string Cluster, bool IsStored)> FindAsync(
        IResourceClient client, CancellationToken stop)
    {
        // The UID tells clusters with the same store ID apart, in case one has applied the other's ConfigMap.
        var system = await client.GetAsync<Namespace>(null, Key.Namespace!, stop);
        var cluster = $"{storeId()} {system.Metadata.Uid}";
        var stored = (await client.FindAsync(Key, stop))?.ToDocument().Object("data");
        var id = stored.Text("id");
        var ancestors = stored.Text("ancestors").Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var isValid = id.Length == _newId.Length && id.All(char.IsAsciiHexDigitLower);
        if (isValid && stored.Text("cluster") == cluster) return (new BackupOwner(id, ancestors), cluster, true);
        var owner = new BackupOwner(_newId, isValid ? [id, .. ancestors.Take(AncestorsMax - 1)] : ancestors);
        return (owner, cluster, false);
    }
}
