using System.Collections.Concurrent;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Apps.Databases;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Apps.Running;

/// <summary>Releases Apps. Its caches only show when to look: every decision reads the API.</summary>
internal sealed class AppController : KeyedController<(string Namespace, string Name)>
{
    private const int WorkerCount = 4;

    // Bounds the rate of an app whose writes a webhook keeps undoing, and merges the changes of a rollout.
    private static readonly TimeSpan StepPause = TimeSpan.FromMilliseconds(10);

    // Only an app with an operation follows its workloads.
    private readonly ConcurrentDictionary<(string Namespace, string Name), bool> _active = [];
    private readonly Informer _apps;
    private readonly Func<string> _clusterId;

    /// <param name="clusterId">Returns a value that changes when the cluster is restored from a backup.</param>
    public AppController(ControllerContext context, Func<string> clusterId)
        : base(context, "app-controller", WorkerCount)
    {
        _clusterId = clusterId;
        _apps = context.Informers.For(App.Resource);
        _apps.OnChange(change => Queue.AddAfter((change.Latest.Namespace!, change.Latest.Name), StepPause));
        context.Informers.For(Deployment.Resource).OnChange(change => OnWorkloadChanged(change.Latest));
        context.Informers.For(Job.Resource).OnChange(change => OnWorkloadChanged(change.Latest));
        context.Informers.For(DatabaseServer.Resource).OnChange(change =>
        {
            foreach (var app in Rotations.AppsOf(change.Latest.As<DatabaseServer>()))
            {
                var key = (change.Latest.Namespace!, app);
                if (ObjectOf(key) is not null) Queue.AddAfter(key, StepPause);
            }
        });
    }

    protected override ResourceObject? ObjectOf((string Namespace, string Name) key) =>
        _apps.Cache.Get(key.Namespace, key.Name);

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) => _apps.WhenSynced(cancellationToken);

    protected override async Task<SyncResult> SyncAsync(
        (string Namespace, string Name) key, CancellationToken cancellationToken)
    {
        var sync = new AppSync(
            Context.Client, Context.Time, _clusterId(), happened => Context.Events.Record(Name, happened));
        var delay = await sync.StepAsync(key.Namespace, key.Name, cancellationToken);
        if (delay is null) _active.TryRemove(key, out _);
        else _active[key] = true;
        return SyncResult.Done(delay < StepPause ? StepPause : delay);
    }

    // A workload's name starts with its app's, which may have hyphens too.
    private void OnWorkloadChanged(ResourceObject workload)
    {
        if (_active.IsEmpty) return;
        var name = workload.Name;
        for (var end = name.IndexOf('-'); end > 0; end = name.IndexOf('-', end + 1))
        {
            var key = (workload.Namespace!, name[..end]);
            if (_active.ContainsKey(key)) Queue.AddAfter(key, StepPause);
        }
    }
}
