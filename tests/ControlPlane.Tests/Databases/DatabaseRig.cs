using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Planning;
using ControlPlane.Databases.Running;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Databases;

/// <summary>Steps the controller or a client over the real API and a <see cref="SimulatedPostgres"/>.</summary>
internal sealed class DatabaseRig
{
    private const int StepsMax = 600;

    private static readonly ResourceKey Key = new(DatabaseServer.Resource, "ns", SimulatedPostgres.Name);

    private readonly DatabaseRunner _runner;

    /// <param name="apiTime">A running clock, without which the API never flushes Lease renewals.</param>
    public DatabaseRig(int seed = 1, TimeProvider? apiTime = null)
    {
        Api = new(apiTime ?? Time);
        Postgres = new(Api, new Random(seed));
        _runner = new(Api, Postgres.ExecAsync, Time);
        Api.Create(StorageClass.Resource, TestPipeline.Parse(
            "provisioner: example.com/disk, allowVolumeExpansion: true, "
            + "metadata: {name: disk, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}"));

        // The world moves on between the reads of a step and each of its writes.
        Api.Reject = (_, key) =>
        {
            if (key != Key) Postgres.Tick();
            return key.Name == RejectedName ? ApiErrors.Forbidden(key.Resource, key.Name, "exceeded quota") : null;
        };
    }

    public FakeTimeProvider Time { get; } = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));

    public TestApi Api { get; }

    public SimulatedPostgres Postgres { get; }

    public string ClusterId { get; set; } = "first";

    public List<string> UnarchivedClaims { get; } = [];

    public List<PlanStep.Event> Events { get; } = [];

    public Action? BeforeStep { get; set; }

    public string? RejectedName { get; set; }

    public DatabaseServer? Server => Api.Find(Key)?.As<DatabaseServer>();

    public DatabaseServerStatus Status => Server!.Status;

    public string Claims => string.Join(' ', Api.All(PersistentVolumeClaim.Resource).Select(one => one.Name[14..]));

    /// <summary>Returns a rig whose database has accepted rows.</summary>
    public static async Task<DatabaseRig> StartAsync(string fields = "", int seed = 1)
    {
        var rig = new DatabaseRig(seed);
        rig.Apply(fields);
        await rig.SettleAsync();
        rig.AssertWritable();
        return rig;
    }

    /// <summary>Creates the object, or replaces its spec.</summary>
    /// <param name="fields">Of a YAML flow mapping.</param>
    public void Apply(string fields)
    {
        var spec = SpecOf(fields);
        var document = new JsonObject { ["metadata"] = new JsonObject { ["name"] = Key.Name }, ["spec"] = spec };
        foreach (var (name, _) in Api.Find(Key)?.ToDocument().Object("spec") ?? []) spec.TryAdd(name, null);
        if (Server is null) Api.Create(Key.Resource, document);
        else Api.Patch(Key, document);
    }

    public void Delete() => Api.Delete(Key);

    public void Patch(string members) => Api.Patch(Key, TestPipeline.Parse(members));

    public Task ChangeAsync(string fields)
    {
        Apply(fields);
        return SettleAsync();
    }

    /// <param name="action">With its other fields.</param>
    public Task RequestAsync(string fields, string action) =>
        ChangeAsync($"{fields}, request: {{token: {Status.RequestToken}, action: {action}}}");

    /// <summary>Lets every retry become due.</summary>
    public Task RetryAsync()
    {
        Time.Advance(TimeSpan.FromMinutes(2));
        return SettleAsync();
    }

    /// <summary>Steps the controller until neither it nor the simulation changes anything.</summary>
    public async Task SettleAsync()
    {
        var quietSteps = 0;
        for (var steps = 0; quietSteps < 8; steps++)
        {
            if (steps > StepsMax) Assert.Fail($"it does not converge: {Describe()}");
            BeforeStep?.Invoke();
            var revision = Api.Revision;
            var sync = new DatabaseServerSync(
                Api, _runner, new LeaderState(ClusterId, UnarchivedClaims), Events.Add);
            try
            {
                var delay = await sync.StepAsync("ns", Key.Name, default);
                if (delay > TimeSpan.Zero && Server?.Status.Operation is not null) Time.Advance(delay.Value);
            }
            catch (IOException)
            {
                // The next leader takes over.
            }

            Postgres.Tick();
            quietSteps = Api.Revision == revision && Server?.Status.Operation is null ? quietSteps + 1 : 0;
        }
    }

    /// <summary>Runs an operation as a client of 0.7 does, and returns its failure or null.</summary>
    /// <param name="bug">May replace the planner's step.</param>
    public async Task<string?> RunClientAsync(string fields, Func<DatabaseWorld, OperationStep?>? bug = null)
    {
        var spec = JsonSerializer.Deserialize(
            new JsonObject { ["spec"] = SpecOf(fields) }, DatabaseServer.TypeInfo)!.Spec;
        var request = spec.Request ?? new DatabaseRequest { Action = DatabaseAction.Apply };
        var outcome = new StepOutcome<DatabaseOperation>(DatabasePlanner.Begin(request, $"lock-{Api.Revision}"));
        try
        {
            for (var steps = 0; !outcome.HasEnded; steps++)
            {
                if (steps > StepsMax) Assert.Fail($"it does not converge: {outcome} {Describe()}");
                var world = await _runner.ReadAsync(new("shop", "ns", spec), outcome.Operation, null, default);
                outcome = await _runner.RunAsync(world, bug?.Invoke(world) ?? DatabasePlanner.Next(world), default);
                if (outcome.IsWaiting) Time.Advance(TimeSpan.FromSeconds(2));
                Postgres.Tick();
            }

            return outcome.Operation.Failure;
        }
        catch (IOException killed)
        {
            return killed.Message;
        }
    }

    public void AssertWritable()
    {
        var before = Postgres.RowCount;
        for (var i = 0; i < 20; i++) Postgres.Tick();
        if (Postgres.RowCount == before || Postgres.IsPaused) Assert.Fail($"no writes or no failovers: {Describe()}");
    }

    private static JsonObject SpecOf(string fields)
    {
        var spec = TestPipeline.Parse(fields);
        spec.Default("engine", "postgres");
        spec.Default("version", 17);
        spec.Default("superuser", false);
        return spec;
    }

    private string Describe() => $"{Server?.Status.Message}\n{Server?.Status.Operation}\n"
        + string.Join(", ", Api.AttemptedWrites.Where(write => !write.Contains("databaseservers")).TakeLast(6));
}
