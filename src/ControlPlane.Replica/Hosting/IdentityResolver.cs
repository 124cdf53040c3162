using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Determines a starting member's identity: from its data directory or, if that is empty, from the options (a new
/// cluster) or from other members.
/// </summary>
internal static class IdentityResolver
{
    private static readonly TimeSpan QueryRetryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Reads the identity, or obtains and persists it. Durable on completion.</summary>
    /// <exception cref="ArgumentException">
    /// The options specify neither an initial cluster nor members to join.
    /// </exception>
    /// <exception cref="UnusableDataDirectoryException">
    /// The directory belongs to another member, or the cluster rejects this one.
    /// </exception>
    public static async Task<ClusterIdentity> FindAsync(
        ReplicaOptions options, MemberStorage storage, IStorageDirectory directory, CancellationToken cancellationToken)
    {
        if (storage.Identity is { } found) return Reopen(options, found, storage, directory);
        // The disk ID identifies the directory, not the member. A new directory for the same name gets a new ID.
        var diskId = (ulong)Random.Shared.NextInt64(1, long.MaxValue);
        ClusterIdentity created;
        var others = options.InitialCluster.Where(member => member.Name != options.Name).ToList();
        if (!options.IsNewCluster && options.RecordPath is { } path && MemberRecord.Read(path) is { } record)
        {
            created = await RejoinAsync(options, record, others, diskId, cancellationToken);
        }
        else if (options.InitialCluster.Count > 0 && (options.IsNewCluster || others.Count == 0))
        {
            created = ClusterIdentity.Of(options.Name, options.InitialCluster);
        }
        else if (others.Count > 0) created = await WaitForClusterAsync(options, others, diskId, cancellationToken);
        else if (options.Join.Count > 0) created = await QueryAsync(
            options, options.Join, diskId, null, cancellationToken);
        else
        {
            throw new ArgumentException(
                $"the member '{options.Name}' has no data yet: specify the initial cluster, or members of the " +
                "cluster that it was added to");
        }

        created = created with { Self = created.Self with { DiskId = diskId }, IsNew = true };
        // Write this first, because the identity file marks the directory as initialized.
        InitialConfigurationFile.Write(directory, created.Initial);
        created.Claim(storage, directory.Path);
        return created;
    }

    /// <summary>Asks for the identity of a host that has been a member. Never creates a cluster.</summary>
    /// <param name="founders">The other members of the initial cluster.</param>
    private static async Task<ClusterIdentity> RejoinAsync(
        ReplicaOptions options, MemberRecord record, List<PeerAddress> founders, ulong diskId,
        CancellationToken cancellationToken)
    {
        var existing = options with { RequiresExistingCluster = true };
        List<PeerAddress> peers =
            [.. founders.Concat(options.Join).Concat(record.Peers).DistinctBy(peer => peer.Address)];
        if (founders.Count > 0) return await WaitForClusterAsync(existing, peers, diskId, cancellationToken);
        var loss = $"{options.DataDirectory} is empty, but this host has been the member {options.Name}";
        var anew = $"To create a new, empty cluster instead, delete {options.RecordPath}";
        if (peers.Count == 0)
        {
            throw new UnusableDataDirectoryException($"{loss}. Mount its disk, or restore a backup, on a host from "
                + $"`setup` with `controlplane setup --replace-server --restore BACKUP --identity KEY`. {anew}");
        }

        try
        {
            return await QueryAsync(existing, peers, diskId, null, cancellationToken);
        }
        catch (UnusableDataDirectoryException failure) when (
            failure.InnerException is not RejectedException { IsFinal: true })
        {
            throw new UnusableDataDirectoryException(
                $"{loss}, and {failure.Message}. {ReplacementAdvice.For(options.Name)}", failure);
        }
    }

    private static ClusterIdentity Reopen(
        ReplicaOptions options, MemberIdentity found, MemberStorage storage, IStorageDirectory directory)
    {
        var initial = InitialConfigurationFile.Read(directory);
        if (options.InitialCluster.Count > 0 && (initial is null || IsFoundingMember(found, initial))
            && !NamesAllOf(options.InitialCluster, initial))
        {
            ClusterIdentity.Of(options.Name, options.InitialCluster).Claim(storage, directory.Path);
            initial ??= ClusterIdentity.Of(options.Name, options.InitialCluster).Initial;
        }

        if (found.Name != options.Name)
        {
            throw new UnusableDataDirectoryException(
                $"the data directory {directory.Path} belongs to member '{found.Name}', not to '{options.Name}'; " +
                "start with that name, or use another directory");
        }

        if (initial is null && storage.Snapshot is null)
        {
            throw new ArgumentException(
                $"the data directory {directory.Path} does not record the cluster's initial members: " +
                "specify the same initial cluster as on the first start");
        }

        initial ??= Codecs.EntryCodec.DecodeConfiguration(storage.Snapshot!.Configuration);
        if (found.DiskId == 0)
        {
            found = found with { DiskId = (ulong)Random.Shared.NextInt64(1, long.MaxValue) };
            storage.SetIdentity(found);
        }

        return new ClusterIdentity(found, initial);
    }

    // True for a founding member, whose name is part of the cluster ID. Other members joined later or were restored
    // under a new cluster ID.
    private static bool IsFoundingMember(MemberIdentity found, Configuration initial) =>
        initial.IsVoter(new ReplicaId(found.MemberId))
            && ClusterIdentity.IdOf(initial.Voters.Select(voter => voter.Name)) == found.ClusterId;

    // The list may have grown with the cluster. The stored identity takes precedence.
    private static bool NamesAllOf(IReadOnlyList<PeerAddress> list, Configuration? initial) =>
        initial is not null && initial.Voters.All(voter => list.Any(member => member.Name == voter.Name));

    /// <summary>Queries the other initial members, and meanwhile reports to them that this member is empty.</summary>
    private static async Task<ClusterIdentity> WaitForClusterAsync(
        ReplicaOptions options, IReadOnlyList<PeerAddress> others, ulong diskId, CancellationToken cancellationToken)
    {
        var connector = ConnectorOf(options, diskId);
        var address = options.PeerListen ?? options.InitialCluster.First(member => member.Name == options.Name).Address;
        await using var listener =
            new PeerListener(connector, address, options.TimeProvider, options.Logger, (_, _, _) => Task.CompletedTask);
        return await QueryAsync(
            options, others, diskId, problem => LogWaiting(options, others, problem), cancellationToken);
    }

    private static PeerConnector ConnectorOf(ReplicaOptions options, ulong diskId) => new(
        new MemberIdentity(Guid.Empty, 0, options.Name), new PeerInfo(options.Name, diskId, options.Level),
        options.PeerAdvertise ?? options.PeerListen ?? "", options.Tls, allowList: null)
    {
        Rejection = EmptyResponse(options.Name, options),
    };

    // A server with another name or initial cluster has another response, and so does not count as empty.
    private static HelloResponse EmptyResponse(string name, ReplicaOptions options) =>
        HelloResponse.Empty(name, options.InitialCluster.Select(member => member.Name));

    private static void LogWaiting(
        ReplicaOptions options, IReadOnlyList<PeerAddress> others, string problem) => options.Logger.LogWarning(
        "waiting: {Directory} is empty, and no other server of the cluster has identified {Name} ({Problem}). Start " +
        "{Others}. To create a new cluster without them, start one server, only this once, with " +
        "--initial-cluster-state new",
        options.DataDirectory, options.Name, problem, string.Join(" and ", others.Select(member => member.Name)));

    /// <summary>
    /// Queries the peers in order until one knows this member, or until all initial members are empty.
    /// </summary>
    /// <param name="options">This member's settings.</param>
    /// <param name="peers">The members to query.</param>
    /// <param name="diskId">The ID of the new data directory.</param>
    /// <param name="waiting">
    /// If set, retries indefinitely and is called with each new failure reason. If null, gives up after
    /// <see cref="ReplicaOptions.JoinTimeout"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    private static async Task<ClusterIdentity> QueryAsync(
        ReplicaOptions options, IReadOnlyList<PeerAddress> peers, ulong diskId, Action<string>? waiting,
        CancellationToken cancellationToken)
    {
        var connector = ConnectorOf(options, diskId);
        var deadline = options.TimeProvider.GetUptime() + options.JoinTimeout;
        var lastProblem = "";
        while (true)
        {
            Exception? problem = null;
            var emptyCount = 0;
            foreach (var peer in peers)
            {
                try
                {
                    var response = await QueryAsync(connector, peer.Address, cancellationToken);
                    return new ClusterIdentity(
                        new MemberIdentity(response.ClusterId, response.Member.Value, options.Name), response.Group);
                }
                catch (RejectedException rejected) when (rejected.IsFinal)
                {
                    throw new UnusableDataDirectoryException(rejected.Message, rejected);
                }
                catch (RejectedException rejected) when (rejected.Response == EmptyResponse(peer.Name, options))
                {
                    emptyCount++;
                }
                catch (Exception error) when (error is IOException or InvalidDataException
                    || (error is OperationCanceledException && !cancellationToken.IsCancellationRequested))
                {
                    // Prefer a rejection to a connection error, because it is more informative.
                    if (problem is not RejectedException)
                    {
                        problem = error is OperationCanceledException
                            ? new IOException($"{peer.Address} does not respond")
                            : error;
                    }
                }
            }

            if (emptyCount == peers.Count && !options.RequiresExistingCluster)
            {
                options.Logger.LogInformation("all servers of the initial cluster are empty; creating a new cluster");
                return ClusterIdentity.Of(options.Name, options.InitialCluster);
            }

            problem ??= new IOException("all are empty, and --initial-cluster-state is existing");
            if (waiting is not null && problem.Message != lastProblem) waiting(lastProblem = problem.Message);
            if (waiting is null && options.TimeProvider.GetUptime() >= deadline)
            {
                throw new UnusableDataDirectoryException($"cannot join: {problem.Message}", problem);
            }

            await Task.Delay(QueryRetryDelay, options.TimeProvider, cancellationToken);
        }
    }

    private static async Task<JoinResponse> QueryAsync(
        PeerConnector connector, string address, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(QueryTimeout);
        await using var stream = await connector.ConnectAsync(address, default, ConnectionKind.Join, timeout.Token);
        return JoinResponse.Decode(
            await Codecs.Frame.ReadAsync(stream, timeout.Token)
                ?? throw new IOException($"{address} closed the connection without a response"));
    }
}
