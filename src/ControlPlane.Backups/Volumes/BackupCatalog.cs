using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Backups.Clusters;

namespace ControlPlane.Backups.Volumes;

/// <summary>Finds histories by the names of the files in the storage, and needs no other record (ADR 245).</summary>
internal sealed class BackupCatalog(VolumeBackupSettings settings, BackupOwner owner, CancellationToken stop)
{
    /// <summary>Maps a namespace's UID to the directories of others that it may read, separated by spaces.</summary>
    public static readonly ResourceKey GrantsKey = new(ConfigMap.Resource, "kube-system", "controlplane-backup-grants");

    private const int MarkerBytesMax = 2048;

    public static string[] GrantsOf(JsonObject? map, Namespace team) =>
        map.Text("data", team.Metadata.Uid).Split(' ', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns each <see cref="ClaimBackups.DirectoryOf"/> in the storage.</summary>
    public Task<List<string>> ListDirectoriesAsync() => ListAsync(ClaimBackups.Root);

    /// <summary>Returns the directories that a namespace may read, whether or not they exist.</summary>
    public static async Task<List<string>> DirectoriesOfAsync(
        IResourceClient client, Namespace team, CancellationToken stop)
    {
        var granted = GrantsOf((await client.FindAsync(GrantsKey, stop))?.ToDocument(), team);
        var valid = granted.Where(name => !name.StartsWith('.') && !name.Contains('/'));
        return [.. valid.Prepend(ClaimBackups.DirectoryOf(team)).Distinct()];
    }

    /// <param name="claim">Selects that claim, and a database's other versions. Null for all.</param>
    public async Task<List<StoredHistory>> ReadAsync(IEnumerable<string> directories, string? claim)
    {
        var histories = new List<StoredHistory>();
        foreach (var directory in directories)
        {
            var names = await ListAsync($"{ClaimBackups.Root}/{directory}");
            var hasWal = names.Remove(WalFile.DirectoryName);
            names.RemoveAll(name => claim is not null && !DatabaseClaimName.AreRelated(claim, name));
            using var archive = settings.StorageOf(ClaimBackups.PrefixOf(directory, WalFile.DirectoryName));
            var wal = hasWal && names.Count > 0 ? await WalFile.ListAsync(archive, stop) : [];
            foreach (var name in names)
            {
                var stored = new ClaimBackups(settings, owner, ClaimBackups.PrefixOf(directory, name), stop);
                var (backups, incomplete) = await stored.ListAsync();
                histories.AddRange(StoredHistory.Of(directory, name, owner, backups, incomplete, wal));
            }
        }

        return histories;
    }

    /// <summary>Whether this cluster had another namespace with that name, whose backups include the claim.</summary>
    /// <param name="readable">From <see cref="DirectoriesOfAsync"/>.</param>
    public async Task<bool> HasHiddenPredecessorAsync(Namespace team, List<string> readable, string claim)
    {
        var namesakes = (await ListDirectoriesAsync()).Except(readable)
            .Where(directory => directory.Split('.')[0] == team.Metadata.Name);
        return (await ReadAsync(namesakes, claim)).Exists(history => history.OtherOwner is null);
    }

    /// <summary>Returns the image that a database's last base backup has recorded, or null.</summary>
    public async Task<string?> ReadImageAsync(StoredHistory history)
    {
        if (history.LastChain?.Marker is not { } marker) return null;
        using var archive = settings.StorageOf(ClaimBackups.PrefixOf(history.Directory, WalFile.DirectoryName));
        await using var content = (await archive.ReadAsync(marker.Name, stop)).Content;
        var start = new byte[MarkerBytesMax];
        var count = await content.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, stop);
        var line = Encoding.UTF8.GetString(start, 0, count).Split('\n')
            .FirstOrDefault(one => one.StartsWith(WalFile.ImagePrefix, StringComparison.Ordinal));
        return line?[WalFile.ImagePrefix.Length..];
    }

    private async Task<List<string>> ListAsync(string directory)
    {
        using var storage = settings.Location.Open(directory);
        return await storage.ListDirectoriesAsync(stop);
    }
}
