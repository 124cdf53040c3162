using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Backups.Storage;
using ControlPlane.Replica;

namespace ControlPlane.Backups.Clusters;

/// <summary>What is wrong with a backup directory. The names are the labels of a metric.</summary>
internal enum DirectoryFault
{
    None,

    /// <summary>It is on the file system of the server's store.</summary>
    Store,

    /// <summary>It lacks its marker, so its mount is missing, or it is not the directory of the others.</summary>
    Mount,

    /// <summary>It does not respond.</summary>
    Hung,
}

/// <param name="ChangedAt">When its mount last vanished or appeared. Earlier backups are not in it.</param>
internal readonly record struct DirectoryState(DirectoryFault Fault, DateTimeOffset? ChangedAt)
{
    public bool LacksMount => Fault == DirectoryFault.Mount;
}

/// <summary>Finds out whether backups that are written to a directory are safe there (ADR 245). Thread-safe.</summary>
/// <param name="find">Reads an object from this server's state.</param>
/// <param name="isOnStore">Whether an existing directory is on the file system of this server's store.</param>
internal sealed class BackupDirectories(
    Func<ResourceKey, JsonObject?> find, BackupOwnerRecord owners, Func<string, bool> isOnStore, TimeProvider time)
{
    public const string Marker = ".controlplane-storage";

    public static readonly ResourceKey Key = new(ConfigMap.Resource, "kube-system", "controlplane-backup-storage");

    private const string Unmarked = "unmarked", Mounted = "mounted", Missing = "missing";

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    private readonly SemaphoreSlim _updating = new(1);

    // A read of a hung mount blocks its thread, so each directory has one at a time.
    private readonly Dictionary<string, (Task<Probe> Reading, TimeSpan StartedAt)> _probes = [];

    /// <summary>The faults that the last <see cref="ObserveAsync"/> has found.</summary>
    public IReadOnlyList<DirectoryFault> Faults { get; private set; } = [];

    /// <summary>Differs between servers that see different markers. Null if this one sees none.</summary>
    public uint? Checksum { get; private set; }

    public static string Describe(DirectoryFault fault, BackupLocation location) => fault == DirectoryFault.Store
        ? $"{location} is on the file system of the leader's store, so its backups would be lost with that disk; "
            + "mount other storage there, or use S3"
        : $"{location} lacks its mount on the leader, so its backups are not safe; mount it, or if this is the "
            + $"right directory, create the file {Marker} in it";

    /// <summary>Returns <see cref="DirectoryState.ChangedAt"/>, without reading the directory.</summary>
    public DateTimeOffset? ChangedAt(BackupLocation location) => EntryOf(location)?.ChangedAt;

    /// <summary>Runs on every server, and writes nothing.</summary>
    public async Task ObserveAsync(IEnumerable<BackupLocation> locations, CancellationToken stop)
    {
        var faults = new List<DirectoryFault>();
        var markers = "";
        foreach (var location in locations.Where(one => !one.IsS3).DistinctBy(one => $"{one}"))
        {
            var entry = EntryOf(location);
            var probe = await ProbeAsync(location, entry?.Anchor, stop);
            faults.Add(FaultOf(entry, probe));
            markers += probe?.MarkerId;
        }

        Faults = [.. faults.Where(fault => fault != DirectoryFault.None).Distinct()];
        Checksum = markers == "" ? null : BitConverter.ToUInt32(SHA256.HashData(Encoding.UTF8.GetBytes(markers)));
    }

    /// <summary>Returns the state on this server, and writes nothing.</summary>
    public async Task<DirectoryState> ReadAsync(BackupLocation location, CancellationToken stop)
    {
        if (location.IsS3) return default;
        var entry = EntryOf(location);
        return new(FaultOf(entry, await ProbeAsync(location, entry?.Anchor, stop)), entry?.ChangedAt);
    }

    /// <summary>Runs on the leader. Marks a new directory, and records when its mount vanishes or returns.</summary>
    public async Task<DirectoryState> UpdateAsync(
        BackupLocation location, IResourceClient client, CancellationToken stop)
    {
        if (location.IsS3) return default;
        await _updating.WaitAsync(stop);
        try
        {
            var entry = EntryOf(location);
            var anchor = entry is null ? await FindLastBackupAsync(location, client, stop) : entry.Anchor;
            if (await ProbeAsync(location, anchor, stop) is not { } probe)
            {
                return new(DirectoryFault.Hung, entry?.ChangedAt);
            }

            var state = StateAfter(entry, anchor, probe);
            var needsMarker = state == Mounted && probe.MarkerId is null or "";
            if (needsMarker && !await TryMarkAsync(location, stop) && probe.MarkerId is null)
            {
                return new(FaultOf(entry, probe), entry?.ChangedAt);
            }

            if (state != entry?.State)
            {
                var changedAt = entry is null && state != Missing ? (DateTimeOffset?)null : time.GetUtcNow();
                entry = Entry.Parse($"{new Entry(state, changedAt, state == Missing ? anchor : null)}");
                await RecordAsync(location, entry, client, stop);
            }

            return new(FaultOf(entry, needsMarker ? probe with { MarkerId = "" } : probe), entry.ChangedAt);
        }
        finally
        {
            _updating.Release();
        }
    }

    private static string StateAfter(Entry? entry, string? anchor, Probe probe)
    {
        if (probe.MarkerId is not null) return Mounted;
        var isElsewhere = anchor is not null ? !probe.HasAnchor : entry is { State: Mounted or Missing };
        if (isElsewhere) return Missing;
        return probe.IsOnStore ? Unmarked : Mounted;
    }

    private static DirectoryFault FaultOf(Entry? entry, Probe? probe)
    {
        if (probe is null) return DirectoryFault.Hung;
        var isExpected = entry is { State: Mounted or Missing };
        if (isExpected && probe is { MarkerId: null, HasAnchor: false }) return DirectoryFault.Mount;
        return probe.IsOnStore ? DirectoryFault.Store : DirectoryFault.None;
    }

    private static string KeyOf(BackupLocation location) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{location}")))[..16];

    private Entry? EntryOf(BackupLocation location) =>
        find(Key).TextOrNull("data", KeyOf(location)) is { } text ? Entry.Parse(text) : null;

    // A directory of an earlier release has no marker, so the last backup shows whether this is that directory.
    private async Task<string?> FindLastBackupAsync(
        BackupLocation location, IResourceClient client, CancellationToken stop)
    {
        var status = find(BackupScheduler.StatusKey).Object("data");
        if (status is null) return null;
        var owner = await owners.GetAsync(client, stop);
        var target = status.Text("lastTarget");
        var isThere = target.StartsWith($"owner {owner.Id} to {location} ", StringComparison.Ordinal);
        return isThere ? BackupName.Parse(status.Text("lastName"))?.Text : null;
    }

    private async Task RecordAsync(BackupLocation location, Entry entry, IResourceClient client, CancellationToken stop)
    {
        var data = find(Key).Object("data") ?? [];
        data[KeyOf(location)] = $"{entry}";
        try
        {
            await BackupOwnerRecord.ApplyAsync(client, Key, data, stop);
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            // A full store must not stop backups. The next update tries again.
        }
    }

    private async Task<bool> TryMarkAsync(BackupLocation location, CancellationToken stop)
    {
        try
        {
            await Task.Run(WriteAsync, stop).WaitAsync(ProbeTimeout, time, stop);
            return true;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or TimeoutException)
        {
            // The next backup reports why the directory cannot be written.
            return false;
        }

        async Task WriteAsync()
        {
            using var storage = location.Open();
            using var content = new MemoryStream(Encoding.ASCII.GetBytes($"{Guid.NewGuid()}\n"));
            await storage.WriteAsync(Marker, content, stop);
        }
    }

    /// <returns>Null if the directory does not respond.</returns>
    private async Task<Probe?> ProbeAsync(BackupLocation location, string? anchor, CancellationToken stop)
    {
        var directory = $"{location}";
        var key = $"{anchor} {directory}";
        (Task<Probe> Reading, TimeSpan StartedAt) probe;
        lock (_probes)
        {
            if (!_probes.TryGetValue(key, out probe) || probe.Reading.IsCompleted)
            {
                probe = (Task.Run(() => Read(directory, anchor), CancellationToken.None), time.GetUptime());
                _probes[key] = probe;
            }
        }

        var left = probe.StartedAt + ProbeTimeout - time.GetUptime();
        try
        {
            return left > TimeSpan.Zero ? await probe.Reading.WaitAsync(left, time, stop) : null;
        }
        catch (TimeoutException)
        {
            return null;
        }
    }

    private Probe Read(string directory, string? anchor)
    {
        var existing = directory;
        while (!Directory.Exists(existing) && Path.GetDirectoryName(existing) is { } parent) existing = parent;
        var hasAnchor = anchor is not null && File.Exists(Path.Join(directory, anchor));
        return new(ReadMarker(Path.Join(directory, Marker)), hasAnchor, isOnStore(existing));
    }

    private static string? ReadMarker(string path)
    {
        try
        {
            using var file = File.OpenRead(path);
            var start = new byte[64];
            return Encoding.ASCII.GetString(start, 0, file.Read(start)).Trim();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <param name="MarkerId">Null without a marker, and empty in one that an administrator has created.</param>
    private sealed record Probe(string? MarkerId, bool HasAnchor, bool IsOnStore);

    /// <summary>What the leader has last seen of one directory.</summary>
    /// <param name="Anchor">A backup that stands in for the marker of a directory that has never had one.</param>
    private sealed record Entry(string State, DateTimeOffset? ChangedAt, string? Anchor)
    {
        public static Entry Parse(string text)
        {
            var words = text.Split(' ');
            var hasTime = Timestamps.TryParse(words.ElementAtOrDefault(1), out var changedAt);
            return new(words[0], hasTime ? changedAt : null, words.ElementAtOrDefault(2));
        }

        public override string ToString() =>
            $"{State} {(ChangedAt is { } changedAt ? Timestamps.Format(changedAt) : null)} {Anchor}".TrimEnd();
    }
}
