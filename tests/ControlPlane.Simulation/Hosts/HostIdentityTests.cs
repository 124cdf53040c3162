using System.Globalization;
using Xunit;

namespace ControlPlane.Simulation.Hosts;

/// <summary>
/// Simulates changing addresses, copied members and disks that go back in time (ADR 247). <c>SIMULATION_SEEDS=n</c>
/// runs that many seeds.
/// </summary>
public sealed class HostIdentityTests
{
    private static readonly int SeedCount =
        int.Parse(Environment.GetEnvironmentVariable("SIMULATION_SEEDS") ?? "15", CultureInfo.InvariantCulture);

    [Fact]
    public void Stale_copies_of_a_member_that_move_beside_it_elect_no_second_leader_and_lose_no_entry() =>
        ForEachSeed(world =>
        {
            var original = world.Random.Pick(world.Hosts);
            List<HostDisk> templates = [original.Disk];
            var number = 0L;
            for (var round = 0; round < 40; round++)
            {
                var copies = world.Hosts.FindAll(host => host.Id == original.Id);
                templates.Add(world.Random.Pick(copies).Disk);
                if (world.Random.NextBool(0.25))
                {
                    var copy = new MovableHost(world, original.Id, "", world.Random.Pick(templates));
                    world.Hosts.Add(copy);

                    // Two copies can choose the same number.
                    number += world.Random.NextBool(0.8) ? 1 : 0;
                    copy.Move(world.NewAddress(), number);
                    foreach (var earlier in copies.Where(_ => world.Random.NextBool(0.7))) earlier.Stop();
                    world.Run(world.Random.Below(80));
                    copies.ForEach(earlier => earlier.Start());
                }

                Disturb(world);
            }

            // The operator keeps one of them, and runs `setup` there.
            world.Cut.Clear();
            var all = world.Hosts.FindAll(host => host.Id == original.Id);
            all.ForEach(host => host.Stop());
            var others = world.Hosts.Except(all).ToList();
            others.ForEach(host => host.Start());
            var kept = world.Random.Pick(all);
            kept.Move(kept.Address, number + 1);
            world.Converge([.. others, kept]);
        });

    [Fact]
    public void Members_that_are_renumbered_or_swap_their_addresses_regain_the_quorum() => ForEachSeed(world =>
    {
        for (var round = 0; round < 4; round++)
        {
            var movers = world.Hosts.FindAll(_ => round == 0 || world.Random.NextBool(0.6));
            var isSwap = movers.Count > 1 && world.Random.NextBool(0.5);
            var addresses = movers.Select((_, index) =>
                isSwap ? movers[(index + 1) % movers.Count].Address : world.NewAddress()).ToList();
            movers.ForEach(host => host.Stop());
            foreach (var (host, address) in movers.Zip(addresses)) host.Address = address;
            foreach (var host in movers)
            {
                host.Move(host.Address, (long)world.NextNumber(), addresses[0]);
                world.Run(world.Random.Below(60));
            }

            Disturb(world);
            world.Cut.Clear();
            world.Hosts.ForEach(host => host.Start());
            world.Converge(world.Hosts);
        }
    });

    [Fact]
    public void A_follower_whose_disk_goes_back_in_time_under_one_leader_stops() => ForEachSeed(world =>
    {
        world.Converge(world.Hosts);
        var leader = world.Leader!;
        var follower = world.Random.Pick(world.Hosts.FindAll(host => host != leader));
        var earlier = follower.Disk;
        var term = leader.Core!.Node.Term;
        world.Until(() => leader.Core.Node.MatchOf(follower.Id)?.Value > (ulong)earlier.Log.Count + 1, "progress");
        world.Converge(world.Hosts);
        follower.Stop();
        follower.Disk = earlier;
        follower.Start();

        world.Until(() => follower.Core!.Node.HasLostEntries, "detection");
        var stopped = follower.Disk;
        world.Run(100);
        Assert.Equal(stopped, follower.Disk);
        Assert.Equal(term, world.Leader!.Core!.Node.Term);
    });

    private static void Disturb(HostWorld world)
    {
        var victim = world.Random.NextBool(0.5) && world.Leader is { } leader ? leader : world.Random.Pick(world.Hosts);
        switch (world.Random.Below(5))
        {
            case 0:
                victim.Stop();
                break;
            case 1:
                world.Cut.Clear();
                world.Hosts.ForEach(host => host.Start());
                break;
            case 2:
                world.Cut.Clear();
                var side = world.Hosts.FindAll(_ => world.Random.NextBool(0.5));
                CutWhere((from, to) => side.Contains(from) != side.Contains(to));
                break;
            case 3:
                CutWhere((_, _) => world.Random.NextBool(0.2));
                break;
            default:
                world.Cut.Clear();
                CutWhere((from, to) => from == victim || to == victim);
                break;
        }

        world.Run(world.Random.Below(80));

        void CutWhere(Func<MovableHost, MovableHost, bool> isCut) => world.Cut.UnionWith(
            from one in world.Hosts from other in world.Hosts where isCut(one, other) select (one, other));
    }

    private static void ForEachSeed(Action<HostWorld> run)
    {
        for (var seed = 1; seed <= SeedCount; seed++)
        {
            try
            {
                run(new HostWorld((ulong)seed, memberCount: seed % 3 == 0 ? 5 : 3));
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException($"seed {seed}: {failure.Message}", failure);
            }
        }
    }
}
