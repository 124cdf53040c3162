using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;

namespace ControlPlane.Tests.Databases;

/// <summary>Interrupts every operation. <see cref="SimulatedPostgres"/> fails as soon as a row is lost.</summary>
[Trait("Clock", "Simulated")]
public sealed class DatabaseSimulationTests
{
    private const string One = "replicas: 1", Three = "replicas: 3";
    private const string Restore = "action: Restore, backup: shop.postgres-17.at-latest";
    private const string RestoreLater = "action: Restore, backup: shop.postgres-18.at-latest";

    private static readonly int Seed = int.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1");

    private static readonly int FaultCount = Enum.GetValues<Fault>().Length;

    private static readonly Dictionary<string, Case> Cases = new()
    {
        ["create three"] = new(null, Three),
        ["resize one"] = new(One, "memory: 1Gi, size: 20Gi"),
        ["reload three"] = new(Three, $"{Three}, parameters: {{work_mem: 8MB}}"),
        ["add replicas"] = new(One, Three),
        ["remove replicas"] = new(Three, One),
        ["restart three"] = new(Three, Three, "action: Restart"),
        ["rebuild a"] = new(Three, Three, "action: Rebuild, member: a"),
        ["rebuild c"] = new(Three, Three, "action: Rebuild, member: c"),
        ["restore one"] = new(One, One, Restore),
        ["restore three"] = new(Three, Three, Restore),
        ["rotate three"] = new(Three, Three, "action: Rotate"),
        ["upgrade"] = new(One, "version: 18", "action: Upgrade"),
        ["undo an upgrade"] = new(One, "version: 17", "action: UndoUpgrade") { Prelude = UpgradeAsync },
        ["discard"] = new(Three, Three, "action: Discard") { Prelude = RestoreAsync },
        ["fill from a source"] = new(null, "source: {backup: shop.postgres-17.at-latest}"),
        ["restore a lost claim"] = new(One, One, Restore) { Prelude = LoseClaimsAsync },
        ["restore three lost claims"] = new(Three, Three, Restore) { Prelude = LoseClaimsAsync },
        ["restore a later version"] = new(One, "version: 18", RestoreLater),
        ["restore a later version of three"] = new(Three, "version: 18", RestoreLater),
    };

    private enum Fault
    {
        ClientKilled,
        OperationForgotten,
        ObjectRecreated,
        ManifestRolledBack,
    }

    public static TheoryData<string> Names => [.. Cases.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task An_operation_succeeds_although_the_leader_stops_after_every_write(string name)
    {
        var change = Cases[name];
        var rig = await PrepareAsync(change, Seed, isClient: false);
        var seen = new HashSet<(ResourceKey, long?)>();
        rig.Api.AfterWrite = key =>
        {
            if (seen.Add((key, rig.Api.Find(key)?.ResourceVersion))) throw new IOException("stopped");
        };
        var starts = rig.Postgres.StartCount;
        var restores = rig.Postgres.RestoreCount;
        rig.Apply(change.With(rig));
        await rig.SettleAsync();

        Assert.Null(rig.Status.LastOperation?.Failure ?? rig.Status.Message);
        Assert.Equal(change.Request is not null, rig.Status.LastOperation is not null);
        Assert.Equal(change.After.StartsWith(Three) ? 3 : 1, rig.Status.ReadyMembers);
        Assert.Equal(change.Restores ? 1 : 0, rig.Postgres.RestoreCount - restores);
        Assert.InRange(rig.Postgres.StartCount - starts, name is "discard" or "reload three" ? 0 : 1, 3);
        rig.AssertWritable();
    }

    /// <summary>The seed chooses which of the faults follows which write.</summary>
    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [MemberData(nameof(Names))]
    public Task An_operation_can_be_lost_after_every_write_with_failovers_in_between(string name) =>
        InterruptEveryWriteAsync(Cases[name], Seed);

    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    [MemberData(nameof(Names))]
    public async Task Each_of_the_other_faults_can_follow_every_write(string name)
    {
        for (var offset = 1; offset < FaultCount; offset++) await InterruptEveryWriteAsync(Cases[name], Seed + offset);
    }

    [Theory]
    [InlineData("a shrink skips the switchover")]
    [InlineData("a restore deletes the standbys of another primary")]
    [InlineData("an upgrade commits before its copy")]
    public async Task The_simulation_finds_a_planted_bug(string bug)
    {
        var change = Cases[bug.Split(' ')[1].Replace("shrink", "remove replicas").Replace("restore", "restore three")];
        var rig = await PrepareAsync(change, seed: 1, isClient: true);
        rig.Postgres.Lagging = SimulatedPostgres.FirstPod;
        rig.AssertWritable();
        var error = await Xunit.Record.ExceptionAsync(async () =>
        {
            await rig.RunClientAsync(change.With(rig), Planted);
            rig.AssertWritable();
        });
        Assert.StartsWith("data loss", error?.Message);

        OperationStep? Planted(DatabaseWorld world) => world.Action switch
        {
            DatabaseAction.Apply when world.SharedHistory is { } history =>
                MemberSteps.StopStandbys(world) ?? PatroniSteps.SetHistory(world, history, isSeed: true),
            DatabaseAction.Restore => DatabaseMembers.Added.FirstStep(
                member => Steps.Delete(PersistentVolumeClaim.Resource, world.ClaimOf(member))),
            DatabaseAction.Upgrade => Steps.Edit(
                PersistentVolumeClaim.Resource, world.FindClaim("shop.postgres-18"), claim =>
                {
                    ClaimSteps.SetVersion(claim, 18);
                    claim.Annotate(DatabaseAnnotations.Upgrade, null);
                }),
            _ => null,
        };
    }

    /// <summary>Of three members, b is the primary.</summary>
    private static async Task<DatabaseRig> PrepareAsync(Case change, int seed, bool isClient)
    {
        var rig = new DatabaseRig(seed);
        if (change.Before is null) return rig;
        Assert.Null(await rig.RunClientAsync(change.Before));
        while (change.Before == Three && !rig.Postgres.FailOver("shop-postgres-b-0")) rig.AssertWritable();
        rig.AssertWritable();
        if (isClient) return rig;

        var starts = rig.Postgres.StartCount;
        rig.Apply(change.Before);
        await rig.SettleAsync();
        Assert.True(starts == rig.Postgres.StartCount, "the adoption has restarted a pod");
        if (change.Prelude is { } prelude) await prelude(rig);
        return rig;
    }

    private static async Task UpgradeAsync(DatabaseRig rig)
    {
        rig.Apply(Cases["upgrade"].With(rig));
        await rig.SettleAsync();
        rig.Postgres.ReturnsToEarlierData = true;
    }

    private static async Task RestoreAsync(DatabaseRig rig)
    {
        rig.Apply(Cases["restore three"].With(rig));
        await rig.SettleAsync();
        rig.Apply(Three);
        await rig.SettleAsync();
        rig.Postgres.GiveUpReplacedRows();
    }

    private static Task LoseClaimsAsync(DatabaseRig rig)
    {
        rig.Postgres.LoseClaims();
        return rig.SettleAsync();
    }

    private static async Task InterruptEveryWriteAsync(Case change, int seed)
    {
        var hasMore = true;
        for (var write = 1; hasMore; write++)
        {
            var fault = (Fault)((write + seed) % FaultCount);
            var error = await Xunit.Record.ExceptionAsync(
                async () => hasMore = await InterruptAsync(change, seed, write, fault) || write < 8);
            Assert.True(error is null, $"seed {seed}, {fault} after write {write}: {error}");
        }
    }

    /// <returns>Whether the operation had that many writes.</returns>
    private static async Task<bool> InterruptAsync(Case change, int seed, int write, Fault fault)
    {
        var needsServer = change.Prelude is not null || change.Fills;
        if (fault == Fault.ClientKilled && needsServer) fault = Fault.OperationForgotten;
        var rig = await PrepareAsync(change, seed * 1000 + write, fault == Fault.ClientKilled);
        var restores = rig.Postgres.RestoreCount;
        var manifest = change.With(rig);
        var left = write;
        rig.Postgres.FailoversLeft = write < 8 ? 2 : 0;
        rig.Api.AfterWrite = key =>
        {
            if (key.Resource == DatabaseServer.Resource || --left != 0) return;
            rig.Postgres.FailoversLeft = 2;
            if (fault == Fault.OperationForgotten) rig.Patch("status: {operation: null, version: null}");
            if (fault is Fault.ObjectRecreated or Fault.ManifestRolledBack) rig.Delete();
            throw new IOException("stopped");
        };
        if (fault == Fault.ClientKilled) await rig.RunClientAsync(manifest);
        else rig.Apply(manifest);
        await rig.SettleAsync();
        var hasHappened = left <= 0;
        left = 0;
        if (rig.Server is null) rig.Apply(fault == Fault.ManifestRolledBack ? change.Before ?? One : manifest);
        await rig.SettleAsync();

        // A user must only resolve a version that is not the data's, and ask again for a claim that is still missing.
        if (change.After.StartsWith("version")) rig.Apply($"version: {rig.Status.Version}");
        if (rig.Claims == "" && change.Request == Restore) rig.Apply(change.With(rig));
        if (change.Before is null) rig.Patch("spec: {request: {action: Apply, token: again}}");
        rig.Postgres.FailoversLeft = 0;
        rig.Time.Advance(TimeSpan.FromMinutes(1));
        await rig.SettleAsync();
        rig.AssertWritable();
        Assert.Equal(rig.Status.Members, rig.Status.ReadyMembers);
        Assert.True(rig.Status.Members == 1 || rig.Postgres.IsStrict, "the primary commits without a standby");
        Assert.InRange(rig.Postgres.RestoreCount - restores, 0, 1);
        var secret = rig.Postgres.Find(Secret.Resource, SimulatedPostgres.Name)!;
        Assert.All(rig.Postgres.All(StatefulSet.Resource),
            set => Assert.True(DatabaseCredentials.IsUsedBy(set, secret)));
        var declared = rig.Postgres.All(StatefulSet.Resource).Select(MemberTemplate.ContainerOf);
        Assert.Equal(declared.Select(PostgresParameters.LinesIn).Distinct().Order(), rig.Postgres.Parameters.Order());
        return hasHappened;
    }

    private sealed record Case(string? Before, string After, string? Request = null)
    {
        /// <summary>Runs once the controller has adopted the database.</summary>
        public Func<DatabaseRig, Task>? Prelude { get; init; }

        public bool Fills => After.StartsWith("source");

        public bool Restores => Fills || Request is Restore or RestoreLater;

        public string With(DatabaseRig rig) => Request is null ? After
            : $"{After}, request: {{{Request}, token: {rig.Server?.Status.RequestToken ?? "none"}}}";
    }
}
