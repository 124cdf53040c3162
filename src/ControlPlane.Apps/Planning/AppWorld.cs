using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;

namespace ControlPlane.Apps.Planning;

/// <summary>The planner's input, and the facts that follow from it.</summary>
internal sealed class AppWorld(App app, AppOperation operation, ObjectSnapshot snapshot, DateTimeOffset now)
{
    private const int DefaultTimeoutSeconds = 300;

    // A forged record can have any number.
    private const int InheritedNumberMax = 1_000_000;

    public App App => app;

    public AppOperation Operation => operation;

    public ObjectSnapshot Snapshot => snapshot;

    public DateTimeOffset Now => now;

    /// <summary>Returns that many random hex digits.</summary>
    public required Func<int, string> NewToken { get; init; }

    /// <summary>While pruning: the namespace's objects that have a pod template.</summary>
    public IReadOnlyList<ResourceObject> Workloads { get; init; } = [];

    public string Name => app.Metadata.Name;

    public string Namespace => app.Metadata.Namespace!;

    public AppRequest Request => operation.Request;

    public bool IsDeploy => Request.Action == AppAction.Deploy;

    public TimeSpan Timeout => Saturating.Seconds(Request.TimeoutSeconds ?? DefaultTimeoutSeconds);

    public List<AppRelease> Releases => field ??= AppRelease.VerifiedAmong(Own(ConfigMap.Resource), app);

    /// <summary>The last good release. Null if there is none, or its record is not intact.</summary>
    public AppRelease? Current => Releases.Find(release => release.Number == app.Status.Release);

    /// <summary>What the newest record claims, such as that of a deleted App. Never run it.</summary>
    public AppRelease? Inherited =>
        Own(ConfigMap.Resource).MaxBy(NumberOf) is { } record && NumberOf(record) > 0 ? AppRelease.Of(record) : null;

    /// <summary>A new App continues the numbers of one that was deleted.</summary>
    public int NextNumber => 1 + (app.Status.Release ?? Own(ConfigMap.Resource).Select(NumberOf)
        .Where(number => number is > 0 and < InheritedNumberMax).Max() ?? 0);

    /// <summary>What the operation rolls out. Available from the stage Migrating on.</summary>
    public AppRelease TargetRelease => field ??= AppRelease.Parse(operation.Target!, Name, Namespace);

    public AppVersion Target => field ??= Complete(TargetRelease.Version);

    public JsonObject? Ingress => FindOwn(IngressView.Resource, Name);

    public JsonObject? EnvSecret => snapshot.Find(Secret.Resource, AppObjects.EnvSecretOf(Name));

    /// <summary>The base64 values that users edit. Without that Secret, those of the current release.</summary>
    public JsonObject SavedConfig =>
        (EnvSecret is null ? ConfigOf(Current?.Version) : EnvSecret.Object("data"))?.Copy() ?? [];

    public AppBaseline Baseline => field ??= ReadBaseline();

    public static int? NumberOf(JsonObject configMap) =>
        int.TryParse(configMap.Text("metadata", "labels", AppRelease.Label), out var number) ? number : null;

    public IEnumerable<JsonObject> Own(ResourceDescriptor resource) =>
        snapshot.All(resource).Where(item => item.BelongsTo(Name));

    public JsonObject? FindOwn(ResourceDescriptor resource, string name) =>
        snapshot.Find(resource, name) is { } item && item.BelongsTo(Name) ? item : null;

    public JsonObject? DeploymentOf(string process) => FindOwn(Deployment.Resource, $"{Name}-{process}");

    public List<Pod> PodsOf(string process) =>
        [.. snapshot.All<Pod>().Where(pod => pod.Metadata.Labels?.GetValueOrDefault(AppLabels.Process) == process)];

    /// <summary>Whether this operation has written the object.</summary>
    public bool HasWritten(JsonObject? item) => item.Annotation(AppAnnotations.Operation) == operation.Id;

    /// <summary>Returns the base64 values that a version runs with, or null if their Secret is gone.</summary>
    public JsonObject? ConfigOf(AppVersion? version) =>
        version is null ? null : DataOf(version.ConfigSecret ?? AppObjects.EnvSecretOf(Name));

    public JsonObject? DataOf(string secret) =>
        snapshot.Find(Secret.Resource, secret) is { } found ? found.Object("data") ?? [] : null;

    /// <summary>Adds to a version the hosts that the operation sets, and what depends on the app's state.</summary>
    public AppVersion Complete(AppVersion version)
    {
        var hosts = operation.Spec is { } spec ? AppSpecs.HostsOf(spec) : Request.Hosts;

        // Unless a command deploys it, an unchanged list leaves the hosts that someone has added since.
        var isApplied = Request.Id is null && Ingress is not null && hosts.SequenceEqual(app.Status.SpecHosts);
        var isPresent = hosts.SequenceEqual(AppVersion.HostsOf(Ingress))
            || (operation.KeepsHosts == true && Ingress is not null);
        return Baseline.Complete(version with { Hosts = isApplied || isPresent ? [] : hosts });
    }

    private AppBaseline ReadBaseline()
    {
        var current = Current?.Version;
        var protocols = FindOwn(Service.Resource, Name).Items("spec", "ports").Select(port => port.Text("appProtocol"));
        var speaksHttp1 = !protocols.Any(protocol => protocol is "kubernetes.io/h2c" or "h2c" or "grpc");
        var missing = current is not null ? DefaultsMarkers.OfRelease(current)
            : DefaultsMarkers.OfDeployments([.. Own(Deployment.Resource)]);
        return new(Ingress, speaksHttp1, missing, ConfigOf(current) ?? SavedConfig, SavedConfig)
        {
            Claims = [.. current?.Claims ?? []],
        };
    }
}
