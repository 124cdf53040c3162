using ControlPlane.Replica.Core;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.Tests.Replica.Core;

/// <summary>
/// Tests lease expiry on one or more members without Raft. Every member applies what the test commits.
/// </summary>
public sealed class LeaseExpirerTests
{
    private static readonly ReplicaCoreOptions Options = ReplicaCoreOptions.Default with
    {
        TicksPerSecond = 10,
        LeaseExpiriesPerTickMax = 3,
        LeaseCheckpointTicks = 100,
        LeaseGraceTicks = 20,
    };
    private static readonly LeaseId One = new(1);

    [Fact]
    public void A_lease_expires_after_its_ttl_and_never_before()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 5));

        Assert.Equal(52, member.TicksUntil<ExpireLeases>());
        Assert.Equal(TimeSpan.Zero, member.Expirer.Remaining(One));
    }

    [Fact]
    public void Revoked_leases_leave_the_queue_long_before_their_deadline()
    {
        var member = new Member();
        for (var number = 1; number <= 20_000; number++)
        {
            member.Apply(new GrantLease(new LeaseId(number), 86_400));
            if (number > 10) member.Apply(new RevokeLease(new LeaseId(number)));
        }

        Assert.InRange(member.Expirer.QueuedCount, 10, 3_000);
        Assert.Equal(TimeSpan.FromSeconds(86_400.2), member.Expirer.Remaining(new LeaseId(10)));
    }

    [Fact]
    public void A_renewal_restores_the_full_ttl()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 5));
        for (var round = 0; round < 10; round++)
        {
            Assert.Null(member.Ticks(40));
            member.Apply(new RenewLeases([One]));
        }

        Assert.Equal(52, member.TicksUntil<ExpireLeases>());
    }

    [Fact]
    public void An_expiry_that_races_with_a_renewal_has_no_effect()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 5));
        var expiry = member.NextOf<ExpireLeases>();

        member.Apply(new RenewLeases([One]));
        member.Apply(expiry);

        Assert.NotNull(member.Store.View.GetLease(One));
        Assert.Equal(TimeSpan.FromSeconds(5.2), member.Expirer.Remaining(One));
    }

    [Fact]
    public void A_stale_expiry_does_not_revoke_a_lease_that_was_granted_again()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 5));
        var expiry = member.NextOf<ExpireLeases>();

        member.Apply(new RevokeLease(One));
        member.Apply(new GrantLease(One, 5));
        member.Apply(expiry);

        Assert.NotNull(member.Store.View.GetLease(One));
    }

    [Fact]
    public void Only_a_leader_proposes_and_one_thing_at_a_time()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 1));

        Assert.Null(member.Ticks(50, isLeading: false));
        Assert.Equal(20, member.TicksUntil<ExpireLeases>() - 1);
        Assert.Null(member.Expirer.Tick(isLeading: true, isWaiting: true));
        // The proposal was lost, so the lease is proposed again.
        Assert.IsType<ExpireLeases>(member.Expirer.Tick(isLeading: true, isWaiting: false));
    }

    [Fact]
    public void A_new_leader_shortens_no_lease_and_gives_each_a_grace_period()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 10));
        member.Apply(new GrantLease(new LeaseId(2), 60));
        member.Ticks(99, isLeading: false);
        var before = member.Expirer.Remaining(new LeaseId(2));

        member.Ticks(1);

        Assert.Equal(TimeSpan.FromSeconds(2), member.Expirer.Remaining(One));
        Assert.Equal(before - TimeSpan.FromSeconds(0.1), member.Expirer.Remaining(new LeaseId(2)));
    }

    [Fact]
    public void Mass_expiry_is_rate_limited_per_tick()
    {
        var member = new Member();
        for (var lease = 1; lease <= 10; lease++) member.Apply(new GrantLease(new LeaseId(lease), 1));

        var counts = new List<int>();
        while (member.Store.View.Leases.Any())
        {
            var expiry = member.NextOf<ExpireLeases>();
            counts.Add(expiry.Leases.Length);
            member.Apply(expiry);
        }

        Assert.Equal([3, 3, 3, 1], counts);
    }

    [Fact]
    public void A_checkpointed_ttl_survives_a_restart_and_a_renewal_restores_the_full_ttl()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 60));
        member.Apply(new GrantLease(new LeaseId(2), 3));
        var checkpoint = member.NextOf<CheckpointLeases>(flush: true);
        member.Apply(checkpoint);

        Assert.Equal(51, member.Store.View.GetLease(One)!.RemainingSeconds);
        var restarted = new Member(member.Store.View);
        Assert.InRange(restarted.Expirer.Remaining(One)!.Value.TotalSeconds, 51, 51.2);
        Assert.True(restarted.Expirer.Remaining(One) >= member.Expirer.Remaining(One));

        restarted.Apply(new RenewLeases([One]));
        Assert.Equal(60, restarted.Store.View.GetLease(One)!.RemainingSeconds);
        Assert.Equal(TimeSpan.FromSeconds(60.2), restarted.Expirer.Remaining(One));
    }

    [Fact]
    public void A_checkpoint_from_before_a_renewal_is_void()
    {
        var member = new Member();
        member.Apply(new GrantLease(One, 60));
        var checkpoint = member.NextOf<CheckpointLeases>();

        member.Apply(new RenewLeases([One]));
        member.Apply(checkpoint);

        Assert.Equal(60, member.Store.View.GetLease(One)!.RemainingSeconds);
    }

    /// <summary>
    /// The reference model records each lease's last grant or renewal tick. No member may expire a lease before its TTL
    /// has elapsed since the first member applied that, regardless of lag, restarts or leader changes.
    /// </summary>
    [Fact]
    public void No_lease_expires_early_across_leader_changes()
    {
        for (var seed = 1; seed <= 60; seed++)
        {
            var random = new Random(seed);
            var log = new List<Command>();
            var committedAt = new List<int>();
            var members = Enumerable.Range(0, 3).Select(_ => new Member()).ToArray();
            var renewedAt = new Dictionary<LeaseId, (int Tick, int Seconds)>();
            var ended = 0;
            var leader = 0;
            for (var tick = 1; tick <= 1500; tick++)
            {
                var lease = new LeaseId(random.Next(1, 6));
                if (random.Next(15) == 0)
                {
                    Commit(random.Next(3) == 0 ? new GrantLease(lease, random.Next(1, 30)) : new RenewLeases([lease]));
                }

                if (random.Next(200) == 0) leader = random.Next(3);
                if (random.Next(300) == 0) members[random.Next(3)] = Restarted(log[..random.Next(log.Count + 1)]);
                for (var member = 0; member < 3; member++)
                {
                    // Followers lag, but the leader has applied everything.
                    if (member == leader || random.Next(10) == 0) members[member].CatchUp(log);
                    if (members[member].Tick(member == leader) is { } proposed && random.Next(5) > 0) Commit(proposed);
                }

                void Commit(Command command)
                {
                    log.Add(command);
                    committedAt.Add(tick);
                    if (command is GrantLease grant && members[leader].Store.View.GetLease(grant.Lease) is null)
                    {
                        renewedAt[grant.Lease] = (tick, (int)grant.TimeToLiveSeconds);
                    }

                    if (command is RenewLeases renew && renewedAt.TryGetValue(renew.Leases[0], out var known))
                    {
                        renewedAt[renew.Leases[0]] = (tick, known.Seconds);
                    }

                    members[leader].CatchUp(log);
                    foreach (var gone
                        in renewedAt.Keys.Where(id => members[leader].Store.View.GetLease(id) is null).ToList())
                    {
                        Assert.True(
                            tick - renewedAt[gone].Tick >= renewedAt[gone].Seconds * 10,
                            $"seed {seed}: lease {gone} ended at {tick}, renewed at {renewedAt[gone]}");
                        renewedAt.Remove(gone);
                        ended++;
                    }
                }
            }

            Assert.True(ended > 2, $"seed {seed}: only {ended} ended");
        }

        static Member Restarted(List<Command> log)
        {
            var member = new Member();
            member.CatchUp(log);
            // Restart with only what a snapshot contains, and no local countdowns.
            return new Member(member.Store.View, log.Count);
        }
    }

    private sealed class Member
    {
        private int _applied;

        public Member(StoreView? snapshot = null, int applied = 0)
        {
            _applied = applied;
            Store = snapshot is null
                ? new StoreState()
                : StoreState.Restore(snapshot.Head, snapshot.Range(default, null));
            Expirer.Restart(Store.View);
        }

        public StoreState Store { get; }

        public LeaseExpirer Expirer { get; } = new(Options);

        public void Apply(Command command)
        {
            Store.Apply(command);
            foreach (var lease in Store.TouchedLeases) Expirer.Track(lease, Store.View.GetLease(lease));
        }

        public void CatchUp(List<Command> log)
        {
            while (_applied < log.Count) Apply(log[_applied++]);
        }

        public Command? Tick(bool isLeading) => Expirer.Tick(isLeading, isWaiting: false);

        public Command? Ticks(int count, bool isLeading = true)
        {
            for (var tick = 0; tick < count; tick++)
            {
                if (Expirer.Tick(isLeading, isWaiting: false) is { } command) return command;
            }

            return null;
        }

        public int TicksUntil<T>()
            where T : Command
        {
            for (var tick = 1; ; tick++)
            {
                switch (Expirer.Tick(isLeading: true, isWaiting: false))
                {
                    case T: return tick;
                    case { } other: Apply(other); break;
                }

                Assert.True(tick < 10_000);
            }
        }

        public T NextOf<T>(bool flush = false)
            where T : Command
        {
            for (var tick = 1; tick < 10_000; tick++)
            {
                var command = Expirer.Tick(isLeading: true, isWaiting: false);
                if (command is T wanted) return wanted;
                if (command is not null && flush) Apply(command);
            }

            throw new InvalidOperationException("it never came");
        }
    }
}
