using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Tests.Replica.Hosting;

/// <summary>Members that are emptied, reverted, renumbered or copied, on real disks and loopback.</summary>
public sealed class HostIdentityTests
{
    [Fact]
    public async Task An_emptied_first_member_founds_no_cluster_unless_it_never_had_a_peer_or_is_told_to()
    {
        var isNew = false;
        await using var group = await HostGroup.StartAsync(1, options => options with
        {
            IsNewCluster = isNew,
            JoinTimeout = TimeSpan.Zero,
            RecordPath = $"{options.DataDirectory}.json",
        });
        await EmptyAsync();
        await group.StartAsync(0);
        var (name, address) = group.Reserve();
        await group[0].AddLearnerAsync(name, address, CancellationToken.None);
        await EmptyAsync();

        var rejection = await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => group.StartAsync(0));
        Assert.Contains("is empty, but this host has been the member s0", rejection.Message);
        Assert.Contains("controlplane setup --replace-server", rejection.Message);
        isNew = true;
        await group.StartAsync(0);

        async Task EmptyAsync()
        {
            await group.StopAsync(0);
            group.Wipe(0);
        }
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task An_emptied_first_member_joins_the_servers_that_it_remembers()
    {
        await using var group = await HostGroup.StartAsync(
            1, options => options with { IsNewCluster = false, RecordPath = $"{options.DataDirectory}.json" });
        await group.PutCommittedAsync(0, "a", "1");
        await group.GrowAsync();
        await group.GrowAsync();
        var former = group.Member(0);
        await group.StopAsync(0);
        group.Wipe(0);
        var rejection = await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => group.StartAsync(0));
        Assert.Contains("the data of member s0 is gone", rejection.Message);

        var leader = await group.LeaderAsync();
        await group.UntilAsync(
            "the loss to be listed", () => group[1].Members.Concat(group[2].Members).Any(one => one.HasLostData));
        Assert.IsType<MembershipOutcome.Done>(await group[leader].RemoveAsync(former.Id, CancellationToken.None));
        await group[leader].AddLearnerAsync("s0", former.PeerAddress, CancellationToken.None);
        await group.UntilAsync("the new member", () => group[1].Members.Count == 3 && group[2].Members.Count == 3);
        await group[3 - leader].ReadAsync(CancellationToken.None);
        await group.StartAsync(0);
        await group.UntilAsync("it to catch up", () => HostGroup.Value(group[0].Latest, "a") == "1");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_follower_with_an_earlier_disk_is_treated_as_if_it_had_lost_its_disk()
    {
        await using var group = await StartAsync();
        var leader = await group.LeaderAsync();
        var reverted = (leader + 1) % 3;
        await group.StopAsync(reverted);
        var earlier = group.Copy(reverted);
        await group.StartAsync(reverted);
        await group.PutCommittedAsync(reverted, "b", "2");
        await group.UntilAsync("its acknowledgment",
            () => group.Member(reverted, leader).MatchIndex == group.Member(leader, leader).MatchIndex);
        await group.StopAsync(reverted);
        group.Wipe(reverted);
        Directory.Move(earlier, group.DataDirectory(reverted));

        await group.StartAsync(reverted);
        Assert.Contains("lacks entries that it has acknowledged", await group[reverted].Expelled.OrTimeoutAsync());
        await group.StopAsync(reverted);
        await group.StartAsync(reverted);
        Assert.Contains("different disk ID", await group[reverted].Expelled.OrTimeoutAsync());
        await group.PutCommittedAsync(leader, "c", "3");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_member_that_sends_but_gets_no_log_is_stalled_for_every_server()
    {
        await using var group = await StartAsync();
        var leader = await group.LeaderAsync();
        var stalled = (leader + 1) % 3;
        var healthy = (leader + 2) % 3;
        await group.StopAsync(stalled);
        group.Move(stalled);
        await group.StartAsync(stalled);
        await group.PutCommittedAsync(leader, "b", "2");

        await group.UntilAsync(
            "the stall", () => group.Member(stalled, leader).IsStalled && group.Member(stalled, healthy).IsStalled);
        Assert.Contains("Connection refused", group.Member(stalled, leader).DialError);
        Assert.False(group.Member(healthy, leader).IsStalled);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task All_members_get_new_addresses_and_then_two_swap_theirs()
    {
        await using var group = await StartAsync();
        for (var index = 0; index < 3; index++) await group.StopAsync(index);
        var first = group.RequestMove(0);
        string[] addresses = [first, group.RequestMove(1, null, first), group.RequestMove(2, null, first)];
        await group.StartAsync(0);
        await group.StartAsync(1);
        await group.UntilAsync("the first to accept", () => group.Member(0, 1).Move == MoveState.None);
        Assert.Equal(MoveState.Pending, group.Member(2, 1).Move);
        Assert.Null(group[1].Leadership.Leader);
        await group.StartAsync(2);
        await AssertRecordedAsync(group, addresses);

        await group.StopAsync(1);
        await group.StopAsync(2);
        addresses = [first, group.RequestMove(1, addresses[2]), group.RequestMove(2, addresses[1])];
        await group.StartAsync(1);
        await group.StartAsync(2);
        await AssertRecordedAsync(group, addresses);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_copy_moves_only_while_its_original_is_silent_which_is_then_refused()
    {
        await using var group = await StartAsync();
        await group.StopAsync(0);
        var options = group.Options(0) with
        {
            DataDirectory = group.Copy(0),
            PeerListen = $"127.0.0.1:{Scratch.FreePorts(1)[0]}",
        };
        await group.StartAsync(0);
        await group.PutCommittedAsync(0, "b", "2");
        await group[1].ReadAsync(CancellationToken.None);
        await group.UntilAsync(
            "the original", () => group.Member(0, 1).SilentTicks + group.Member(0, 2).SilentTicks < 9);
        StoppedMember.RequestMove(options.DataDirectory, options.PeerListen, [], false, DateTimeOffset.UnixEpoch);
        await using var copy = await ReplicaHost.OpenAsync(options, CancellationToken.None);
        await group.UntilAsync("both to object", () => copy.Members.Count(one => one.Move == MoveState.Contested) == 2);
        Assert.Null(copy.Leadership.Leader);

        await group.StopAsync(0);
        await group.UntilAsync("the copy to catch up", () => HostGroup.Value(copy.Latest, "b") == "2");
        await group.StartAsync(0);
        await group.UntilAsync("the refusal", () => group[0].Members.Any(one => one.Move == MoveState.Contested));
    }

    [Fact]
    public async Task A_forced_cluster_has_the_address_of_a_move_that_no_quorum_has_recorded()
    {
        await using var group = await HostGroup.StartAsync(1);
        await group.PutCommittedAsync(await group.LeaderAsync(), "a", "1");
        await group.StopAsync(0);
        var address = group.RequestMove(0);

        var forced = ForcedCluster.Create(group.DataDirectory(0), "s0", null, DateTimeOffset.UnixEpoch);
        Assert.Equal(address, forced.PeerAddress);
    }

    private static async Task<HostGroup> StartAsync()
    {
        var group = await HostGroup.StartAsync(3, options => options with { ElectionTicks = 20 });
        await group.PutCommittedAsync(await group.LeaderAsync(), "a", "1");
        await group.UntilAsync("all to know the disks",
            () => Enumerable.Range(0, 3).All(index => group[index].Members.All(member => member.HasStarted)));
        return group;
    }

    private static async Task AssertRecordedAsync(HostGroup group, string[] addresses)
    {
        await group.UntilAsync("the addresses", () => Enumerable.Range(0, 3).All(index =>
            group[index].Members.OrderBy(one => one.Name).Select(one => one.PeerAddress).SequenceEqual(addresses)
            && group[index].Members.All(one => one.Move == MoveState.None)));
        await group.PutCommittedAsync(await group.LeaderAsync(), "b", "2");
        Assert.Equal("1", HostGroup.Value(await group[2].ReadAsync(CancellationToken.None), "a"));
    }
}
