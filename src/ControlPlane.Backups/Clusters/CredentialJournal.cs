using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Backups.Storage;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Backups.Clusters;

/// <summary>
/// The credentials of a cluster as of one revision. The leader stores it beside the backups whenever they change, so
/// that the restore of any earlier backup revives none (ADR 263).
/// </summary>
/// <param name="LiveUids">Those of the objects that represent a user or a CI credential, or grant its roles.</param>
/// <param name="Keys">The cluster's keys, and its revoked certificates.</param>
internal sealed record CredentialJournal(long Revision, HashSet<string> LiveUids, JsonObject Keys)
{
    public const string DirectoryName = $"{OwnerHeartbeat.DirectoryName}/credentials";

    public static readonly string[] Labels = [UserRecords.Label, CiIdentity.Label];

    private static readonly ResourceDescriptor[] Kinds =
    [
        ConfigMap.Resource, ServiceAccount.Resource,
        ResourceFacts.Of("rbac.authorization.k8s.io", "v1", "rolebindings"),
        ResourceFacts.Of("rbac.authorization.k8s.io", "v1", "clusterrolebindings"),
    ];

    public static async Task<CredentialJournal> ReadAsync(
        IResourceClient client, JsonObject keys, CancellationToken stop)
    {
        var revision = long.MaxValue;
        var live = new HashSet<string>();
        foreach (var (kind, label) in Kinds.SelectMany(_ => Labels, (kind, label) => (kind, label)))
        {
            var list = await client.ListAsync(kind, new ListQuery(null, label), stop);
            revision = Math.Min(revision, list.Revision);
            live.UnionWith(list.Items.Select(item => item.Uid));
        }

        return new CredentialJournal(revision, live, keys);
    }

    /// <summary>Returns the objects of a snapshot that a journal judges.</summary>
    public static List<ResourceObject> ObjectsIn(string snapshotFile)
    {
        var snapshot = SnapshotFile.ViewOf(snapshotFile);
        return
        [
            .. from kind in Kinds
               let prefix = ObjectKeys.Prefix(kind, null)
               from record in snapshot.Range(prefix, ObjectKeys.EndOf(prefix))
               let item = StoredObjects.ToObject(kind, record)
               let labels = item.ToDocument().Object("metadata", "labels")
               where labels is not null && Labels.Any(label => labels.ContainsKey(label))
               select item,
        ];
    }

    /// <summary>Returns a cluster's latest journal, or null if the location has none.</summary>
    /// <exception cref="InvalidDataException">It is damaged, or none of the keys opens it.</exception>
    public static async Task<CredentialJournal?> LoadAsync(
        BackupLocation location, string owner, IReadOnlyList<byte[]> identities, CancellationToken stop)
    {
        using var storage = location.Open(DirectoryName);
        if ((await NamesOfAsync(storage, owner, stop)).Max(StringComparer.Ordinal) is not { } name) return null;
        await using var content = (await storage.ReadAsync(name, stop)).Content;
        using var plain = new MemoryStream();
        await AgeFile.DecryptAsync(content, plain, identities, "--identity", stop);
        var document = JsonNode.Parse(plain.ToArray());
        return new CredentialJournal(
            document.Number("revision") ?? 0, [.. document.Texts("live")], document.Object("keys") ?? []);
    }

    /// <summary>Whether an object of a backup was deleted afterward. False for one that is newer.</summary>
    public bool Revokes(ResourceObject item) => item.ResourceVersion <= Revision && !LiveUids.Contains(item.Uid);

    /// <summary>Writes it under a new name, and deletes the owner's earlier ones where that is allowed.</summary>
    public async Task StoreAsync(
        BackupLocation location, string owner, IReadOnlyList<byte[]> recipients, CancellationToken stop)
    {
        var document = new JsonObject { ["revision"] = Revision, ["keys"] = Keys.DeepClone() };
        document.SetTexts("live", [.. LiveUids]);
        using var plain = new MemoryStream(JsonBytes.Of(document).ToArray());
        using var encrypted = new MemoryStream();
        await AgeFile.EncryptAsync(plain, encrypted, recipients, stop);
        encrypted.Position = 0;

        // The keys can change without a write to the store.
        var name = $"{owner}-{Revision:D19}-{TimeProvider.System.GetUtcNow().UtcTicks:D19}";
        using var storage = location.Open(DirectoryName);
        await storage.WriteAsync(name, encrypted, stop);
        var names = await NamesOfAsync(storage, owner, stop);
        await storage.DeleteWhereAllowedAsync(names.Where(other => string.CompareOrdinal(other, name) < 0), stop);
    }

    private static async Task<List<string>> NamesOfAsync(IBackupStorage storage, string owner, CancellationToken stop)
    {
        var names = await storage.ListNamesAsync(stop);
        return names.FindAll(name => name.StartsWith($"{owner}-", StringComparison.Ordinal));
    }
}
