using System.Globalization;
using Xunit;

namespace ControlPlane.Simulation;

/// <summary>
/// Simulates whole clusters in one thread: the real Raft core, WAL, store and replica loop on a seeded network, disk
/// and clock.
/// </summary>
/// <remarks>
/// <c>SIMULATION_SEED=n</c> replays one seed with its event log. <c>SIMULATION_SEEDS=n</c> runs that many seeds.
/// </remarks>
public sealed class SimulationTests
{
    // .ci/run simulates the first 500.
    private const int DefaultSeedCount = 10;

    [Fact]
    public void Invariants_hold_for_every_seed()
    {
        if (Environment.GetEnvironmentVariable("SIMULATION_SEED") is { } one)
        {
            AssertPasses(ulong.Parse(one, CultureInfo.InvariantCulture));
            return;
        }

        var count = int.Parse(
            Environment.GetEnvironmentVariable("SIMULATION_SEEDS") ?? $"{DefaultSeedCount}",
            CultureInfo.InvariantCulture);
        // Each cluster is single-threaded and independent of the others.
        Parallel.For(1, count + 1, seed => AssertPasses((ulong)seed));
    }

    public static TheoryData<ulong> SeedsThatFailed() =>
    [
        .. File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "seeds.txt"))
            .Where(line => line.Length > 0 && !line.StartsWith('#'))
            .Select(line => ulong.Parse(line.Split(' ', 2)[0], CultureInfo.InvariantCulture)),
    ];

    [Theory]
    [MemberData(nameof(SeedsThatFailed))]
    public void A_seed_that_failed_once_does_not_fail_again(ulong seed) => AssertPasses(seed);

    [Fact]
    public void A_seed_replays_identically_with_and_without_its_event_log() =>
        Assert.All(
            Enumerable.Range(1, 8),
            seed => Assert.Equal(
                SeedRun.Of((ulong)seed, keepsLog: false).TraceHash, SeedRun.Of((ulong)seed, keepsLog: true).TraceHash));

    private static void AssertPasses(ulong seed)
    {
        if (SeedRun.Of(seed, keepsLog: false).Failure is not null)
        {
            Assert.Fail(SeedRun.Of(seed, keepsLog: true).Report());
        }
    }
}
