using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Databases.Running;

/// <summary>Reconciles DatabaseServers. Its caches only tell when to look: every decision reads the API.</summary>
internal sealed class DatabaseController : KeyedController<(string Namespace, string Name)>
{
    // A worker waits while a script runs in a pod, so one namespace must not get them all.
    private const int WorkerCount = 16, WorkersPerNamespaceMax = 3;

    // Bounds the rate of a database whose writes a webhook keeps undoing.
    private static readonly TimeSpan StepPause = TimeSpan.FromMilliseconds(20);

    // The changes of a pod and its StatefulSet come in bursts.
    private static readonly TimeSpan EventDelay = TimeSpan.FromMilliseconds(200);

    private readonly ConcurrentDictionary<(string Namespace, string Name), bool> _running = [];
    private readonly Informer _servers;
    private readonly DatabaseRunner _runner;
    private readonly Func<LeaderState> _leader;

    public DatabaseController(ControllerContext context, PodExec exec, Func<LeaderState> leader)
        : base(context, "database-controller", WorkerCount)
    {
        _runner = new(context.Client, exec, context.Time);
        _leader = leader;
        _servers = context.Informers.For(DatabaseServer.Resource);
        _servers.OnChange(change => Queue.AddAfter((change.Latest.Namespace!, change.Latest.Name), StepPause));
        context.Informers.For(VolumeBackup.Resource).OnChange(change =>
        {
            if (change.Latest.As<VolumeBackup>().Spec.Claim.Split('.') is not [var stem, var rest]) return;
            var key = (change.Latest.Namespace!, $"{stem}-{rest.Split('-')[0]}");
            if (ObjectOf(key) is not null) Queue.AddAfter(key, EventDelay);
        });
        foreach (var resource in (ResourceDescriptor[])
            [StatefulSet.Resource, Pod.Resource, PersistentVolumeClaim.Resource, Service.Resource])
        {
            var parts = context.Informers.For(resource);
            parts.OnChange(change => OnPartChanged(change.Latest, change.New is null ? null : change.Old));
        }
    }

    protected override ResourceObject? ObjectOf((string Namespace, string Name) key) =>
        _servers.Cache.Get(key.Namespace, key.Name);

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        _servers.WhenSynced(cancellationToken);

    protected override async Task<SyncResult> SyncAsync(
        (string Namespace, string Name) key, CancellationToken cancellationToken)
    {
        _running[key] = true;
        try
        {
            var workerCount = _running.Count(one => one.Key.Namespace == key.Namespace);
            if (workerCount > WorkersPerNamespaceMax) return SyncResult.Done(EventDelay);
            var sync = new DatabaseServerSync(
                Context.Client, _runner, _leader(), happened => Context.Events.Record(Name, happened));
            var delay = await sync.StepAsync(key.Namespace, key.Name, cancellationToken);
            return SyncResult.Done(delay < StepPause ? StepPause : delay);
        }
        finally
        {
            _running.TryRemove(key, out _);
        }
    }

    // This runs for every pod of the cluster, so the name is tested before anything is parsed.
    private void OnPartChanged(ResourceObject part, ResourceObject? before)
    {
        if (!part.Name.Contains("postgres") && !part.Name.Contains("redis")) return;
        var document = part.ToDocument();
        var engine = document.Text("metadata", "labels", AppLabels.Database);
        var name = $"{document.Text("metadata", "labels", AppLabels.App)}-{engine}";
        if (!DatabaseEngine.All.Any(one => one.Name == engine)) return;

        // Patroni rewrites an annotation of its pod every few seconds.
        if (part.Resource == Pod.Resource && before is not null && HasSameState(document, before.ToDocument())) return;
        var key = (part.Namespace!, name);
        if (ObjectOf(key) is null && document.Annotation(DatabaseAnnotations.DeleteAfter) is null) return;
        Queue.AddAfter(key, EventDelay);
    }

    private static bool HasSameState(JsonObject pod, JsonObject before) =>
        JsonNode.DeepEquals(pod["status"], before["status"]) && pod.IsTerminating() == before.IsTerminating()
        && JsonNode.DeepEquals(pod.At("metadata", "labels"), before.At("metadata", "labels"))
        && pod.Annotation(DatabaseAnnotations.Fault) == before.Annotation(DatabaseAnnotations.Fault);
}
