using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>
/// Evaluates every HorizontalPodAutoscaler periodically. Not a plain reconciler, because pod metrics are fetched from
/// the agents rather than from a cache.
/// </summary>
internal sealed class AutoscalerController : KeyedController<ObjectName>
{
    // Matches the Kubernetes default and the agents' sampling interval.
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(15);

    private readonly Informer _autoscalers;
    private readonly ImmutableArray<Informer> _informers;
    private readonly PlanExecutor _executor;
    private readonly ConcurrentDictionary<ObjectName, (string Uid, ScaleHistory Memory)> _histories = [];

    public AutoscalerController(ControllerContext context, string name, int workers) : base(context, name, workers)
    {
        _executor = new(context.Client, context.Events, name);
        _autoscalers = context.Informers.For(HorizontalPodAutoscaler.Resource);
        _informers =
        [
            _autoscalers, .. new[]
            {
                Pod.Resource, Deployment.Resource, ReplicaSet.Resource, StatefulSet.Resource,
                ReplicationController.Resource,
            }.Select(context.Informers.For),
        ];
        _autoscalers.OnChange(change =>
        {
            // Ignore status-only changes, so that the controller's own writes do not trigger a sync.
            if (change is { Old: { } old, New: { } now } && old.Uid == now.Uid
                && JsonNode.DeepEquals(old.ToDocument()["spec"], now.ToDocument()["spec"]))
            {
                return;
            }

            Queue.Add(change.Name);
        });
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_informers.Select(informer => informer.WhenSynced(cancellationToken)));

    protected override ResourceObject? ObjectOf(ObjectName key) => _autoscalers.Cache.Get(key.Namespace, key.Name);

    protected override async Task<SyncResult> SyncAsync(ObjectName key, CancellationToken cancellationToken)
    {
        var world = new CacheWorld(_informers, Context.Time.GetUtcNow());
        if (world.Get<HorizontalPodAutoscaler>(key.Namespace, key.Name) is not { } autoscaler)
        {
            _histories.TryRemove(key, out _);
            return SyncResult.Done();
        }

        var uid = autoscaler.Metadata.Uid;
        var (_, history) = _histories.AddOrUpdate(
            key, _ => (uid, new()), (_, known) => known.Uid == uid ? known : (uid, new()));
        var target = ScaledObject.Find(world, autoscaler, out var problem);
        var metrics = target is null
            ? PodMetricsSnapshot.None(problem)
            : await ReadMetricsAsync(key.Namespace!, target.Query, cancellationToken);
        var round = new AutoscalerSync(autoscaler, world, target, problem, metrics, history);
        var outcome = await _executor.ExecuteAsync(round.ToPlan(), cancellationToken);
        if (outcome is PlanOutcome.Rejected rejected)
        {
            Context.Logger.Rejected(Name, rejected.Subject, rejected.Status.Message);
            if (round.Change is not null && rejected.Subject.Resource != HorizontalPodAutoscaler.Resource)
            {
                await _executor.ExecuteAsync(round.AfterRejection(rejected.Status.Message), cancellationToken);
            }
        }

        if (round.Change is var (from, to, _)
            && outcome.Writes.Keys.Any(kind => kind != HorizontalPodAutoscaler.Resource.Kind))
        {
            history.RecordChange(world.Now, from, to);
        }

        return outcome is PlanOutcome.Outdated ? SyncResult.Failed() : SyncResult.Done(Period);
    }

    private async Task<PodMetricsSnapshot> ReadMetricsAsync(
        string @namespace, string selector, CancellationToken cancellationToken)
    {
        try
        {
            var list = await Context.Client.ListAsync(
                PodMetricsSnapshot.Resource, new(@namespace, selector), cancellationToken);
            return PodMetricsSnapshot.From(list.Items.Select(item => item.ToDocument()));
        }
        catch (ApiException rejected)
        {
            return PodMetricsSnapshot.None(rejected.Status.Message);
        }
    }
}
