using System.Collections.Concurrent;
using System.Collections.Immutable;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Volumes;

/// <summary>Lists the histories for a request that is already authorized, on any server. Thread-safe.</summary>
internal sealed class HistoryListing(BackupConfiguration configuration, BackupOwnerRecord owners,
    BackupDirectories directories, IResourceClient client, AgentSession connect, ILogger logger)
{
    // Each reads thousands of names, and on a hung mount blocks a thread.
    private const int ConcurrentListingsMax = 4;

    // Includes the wait for a slot.
    private static readonly TimeSpan NamespaceTimeout = TimeSpan.FromMinutes(2);

    // Separate, so that no tenant delays an administrator's recovery.
    private readonly SemaphoreSlim _clusterSlots = new(ConcurrentListingsMax);
    private readonly SemaphoreSlim _namespaceSlots = new(ConcurrentListingsMax);

    // A namespace holds at most one slot.
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _locksByNamespace = new();

    /// <inheritdoc cref="ApiServer.Sessions.BackupHistoryReader"/>
    public async Task<BackupHistoryList> ListAsync(string? @namespace, string? claim, CancellationToken stop)
    {
        if (claim == BackupHistoryList.ProbeClaim) return new BackupHistoryList([]) { ChecksRestores = true };
        if (@namespace is null) return await ListInSlotAsync(_clusterSlots, null, claim, stop);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(NamespaceTimeout);
        var namespaceLock = _locksByNamespace.GetOrAdd(@namespace, _ => new SemaphoreSlim(1));
        var isLocked = false;
        try
        {
            await namespaceLock.WaitAsync(timeout.Token);
            isLocked = true;
            return await ListInSlotAsync(_namespaceSlots, @namespace, claim, timeout.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested && !stop.IsCancellationRequested)
        {
            throw ApiErrors.Timeout("listing the backup storage timed out, because it is slow or busy; try again");
        }
        finally
        {
            if (isLocked) namespaceLock.Release();
        }
    }

    /// <inheritdoc cref="KeptCatalog.EraseAsync"/>
    public async Task EraseAsync(string? @namespace, string id, CancellationToken stop)
    {
        var team = @namespace is null ? null : await client.GetAsync<Namespace>(null, @namespace, stop);
        await new KeptCatalog(client, connect, stop).EraseAsync(team, id);
    }

    private async Task<BackupHistoryList> WithKeptAsync(
        BackupHistoryList stored, string? @namespace, string? claim, CancellationToken stop)
    {
        var team = @namespace is null ? null : await client.GetAsync<Namespace>(null, @namespace, stop);
        var (copies, silentNodes) = await new KeptCatalog(client, connect, stop).ListAsync(team);
        var existing = (await client.ListAsync<Namespace>(ListQuery.All, stop)).ConvertAll(ClaimBackups.DirectoryOf);
        var kept =
            from copy in copies
            where claim is null || DatabaseClaimName.AreRelated(claim, copy.Volume.Claim)
            select copy.Describe() with { IsNamespaceGone = !existing.Contains(copy.Directory) };
        ImmutableArray<string>? silent = silentNodes.Count == 0 ? null : silentNodes.ToImmutableArray();
        return stored with { Items = [.. stored.Items, .. kept], SilentNodes = silent };
    }

    private async Task<BackupHistoryList> ListInSlotAsync(
        SemaphoreSlim slots, string? @namespace, string? claim, CancellationToken stop)
    {
        await slots.WaitAsync(stop);
        try
        {
            var setup = configuration.Setup;
            var owner = await owners.ReadAsync(client, stop);
            var volumes = configuration.VolumesOf(setup);
            var list = volumes is null ? new([]) : await ReadAsync(volumes, owner, @namespace, claim, stop);
            list = await WithKeptAsync(list, @namespace, claim, stop);
            var location = configuration.ClusterOf(setup)?.Location ?? volumes?.Location;
            if ((@namespace ?? claim) is not null || location is null) return list;
            var backup = await LastBackupOfOriginalAsync(location, owner, stop);
            var heartbeat = await OwnerHeartbeat.ReadOfAncestorsAsync(location, owner, stop);
            return list with
            {
                LastWriteOfOriginal = new[] { backup, heartbeat, list.LastWriteOfOriginal }.Max(),
                OriginalHasHeartbeat = heartbeat is not null,
            };
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InputException)
        {
            // The storage's errors name the administrator's bucket, endpoint, account or directory.
            logger.LogWarning("cannot list the backup storage: {Reason}", failure.Message);
            throw ApiErrors.Internal("cannot read the backup storage; an administrator finds why in the server's log");
        }
        finally
        {
            slots.Release();
        }
    }

    private async Task<BackupHistoryList> ReadAsync(
        VolumeBackupSettings settings, BackupOwner owner, string? @namespace, string? claim, CancellationToken stop)
    {
        await RequireMountAsync(settings.Location, stop);
        var catalog = new BackupCatalog(settings, owner, stop);
        var readable = @namespace is null ? await catalog.ListDirectoriesAsync()
            : await BackupCatalog.DirectoriesOfAsync(
                client, await client.GetAsync<Namespace>(null, @namespace, stop), stop);
        var histories = await catalog.ReadAsync(readable, claim);
        var namespaces = await client.ListAsync<Namespace>(ListQuery.All, stop);
        var existing = namespaces.Select(ClaimBackups.DirectoryOf).ToHashSet();
        var items = new List<BackupHistory>();
        foreach (var history in histories.OrderBy(one => one.Last))
        {
            var item = history.Describe() with { IsNamespaceGone = !existing.Contains(history.Directory) };
            items.Add(item with { Image = await catalog.ReadImageAsync(history) });
        }

        var writes = histories.SelectMany(history => history.Backups.Select(file => (file.Owner, file.Time))
            .Concat(history.Wal.Select(file => (file.Owner, file.Time))));
        return new([.. items]) { LastWriteOfOriginal = @namespace is null ? LastOfAncestors(writes, owner) : null };
    }

    private async Task<DateTimeOffset?> LastBackupOfOriginalAsync(
        BackupLocation location, BackupOwner owner, CancellationToken stop)
    {
        await RequireMountAsync(location, stop);
        if (configuration.ClusterOf(configuration.Setup) is null) return null;
        using var storage = location.Open();
        var names = (await storage.ListAsync(stop)).Select(file => BackupName.Parse(file.Name)).OfType<BackupName>();
        return LastOfAncestors(names.Select(name => (name.Owner, name.Time)), owner);
    }

    // An empty list would look as if the backups were lost.
    private async Task RequireMountAsync(BackupLocation location, CancellationToken stop)
    {
        var state = await directories.ReadAsync(location, stop);
        if (state.Fault is not (DirectoryFault.Mount or DirectoryFault.Hung)) return;
        throw ApiErrors.Internal("this server's backup directory lacks its mount, or does not respond; an "
            + "administrator finds the remedy with `controlplane doctor`");
    }

    private static DateTimeOffset? LastOfAncestors(
        IEnumerable<(string Owner, DateTimeOffset Time)> writes, BackupOwner owner) =>
        writes.Where(write => owner.Ancestors.Contains(write.Owner)).Max(write => (DateTimeOffset?)write.Time);
}
