using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;

namespace ControlPlane.Tests.Replica.Hosting;

/// <summary>Tests membership changes on real disks and loopback.</summary>
public sealed class MembershipTests
{
    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_single_member_grows_to_three_and_continues_without_the_first()
    {
        await using var group = await HostGroup.StartAsync(1);
        for (var i = 0; i < 20; i++) await group.PutCommittedAsync(0, $"k{i}", "1");
        await group.GrowAsync();
        await group.GrowAsync();
        Assert.Equal(["s0", "s1", "s2"], group[0].Members.Select(member => member.Name).Order());
        Assert.Equal(
            group[0].Members.Select(member => member.Id).ToHashSet(),
            group[2].Members.Select(member => member.Id).ToHashSet());
        // A member with a stored identity does not query its peers again.
        await group.StopAsync(1);
        await group.StartAsync(1);
        var removed = group.Member(0).Id;
        // Until the leader has contact with the restarted member, it assumes that the removal would lose quorum.
        await group.UntilAsync(
            "the removal",
            () =>
                group[2].RemoveAsync(removed, CancellationToken.None).GetAwaiter()
                    .GetResult() is MembershipOutcome.Done);
        Assert.Contains("was removed from the cluster", await group[0].Expelled);
        await group.StopAsync(0);
        await group.LeaderAsync();
        await group.PutCommittedAsync(1, "after", "1");
        Assert.Equal(21, (await group[2].ReadAsync(CancellationToken.None)).KeyCount);
        // It learns of its removal from its own log or from a peer's rejection.
        await group.StartAsync(0);
        Assert.Contains("was removed from the cluster", await group[0].Expelled);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_member_that_missed_a_change_catches_up_from_an_unknown_leader()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        var asleep = (leader + 1) % 3;
        await group.UntilAsync(
            "all to have written down their disks", () => group[leader].Members.All(member => member.HasStarted));
        await group.StopAsync(asleep);
        var newcomer = await group.GrowAsync(leader);
        await group.UntilAsync(
            "the newcomer to be heard", () => group.Member(newcomer, leader).UnreachableSince is null);
        await group.MoveLeaderAsync(leader, newcomer);
        await group.PutCommittedAsync(newcomer, "after", "1");
        await group.StartAsync(asleep);
        await group.UntilAsync("the sleeper to catch up", () => HostGroup.Value(group[asleep].Latest, "after") == "1");
        Assert.Equal(newcomer, await group.LeaderAsync());
    }

    [Fact]
    public async Task A_learner_is_promoted_only_when_it_has_caught_up()
    {
        await using var group = await HostGroup.StartAsync(1);
        var (name, address) = group.Reserve();
        var added = Assert.IsType<MembershipOutcome.Done>(
            await group[0].AddLearnerAsync(name, address, CancellationToken.None));
        Assert.Equal(MemberRole.Learner, added.Member.Role);
        var early = Assert.IsType<MembershipOutcome.Rejected>(
            await group[0].PromoteAsync(added.Member.Id, CancellationToken.None));
        Assert.Equal((MembershipProblem.LearnerNotReady, "s1 has not started yet"), (early.Problem, early.Reason));
        await group.StartAsync(1);
        await group.PromoteWhenReadyAsync(0, 1);
        var again = Assert.IsType<MembershipOutcome.Rejected>(
            await group[0].PromoteAsync(added.Member.Id, CancellationToken.None));
        Assert.Equal(MembershipProblem.NotALearner, again.Problem);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task Leadership_can_be_transferred_through_any_member()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        var asked = (leader + 1) % 3;
        var target = (leader + 2) % 3;
        await group.UntilAsync(
            "the followers to be heard", () => group.Member(target, leader).UnreachableSince is null);
        Assert.Equal($"s{target}", (await group.MoveLeaderAsync(asked, target)).Member.Name);
        Assert.Equal(target, await group.LeaderAsync());
        Assert.IsType<MembershipOutcome.Done>(await group[target].MoveLeaderAsync(null, CancellationToken.None));
        Assert.NotEqual(target, await group.LeaderAsync());
        var rejected = await group[0].MoveLeaderAsync(new MemberId(7), CancellationToken.None);
        Assert.Equal(MembershipProblem.NoSuchMember, Assert.IsType<MembershipOutcome.Rejected>(rejected).Problem);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_removal_that_would_lose_the_quorum_is_rejected_and_the_dead_member_is_shown_as_such()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        var dead = (leader + 1) % 3;
        var alive = (leader + 2) % 3;
        await group.UntilAsync(
            "all to have written down their disks", () => group[leader].Members.All(member => member.HasStarted));
        await group.StopAsync(dead);
        // Let the stopped member's last messages arrive first: a late one would make it appear reachable again.
        await group.PutCommittedAsync(alive, "a", "0");
        await group.UntilAsync(
            "the silence to be noticed",
            () => group.Member(dead, leader).UnreachableSince is not null
                && group.Member(dead, alive).UnreachableSince is not null);
        Assert.Null(group.Member(alive, leader).UnreachableSince);
        var rejected = await group[alive].RemoveAsync(group.Member(alive, leader).Id, CancellationToken.None);
        Assert.Equal(MembershipProblem.WouldLoseQuorum, Assert.IsType<MembershipOutcome.Rejected>(rejected).Problem);
        Assert.Contains($"s{dead} cannot be reached", ((MembershipOutcome.Rejected)rejected).Reason);
        Assert.IsType<MembershipOutcome.Done>(
            await group[alive].RemoveAsync(group.Member(dead, leader).Id, CancellationToken.None));
        await group.PutCommittedAsync(alive, "a", "1");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_wiped_member_is_rejected_until_it_is_removed_and_added_again()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        var wiped = (leader + 1) % 3;
        await group.PutCommittedAsync(leader, "a", "1");
        await group.UntilAsync(
            "all to have written down their disks", () => group[leader].Members.All(member => member.HasStarted));
        await group.StopAsync(wiped);
        group.Wipe(wiped);
        await group.StartAsync(wiped);
        Assert.Contains($"the data of member s{wiped} is gone", await group[wiped].Expelled);
        await group.UntilAsync(
            "the others to say so too",
            () => group.Notices.Any(
                line => line.StartsWith($"s{leader}:") && line.Contains($"the data of member s{wiped} is gone")));
        await group.StopAsync(wiped);
        Assert.IsType<MembershipOutcome.Done>(
            await group[leader].RemoveAsync(group.Member(wiped, leader).Id, CancellationToken.None));
        var grown = await group.GrowAsync(leader);
        Assert.Equal("1", HostGroup.Value(await group[grown].ReadAsync(CancellationToken.None), "a"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task One_member_bootstraps_the_cluster_and_the_others_wait_for_it()
    {
        await using var group = await HostGroup.StartAsync(
            0, options => options with { IsNewCluster = options.Name == "s2" }, 3);
        var waiting = new[] { group.StartAsync(0), group.StartAsync(1) };
        await group.UntilAsync(
            "both to say so",
            () => group.Notices.Count(line => line.Contains("with --initial-cluster-state new")) >= 2);
        Assert.All(waiting, start => Assert.False(start.IsCompleted));
        await group.StartAsync(2);
        await Task.WhenAll(waiting);
        await group.PutCommittedAsync(await group.LeaderAsync(), "a", "1");
        Assert.Equal(3, group[0].Members.Count);
    }

    [Fact]
    public async Task Members_that_are_all_reachable_and_empty_form_the_cluster()
    {
        await using var group = await HostGroup.StartAsync(0, options => options with { IsNewCluster = false }, 3);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(group.StartAsync)).OrTimeoutAsync();
        await group.PutCommittedAsync(await group.LeaderAsync(), "a", "1");
        Assert.Equal(3, group[0].Members.Count);
    }

    [Theory]
    [InlineData(true, "all are empty, and --initial-cluster-state is existing")]
    [InlineData(false, "s1 is empty too and waits for the cluster of other, s0, s1")]
    public async Task Empty_members_keep_waiting_if_configured_to_or_if_their_lists_differ(
        bool isExisting, string reason)
    {
        await using var group = await HostGroup.StartAsync(0, options => options with
        {
            IsNewCluster = false,
            RequiresExistingCluster = isExisting,
            InitialCluster = isExisting || options.Name == "s0" ? options.InitialCluster
                : [.. options.InitialCluster, new PeerAddress("other", options.InitialCluster[0].Address)],
        }, 2);
        using var stop = new CancellationTokenSource();
        var starts = Enumerable.Range(0, 2).Select(i => ReplicaHost.OpenAsync(group.Options(i), stop.Token)).ToList();
        await group.UntilAsync("the reason to be logged", () => group.Notices.Any(line => line.Contains(reason)));
        await stop.CancelAsync();
        foreach (var start in starts) await Assert.ThrowsAnyAsync<OperationCanceledException>(() => start);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_majority_that_lost_its_disks_does_not_begin_an_empty_cluster()
    {
        var isNew = true;
        await using var group = await HostGroup.StartAsync(3, options => options with { IsNewCluster = isNew });
        var leader = await group.LeaderAsync();
        await group.PutCommittedAsync(leader, "a", "1");
        await group.UntilAsync(
            "all to have read who has which disk",
            () => Enumerable.Range(0, 3).All(index => group[index].Members.All(member => member.HasStarted)));
        for (var index = 0; index < 3; index++) await group.StopAsync(index);
        isNew = false;
        group.Wipe(0);
        group.Wipe(1);
        var emptied = new[] { group.StartAsync(0), group.StartAsync(1) };
        await group.UntilAsync(
            "both to say so",
            () => group.Notices.Count(
                line => line.Contains("is empty, and no other server of the cluster has identified")) >= 2);
        Assert.All(emptied, start => Assert.False(start.IsCompleted));
        // The member that was down returns with its data.
        await group.StartAsync(2);
        foreach (var start in emptied)
        {
            Assert.Contains("is gone", (await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => start)).Message);
        }

        Assert.Null(group[2].Leadership.Leader);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_member_whose_address_changed_is_found_again()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        var moved = (leader + 1) % 3;
        await group.UntilAsync(
            "all to have written down their disks", () => group[leader].Members.All(member => member.HasStarted));
        await group.StopAsync(moved);
        var id = group.Member(moved, leader).Id;
        var taken = await group[leader]
            .UpdateAddressAsync(id, group.Member(leader, leader).PeerAddress, CancellationToken.None);
        Assert.Equal(MembershipProblem.AddressInUse, Assert.IsType<MembershipOutcome.Rejected>(taken).Problem);
        var elsewhere = group.Move(moved);
        Assert.Equal(
            elsewhere,
            Assert.IsType<MembershipOutcome.Done>(
                await group[leader].UpdateAddressAsync(id, elsewhere, CancellationToken.None)).Member.PeerAddress);
        await group.StartAsync(moved);
        await group.PutCommittedAsync(leader, "a", "1");
        await group.UntilAsync("the moved member to follow", () => HostGroup.Value(group[moved].Latest, "a") == "1");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task The_version_floor_rises_when_all_members_support_it_and_an_older_binary_is_rejected()
    {
        const int older = VersionLevel.Current + 1, newer = older + 1;
        var levels = new[] { older, older, older };
        await using var group = await HostGroup.StartAsync(
            3, options => options with { Level = levels[options.Name[1] - '0'] });
        var leader = await group.LeaderAsync();
        await group.UntilAsync("the floor that needs no permission",
            () => group[leader].VersionFloor == VersionLevel.Previous);
        for (var index = 0; index < 3; index++) group[index].AllowedLevel = () => newer;
        await group.UntilAsync("the first floor", () => group[leader].VersionFloor == older);
        for (var index = 0; index < 3; index++)
        {
            await group.StopAsync(index);
            levels[index] = newer;
            await group.StartAsync(index);
            group[index].AllowedLevel = () => newer;
            await group.LeaderAsync();
            if (index == 2) break;
            // It reports earlier floors until it has applied its log.
            await group.UntilAsync("the floor on the member that came back", () => group[index].VersionFloor >= older);
            Assert.Equal(older, group[index].VersionFloor);
        }

        await group.UntilAsync(
            "the floor to rise everywhere",
            () => Enumerable.Range(0, 3).All(index => group[index].VersionFloor == newer));
        await group.StopAsync(1);
        levels[1] = older;
        var rejection = await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => group.StartAsync(1));
        Assert.Contains($"the cluster's version floor is {newer}, this binary supports {older}", rejection.Message);
    }

    [Fact]
    public async Task A_member_that_was_not_added_cannot_join()
    {
        await using var group = await HostGroup.StartAsync(
            1, options => options with { JoinTimeout = TimeSpan.FromMilliseconds(100) });
        group.Reserve();
        var rejection = await Assert.ThrowsAsync<UnusableDataDirectoryException>(() => group.StartAsync(1));
        Assert.Contains(
            "no member s1 was added to this cluster; first run `controlplane member add s1", rejection.Message);
    }
}
