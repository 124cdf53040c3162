using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>Does <c>member add</c> and <c>member promote</c> for this host's server. Both can be repeated.</summary>
/// <param name="cluster">An administrator's connection.</param>
internal sealed class ServerMembership(SetupState host, Cluster cluster, Terminal terminal, TimeSpan timeout)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    // A server that has just started lists the others as unreachable until they have connected to it.
    private static readonly TimeSpan PartnerWait = TimeSpan.FromSeconds(15);

    /// <summary>A server of this release upgrades a cluster that it joins, and so needs the same approval.</summary>
    public async Task RequireApprovalAsync(bool isAccepted, CancellationToken stop)
    {
        var accepted = await Retries.WhileAsync(TryAsync, MemberApi.MayBeTemporary, RetryInterval, timeout, stop);
        foreach (var line in accepted) terminal.Out.WriteLine(line);

        async Task<List<string>> TryAsync()
        {
            var listing = await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop);
            return await UpgradeApproval.RequireAsync(listing, cluster, isAccepted, stop);
        }
    }

    /// <summary>Adds the server as a learner, once it is known to reach the others.</summary>
    /// <param name="hasNode">Whether the Node of its name is its own, as when only its server is replaced.</param>
    /// <returns>The value of its <c>--join</c>.</returns>
    public Task<string> AddAsync(bool hasNode, CancellationToken stop) =>
        Retries.WhileAsync(() => TryAddAsync(hasNode, stop), MemberApi.MayBeTemporary, RetryInterval, timeout, stop);

    /// <summary>Removes this host's stopped server. Its image blobs stay, for the server that replaces it.</summary>
    public async Task RemoveAsync(ListedMember own, CancellationToken stop)
    {
        // After a timeout, the member may already be gone.
        var path = $"members/{own.Id}{MemberApi.QueryOf(isForced: true)}";
        await Retries.WhileAsync(
            () => MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Delete, path, null, stop).OrNullIfNotFound(),
            IsTemporary, RetryInterval, timeout, stop);
        terminal.Out.WriteLine($"Removed the member {own.Id} of {own.Name}");
    }

    /// <summary>Records a stopped server's new peer address, through any other that has a quorum.</summary>
    public async Task UpdateAddressAsync(string memberId, CancellationToken stop)
    {
        try
        {
            await Retries.WhileAsync(TryAsync, IsTemporary, RetryInterval, timeout, stop);
        }
        catch (Exception failure) when (IsTemporary(failure))
        {
            throw new UserException($"the cluster has not recorded the new address: {failure.Message}. Start "
                + "the other servers, and run this command again");
        }

        Task<ListedMember> TryAsync() => MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Put,
            $"members/{memberId}", new MemberRequest(PeerAddress: host.PeerAddress), stop);
    }

    /// <summary>Promotes the server once it has caught up, unless it has to wait for a third.</summary>
    public async Task PromoteAsync(CancellationToken stop)
    {
        var started = TimeProvider.System.GetTimestamp();
        try
        {
            await Retries.WhileAsync(
                () => TryPromoteAsync(TimeProvider.System.GetElapsedTime(started) < PartnerWait, stop),
                MemberApi.MayBeTemporary, RetryInterval, timeout + PartnerWait, stop);
        }
        catch (ApiException rejection) when (MemberApi.MayBeTemporary(rejection))
        {
            throw new UserException($"{host.Name} is not promoted yet: {rejection.Message}. Run this command again");
        }
    }

    /// <summary>
    /// Returns the learners to promote, in order. Two voters stop when either fails, so the second and the third are
    /// promoted together. The caller's own is last, so that its next run completes an interrupted pair. Pure.
    /// </summary>
    /// <param name="waitsForPartner">Whether an unreachable learner may still turn out to be running.</param>
    /// <exception cref="ApiException">409 if one of them has not caught up.</exception>
    internal static List<ListedMember> LearnersToPromote(
        IReadOnlyList<ListedMember> members, ListedMember own, bool waitsForPartner)
    {
        if (!own.IsLearner) return [];
        if (own.State != ListedMember.Reachable) throw ApiErrors.NotNow($"{own.Name} is {own.State}");
        if (members.Count(member => !member.IsLearner) > 1) return [own];
        var partner = members.Where(one => one.IsLearner && one.Id != own.Id && one.State == ListedMember.Reachable)
            .MinBy(one => one.MissingBlobs ?? 0);
        if (partner is null)
        {
            var silent = members.FirstOrDefault(one => one.IsLearner && one.State == ListedMember.Unreachable);
            if (waitsForPartner && silent is not null) throw ApiErrors.NotNow($"{silent.Name} is {silent.State}");
            return [];
        }

        List<ListedMember> pair = [partner, own];
        return pair.Find(one => one.MissingBlobs > 0) is { } behind
            ? throw ApiErrors.NotNow($"{behind.Name} lacks {behind.MissingBlobs} image blobs") : pair;
    }

    private static bool IsTemporary(Exception error) => error is IOException || MemberApi.MayBeTemporary(error);

    private async Task<string> TryAddAsync(bool hasNode, CancellationToken stop)
    {
        var listing = await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop);
        var own = listing.Members.FirstOrDefault(one => one.Name == host.Name || one.PeerAddress == host.PeerAddress);
        var isOfEarlierRun = own is { State: ListedMember.NotStarted }
            && own.Name == host.Name && own.PeerAddress == host.PeerAddress;
        if (own is not null && !isOfEarlierRun)
        {
            throw new UserException($"the cluster already has the server {own.Name} at {own.PeerAddress}. Choose "
                + "another --name or, if this host replaces it, run on a server: "
                + $"controlplane host remove {own.Name} --powered-off");
        }

        if (!hasNode && await cluster.Client.FindAsync<Node>(null, host.Name, stop) is not null)
        {
            throw new UserException($"the cluster already has the node {host.Name}. Choose another --name or, if "
                + $"this host replaces it, run on a server: controlplane host remove {host.Name} --powered-off");
        }

        foreach (var member in listing.Members.Where(one => one.State == ListedMember.Reachable))
        {
            await ProbeAsync(member, stop);
        }

        if (own is null)
        {
            var body = new MemberRequest(host.Name, host.PeerAddress);
            await MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Post, "members", body, stop);
            terminal.Out.WriteLine($"Added the server {host.Name} as a learner");
        }

        return MemberApi.JoinListOf(listing);
    }

    private async Task ProbeAsync(ListedMember member, CancellationToken stop)
    {
        try
        {
            await PortProbe.ReachAsync(new($"tcp://{member.PeerAddress}"), "replication", stop);
        }
        catch (UserException)
        {
            // No firewall is to blame if it has died since it was listed.
            var members = (await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop)).Members;
            if (members.Any(one => one.Id == member.Id && one.State == ListedMember.Reachable)) throw;
        }
    }

    private async Task<ListedMember> TryPromoteAsync(bool waitsForPartner, CancellationToken stop)
    {
        var members = (await MemberApi.ListAsync(cluster, terminal, withBlobs: true, stop)).Members;
        var own = members.FirstOrDefault(member => member.Name == host.Name)
            ?? throw ApiErrors.NotNow($"the cluster has no server {host.Name}");
        var learners = LearnersToPromote(members, own, waitsForPartner);
        if (own.IsLearner && learners.Count == 0)
        {
            terminal.Out.WriteLine($"{host.Name} stays a learner until a third server joins, because a cluster of two "
                + "voters stops when either fails");
        }

        foreach (var learner in learners)
        {
            await MemberApi.PromoteAsync(cluster, terminal, learner.Id, TimeSpan.Zero, isForced: false, stop);
            terminal.Out.WriteLine($"Promoted {learner.Name} to a voter");
        }

        return own;
    }
}
