using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Deletes old releases, and the ReplicaSets and config of versions that are not a retained release.</summary>
internal static class PruneSteps
{
    private const int RetainedCount = 10;

    // A release creates objects of these kinds, and knows which Secrets they need.
    private static readonly ResourceDescriptor[] AppKinds =
        [Deployment.Resource, ReplicaSet.Resource, Job.Resource, Pod.Resource];

    public static int KeptCountOf(AppRequest request) => request.Keep ?? RetainedCount;

    public static OperationStep? Prune(AppWorld world)
    {
        // Until then, the records of a deleted App keep its images, and a failed version stays for inspection.
        if (world.Current is null) return null;

        // These need no right to delete anything.
        if (world.Request.Action is AppAction.Report or AppAction.Restart) return null;
        var numbers = world.App.Status.Releases.Select(one => one.Number).TakeLast(KeptCountOf(world.Request)).ToList();
        var retained = world.Releases.FindAll(release => numbers.Contains(release.Number));
        var records = world.Own(ConfigMap.Resource).Where(one => AppWorld.NumberOf(one) is not null)
            .ExceptBy(retained.Select(release => release.ObjectName), one => one.Text("metadata", "name"));
        var versions = retained.SelectMany(one => one.Version.LongRunning.Select(one.Version.VersionOf)).ToHashSet();

        // One without a snapshot predates releases, and one with replicas is still running.
        var sets = world.Own(ReplicaSet.Resource).ToLookup(set => SnapshotsOf(world, set).Count == 0
            || set.Number("spec", "replicas") > 0 || versions.Contains(AppVersion.VersionIn(set)));
        var used = sets[true].Concat(world.Own(Deployment.Resource)).SelectMany(one => SnapshotsOf(world, one))
            .Concat(retained.Select(release => release.Version.ConfigSecret)).ToHashSet();
        var secrets = world.Own(Secret.Resource).Where(secret => secret.Text("metadata", "name") is var name
            && AppObjects.IsSnapshot(world.Name, name) && !used.Contains(name) && !IsUsedByOthers(world, name));

        var dropped = string.Join(", ", world.Releases.Except(retained).Select(release => $"v{release.Number}"));
        var note = dropped == "" ? "Nothing to drop" : $"Dropped {dropped}";
        return All(
            DeleteAll(ConfigMap.Resource, records),
            DeleteAll(ReplicaSet.Resource, sets[false]),
            DeleteAll(Secret.Resource, secrets),
            world.Request.Action == AppAction.Prune ? Note(note) : null);
    }

    private static OperationStep DeleteAll(ResourceDescriptor resource, IEnumerable<JsonObject> items) =>
        All(items.Select(item => new Attempt(All(Delete(resource, item)), status => Warn(status.Message))));

    private static List<string> SnapshotsOf(AppWorld world, JsonObject workload) =>
    [
        .. workload.Items("spec", "template", "spec", "containers").SelectMany(one => one.Items("envFrom"))
            .Select(source => source.Text("secretRef", "name")).Where(name => AppObjects.IsSnapshot(world.Name, name)),
    ];

    // A copy of a pod template can have the app's label too, but its name differs.
    private static bool IsUsedByOthers(AppWorld world, string secret)
    {
        var quoted = Encoding.UTF8.GetBytes($"\"{secret}\"");
        return world.Workloads.Any(item => item.Content.Span.IndexOf(quoted) >= 0 && !IsOwn(item));

        bool IsOwn(ResourceObject item) => AppKinds.Contains(item.Resource) && item.ToDocument().BelongsTo(world.Name)
            && item.Name.StartsWith($"{world.Name}-", StringComparison.Ordinal);
    }
}
