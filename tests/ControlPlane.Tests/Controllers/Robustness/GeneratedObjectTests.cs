using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.Client.Events;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Tests.Agent;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Robustness;

/// <summary>Stores objects of every kind, with each field of the schema absent, empty and present, under the running
/// controllers, the scheduler and a simulated agent. Any exception fails the test.</summary>
/// <remarks><c>PROPERTY_SEED</c> selects another seed.</remarks>
public sealed class GeneratedObjectTests : IAsyncDisposable
{
    private const int RepairsMax = 8;

    private static readonly Lazy<List<JsonObject>> Examples = new(() =>
    [
        .. Repository.Files("manifests/examples", ".yaml").Concat(Repository.Files("manifests/templates", ".yaml"))
            .OrderBy(Path.GetFileName, StringComparer.Ordinal)
            .SelectMany(path => YamlDocuments.Read(Repository.Read(path), path))
            .Select(manifest => (JsonObject)manifest.Root),
    ]);

    private readonly TestApi _api = new();
    private readonly ConcurrentQueue<string> _failures = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _stopSweeping = new();
    private readonly InformerSet _informers;
    private readonly IController[] _controllers;
    private readonly TestAgent _agent;
    private readonly Task _running;
    private readonly Task _sweeping;

    public GeneratedObjectTests()
    {
        var logger = new LineLogger(_ => { }, error =>
        {
            if (error is not (ApiException or OperationCanceledException)) _failures.Enqueue(error.ToString());
        });
        var time = TimeProvider.System;
        var events = new EventRecorder(_api, time, logger);
        _informers = new(_api, time, logger) { Events = events };
        var context = new ControllerContext(_api, _informers, events, time, logger);
        _controllers =
            [.. BuiltInControllers.For(context, new()), new ReleaseController(context), new SchedulingLoop(context)];
        var sweeps = _controllers.OfType<SweepController>();
        _running = Task.WhenAll([
            _informers.RunAsync(_stop.Token), events.RunAsync(_stop.Token),
            .. _controllers.Except(sweeps).Select(controller => controller.RunAsync(_stop.Token))]);
        _sweeping = Task.WhenAll(sweeps.Select(sweep => sweep.RunAsync(_stopSweeping.Token)));
        _agent = new(_api, change: options => options with
        {
            Runtime = AgentRuntime.Simulated,
            SimulatedNodes = 2,
            SimulatedCapacity = NodeCapacity.Parse("cpu=4000,memory=4000Gi,pods=10000"),
            Logger = logger,
        });
    }

    public static TheoryData<string> StoredKinds =>
    [
        .. KindTable.Served.All.Where(kind => kind.Verbs.Contains("create") && kind.Verbs.Contains("watch"))
            .Select(kind => $"{kind.Kind.ApiVersion} {kind.Kind.Kind}"),
    ];

    public async ValueTask DisposeAsync()
    {
        await _agent.DisposeAsync();
        await StopSweepingAsync();
        await _stop.CancelAsync();
        await _running;
        _stopSweeping.Dispose();
        _stop.Dispose();
    }

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [MemberData(nameof(StoredKinds))]
    public Task No_object_of_a_sample_causes_an_exception(string kind) => RunAsync(kind, fieldsMax: 12);

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [Trait("Suite", "Long")]
    [Trait("Part", "generated-objects")]
    [MemberData(nameof(StoredKinds))]
    public Task No_object_causes_an_exception_whichever_field_varies(string kind) => RunAsync(kind, int.MaxValue);

    [Fact]
    public Task No_pod_causes_an_exception_whichever_placement_field_varies() => RunAsync("v1 Pod", int.MaxValue,
        path => path is [_, { Name: "affinity" or "topologySpreadConstraints" or "tolerations" or "resources" }, ..]);

    private async Task RunAsync(string kind, int fieldsMax, Func<SchemaField[], bool>? includes = null)
    {
        var seed = (int)PropertyTest.Seed;
        var random = new Random(seed);
        var resource = KindTable.Served.All.Single(one => $"{one.Kind.ApiVersion} {one.Kind.Kind}" == kind);
        var generator = new VariantGenerator(SchemaCatalog.BuiltIn.Of(resource), random);
        await _agent.Host.StartAsync(_stop.Token);
        await ScheduleProbeAsync("first");
        var paths = generator.Paths().Where(includes ?? (_ => true)).ToArray();
        random.Shuffle(paths);
        var tried = 0;
        var accepted = 0;
        var example = await BaseAsync(resource, generator);
        foreach (var path in paths.Take(fieldsMax))
        {
            foreach (var state in Enum.GetValues<FieldState>())
            {
                var document = Named(example, resource, ++tried);
                var holder = generator.Set(document, path, state);
                bool IsFixed(JsonObject parent, string name) =>
                    state != FieldState.Present && parent == holder && name == path[^1].Name;
                if (await StoreAsync(resource, document, generator, IsFixed)) accepted++;
            }
        }

        await ConvergeAsync();
        TestContext.Current.TestOutputHelper!.WriteLine($"{kind}: {accepted} of {tried} variants accepted");
        Assert.True(_failures.IsEmpty, $"seed {seed}:\n{string.Join("\n\n", _failures.Distinct().Take(5))}");
        Assert.True(accepted >= tried / 5, $"only {accepted} of {tried} variants were valid; extend the generator");
    }

    // Returns the kind's example or, if it has none, the smallest object that the server accepts.
    private async Task<JsonObject> BaseAsync(ResourceDescriptor resource, VariantGenerator generator)
    {
        JsonObject? example;
        lock (Examples)
        {
            example = (JsonObject?)Examples.Value.Find(one => one.Text("kind") == resource.Kind.Kind)?.DeepClone();
        }

        // The example may use another API version, whose extra fields the server prunes.
        example?.Remove("apiVersion");
        for (var attempt = 0; example is null && attempt < 50; attempt++)
        {
            var document = Named([], resource, 10_000 + attempt);
            if (resource.Kind.Kind == "Event")
            {
                document[resource.Group == "" ? "involvedObject" : "regarding"] = Given.Parse("{'namespace':'ns'}");
            }

            if (await StoreAsync(resource, document, generator, (_, _) => false, repairsMax: 30)) example = document;
        }

        return example ?? throw new InvalidOperationException($"add a {resource.Kind.Kind} to manifests/examples");
    }

    private static JsonObject Named(JsonObject example, ResourceDescriptor resource, int number)
    {
        var document = (JsonObject)example.DeepClone();
        document.Metadata().Remove("namespace");
        document.Metadata()["name"] = resource.Kind.Kind switch
        {
            "IPAddress" => $"10.200.{number / 256}.{number % 256}",
            "CustomResourceDefinition" =>
                $"{document.Text("spec", "names", "plural")}.{document["spec"]!["group"] = $"g{number}.test"}",
            "APIService" => $"{document.Text("spec", "version")}.{document["spec"]!["group"] = $"g{number}.test"}",
            "DatabaseServer" => $"v{number}-postgres",
            _ => $"v{number}",
        };
        return document;
    }

    /// <summary>Creates the object and writes its status, repairing what the server rejects.</summary>
    private async Task<bool> StoreAsync(ResourceDescriptor resource, JsonObject document, VariantGenerator generator,
        Func<JsonObject, string, bool> isFixed, int repairsMax = RepairsMax)
    {
        ResourceObject? stored = null;
        for (var attempt = 0; attempt <= repairsMax; attempt++)
        {
            try
            {
                stored ??= await _api.CreateAsync(
                    resource, resource.IsNamespaced ? "ns" : null, Bytes(document), WriteQuery.Default, _stop.Token);
                if (document["status"] is { } status && resource.HasSubresource("status"))
                {
                    stored = await _api.PatchAsync(stored.Key, "status", PatchKind.Merge,
                        Bytes(new() { ["status"] = status.DeepClone() }), WriteQuery.Default, _stop.Token);
                }

                ReadAndWriteView(stored);
                return true;
            }
            catch (ApiException rejection) when (rejection.Status.Code < 500)
            {
                var causes = rejection.Status.Details is { Causes.IsDefault: false } details ? details.Causes : [];
                if (causes.Count(cause => generator.Repair(document, cause, isFixed)) == 0) return false;
            }
            catch (Exception error)
            {
                _failures.Enqueue($"{document.ToJsonString()}\n{error}");
                return false;
            }
        }

        return false;
    }

    private static void ReadAndWriteView(ResourceObject stored)
    {
        if (KindTable.Rows.Single(row => row.Resource == stored.Resource).View is not { } view) return;
        var type = (JsonTypeInfo)view.GetProperty(nameof(Pod.TypeInfo))!.GetValue(null)!;
        Assert.NotNull(JsonSerializer.SerializeToNode(JsonSerializer.Deserialize(stored.Json.Span, type), type));
    }

    // Three generations of children: Deployment, ReplicaSet, Pod.
    private async Task ConvergeAsync()
    {
        using var deadline = TestTimeout.CreateSource();
        for (var generation = 0; generation < 3; generation++)
        {
            var revision = _api.Revision;
            foreach (var informer in _informers.All) await informer.CatchUpAsync(revision, deadline.Token);
            foreach (var worker in _controllers.OfType<IQueueWorker>())
            {
                await Eventually.UntilAsync(() => worker.IsIdle, () => $"{worker} is still busy");
            }
        }

        await StopSweepingAsync();
        foreach (var sweep in _controllers.OfType<SweepController>()) await sweep.SweepAsync(deadline.Token);

        // Webhooks without a server, and policies, rightly reject the probe. They must not block their own removal.
        foreach (var stored in _api.All().Where(one => one.Resource.Group == "admissionregistration.k8s.io"))
        {
            _api.Patch(stored.Key, Given.Parse("{'metadata':{'finalizers':null}}"));
            _api.Delete(stored.Key);
        }

        await ScheduleProbeAsync("last");
    }

    private async Task StopSweepingAsync()
    {
        await _stopSweeping.CancelAsync();
        await _sweeping;
    }

    // Uses a separate namespace, because the variants' quotas and limit ranges could reject the probe.
    private async Task ScheduleProbeAsync(string name)
    {
        var pod = Given.PodDocument(
            name, Given.Requesting("1m", "'nodeSelector':{'kubernetes.io/hostname':'n1-00001'}"),
            labels: "{'probe':'yes'}");
        pod.Metadata()["namespace"] = "default";
        _api.Create(Pod.Resource, pod);
        await _api.Until(
            () => !_failures.IsEmpty || _api.Find<Pod>("default", name) is { IsReady: true } ? name : null,
            "the probe pod runs");
    }

    private static byte[] Bytes(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());
}
