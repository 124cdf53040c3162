using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Running;
using ControlPlane.Apps.Versions;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Controllers;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Apps;

/// <summary>
/// Steps the controller of the App <c>ns/shop</c> over the real API and reconcilers, after each write of its user. A
/// pod is ready at once, and a migration succeeds, unless its image is <see cref="Broken"/>.
/// </summary>
internal sealed class AppRig : ILogHistory
{
    public const string Broken = "broken";

    private const int StepsMax = 300;

    private readonly FakeTimeProvider _time;
    private readonly ControllerStage? _stage;
    private readonly Action _converge;

    public AppRig() : this(new ControllerStage())
    {
    }

    /// <param name="converge">Plays the rest of the cluster.</param>
    public AppRig(TestApi api, FakeTimeProvider time, Action converge)
    {
        Api = api;
        _time = time;
        _converge = converge;
        Controller = new(api);
        User = new(api)
        {
            AfterWrite = key =>
            {
                if (key == Key && !IsPaused) Settle();
                AfterUserWrite(key);
            },
        };
    }

    private AppRig(ControllerStage stage) : this(stage.Api, new(), () => { })
    {
        _stage = stage;
        _converge = RunPods;
    }

    public static ResourceKey Key { get; } = new(App.Resource, "ns", "shop");

    public TestApi Api { get; }

    public FaultInjectingClient Controller { get; }

    public FaultInjectingClient User { get; }

    public Action<ResourceKey> AfterUserWrite { get; set; } = _ => { };

    /// <summary>Returns whether the rest of the cluster moves on after this step.</summary>
    public Func<bool> AfterStep { get; set; } = () => true;

    public bool IsPaused { get; set; }

    public string ClusterId { get; set; } = "first";

    /// <summary>The image of each pod of a migration so far.</summary>
    public List<string> Migrations { get; } = [];

    public StringWriter Output { get; } = new();

    public AppStore Store => new(User, "ns", "shop");

    public AppStatus Status => Api.Find(Key)?.As<App>().Status ?? new();

    public AppRequests Requests => new(Store, Report, TimeSpan.FromSeconds(20));

    private ReleaseReport Report => new(Store, this, new TerminalWriter(Output), new TerminalWriter(Output));

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    /// <summary>Has the processes web and <paramref name="worker"/>, and the host IMAGE.test.</summary>
    public static AppVersion VersionOf(string image, string worker = "worker") =>
        new("shop", "ns", image, new Dictionary<string, string> { ["web"] = "serve", [worker] = "work" }, 8080)
        {
            Hosts = [$"{image}.test"],
            IsHeadless = true,
        };

    public static Task RecordAsync(TestApi api, AppRelease release) =>
        RecordAsync(new AppStore(api, release.Version.Namespace, release.Version.Name), release.ToConfigMap());

    /// <summary>Stores a record as the current release, without workloads. A running controller leaves it so.</summary>
    /// <param name="store">With the server's own client.</param>
    public static async Task<ResourceObject> RecordAsync(AppStore store, JsonObject record)
    {
        var manifest = AppSpecs.ManifestOf(new() { Image = "i" }, store.Name);
        manifest.Annotate(AppAnnotations.Adopting, "true");
        var app = await store.Client.FindAsync(store.KeyOf(App.Resource), Stop)
            ?? await store.CreateAsync(App.Resource, manifest, Stop);
        var added = AppRelease.RecordOf(record);
        var status = new AppStatus { Release = added.Number, Releases = app.As<App>().Status.Releases.Add(added) };
        Assert.True(await AppSync.TrySaveAsync(store.Client, app, status, Stop));
        return await store.CreateAsync(ConfigMap.Resource, record, Stop);
    }

    public Task<AppOperation> DeployAsync(AppVersion version) => Requests.RunAsync(() => Task.FromResult(
        new AppWrite(new() { Action = AppAction.Deploy }, AppSpecs.Of(version, version.Hosts))), Stop);

    public Task<AppOperation> RequestAsync(AppRequest request) => Requests.RunAsync(request, Stop);

    public Task<AppOperation> RollBackAsync(int? number, bool? keepsConfig = null) =>
        RequestAsync(new() { Action = AppAction.Rollback, Release = number, KeepConfig = keepsConfig });

    public Task<AppOperation?> SetAsync(params (string Name, string? Value)[] changes) =>
        new ConfigChange(Requests, changes).RunAsync(Stop);

    public async Task AdoptAsync()
    {
        await AppAdoption.RunAllAsync(Api, TimeProvider.System, Stop);
        Settle();
    }

    /// <summary>Steps the controller until it rests, or until a condition holds.</summary>
    public void Settle(Func<bool>? until = null)
    {
        for (var steps = 0; until?.Invoke() != true; steps++)
        {
            if (steps > StepsMax) Assert.Fail($"it does not converge: {Status.Message}\n{Status.Operation}");
            var revision = Api.Revision;
            TimeSpan? delay = TimeSpan.Zero;
            try
            {
                var sync = new AppSync(Controller, _time, ClusterId, _ => { });
                delay = sync.StepAsync("ns", "shop", Stop).GetAwaiter().GetResult();
            }
            catch (IOException)
            {
                // The next leader takes over.
            }

            var isIdle = Api.Find(Key)?.As<App>() is not { } app || AppProgress.IsIdle(app);
            if (Api.Revision == revision && (delay is null || (isIdle && delay > TimeSpan.Zero))) return;
            if (AfterStep() && delay > TimeSpan.Zero) Pass();
        }
    }

    /// <summary>Lets two seconds pass in the rest of the cluster.</summary>
    public void Pass()
    {
        _time.Advance(TimeSpan.FromSeconds(2));
        _converge();
    }

    /// <summary>Returns the release, hosts, Deployments, saved config and ReplicaSets.</summary>
    public async Task<string> StateAsync()
    {
        _stage!.Run("collect");
        return string.Join(' ', [
            $"v{(await Store.CurrentAsync(Stop)).Number}",
            .. Api.All<IngressView>("ns").Single().Hosts,
            .. Api.All(Deployment.Resource).Select(one => $"{one.Name}={ImageOf(one)}"),
            $"env={string.Join(',', (await Store.ConfigAsync(null, Stop)).Select(pair => pair.Key))}",
            $"history={string.Join(',', Api.All(ReplicaSet.Resource).Select(ImageOf).Distinct().Order())}",
        ]);

        static string ImageOf(ResourceObject one) =>
            one.ToDocument().Items("spec", "template", "spec", "containers").Single().Text("image");
    }

    public void Collect() => _stage!.Run("collect");

    IAsyncEnumerable<HistoryLine> ILogHistory.ReadAsync(HistoryQuery query, CancellationToken cancellationToken) =>
        AsyncEnumerable.Empty<HistoryLine>();

    private void RunPods()
    {
        _stage!.Run("wait 2");
        foreach (var pod in Api.All<Pod>())
        {
            if (pod.Metadata.IsBeingDeleted) Api.Delete(pod.ToKey(), new(GracePeriodSeconds: 0));
            else if (pod.Status.Phase == PodPhase.Pending) Api.Patch(pod.ToKey(), StatusOf(pod), "status");
        }

        _stage.Run("wait 0");
        _stage.DrainOutput();
    }

    private JsonObject StatusOf(Pod pod)
    {
        var container = pod.Spec.Containers[0];
        var isMigration = container.Name == "release";
        if (isMigration) Migrations.Add(container.Image!);
        var (phase, state) = (isMigration, container.Image == Broken) switch
        {
            (true, _) => ("Succeeded", "terminated: {exitCode: 0}"),
            (_, true) => ("Running", "terminated: {exitCode: 3}"),
            _ => ("Running", "running: {}"),
        };
        var isReady = state.StartsWith("running", StringComparison.Ordinal);
        return TestPipeline.Parse($"status: {{phase: {phase}, conditions: [{{type: Ready, status: '{isReady}', "
            + "lastTransitionTime: '2025-01-01T00:00:00Z'}], containerStatuses: ["
            + $"{{name: {container.Name}, image: i, imageID: '', ready: false, restartCount: 0, "
            + $"state: {{{state}}}}}]}}");
    }
}
