using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>
/// Evaluates every HorizontalPodAutoscaler periodically. Not a plain reconciler, because metrics are fetched from
/// agents and adapters rather than from a cache.
/// </summary>
internal sealed class AutoscalerController : KeyedController<ObjectName>
{
    // Matches the Kubernetes default and the agents' sampling interval.
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(15);

    private readonly Informer _autoscalers;
    private readonly ImmutableArray<Informer> _informers;
    private readonly PlanExecutor _executor;
    private readonly BackgroundReads<AutoscalerInputs> _reads;
    private readonly ConcurrentDictionary<ObjectName, (string Uid, ScaleHistory Memory)> _histories = [];

    public AutoscalerController(ControllerContext context, string name, int workers) : base(context, name, workers)
    {
        _executor = new(context.Client, context.Events, name);
        _reads = new(key => Queue.Add(key));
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
            _reads.Forget(key);
            return SyncResult.Done();
        }

        var uid = autoscaler.Metadata.Uid;
        var reader = new AutoscalerReader(Context.Client, autoscaler);
        var spec = JsonSerializer.SerializeToNode(autoscaler, HorizontalPodAutoscaler.TypeInfo)!["spec"]!;
        var inputs = _reads.Poll(
            key, uid + spec.ToJsonString(), canceled => reader.ReadAsync(world, canceled), cancellationToken);
        if (inputs is null) return SyncResult.Done(keepsBackoff: true);

        // A built-in target's status may have changed while the metrics were read, and that is no conflict.
        if (ScaledObject.Find(world, autoscaler, out _) is { } latest && latest.Replicas == inputs.Target?.Replicas)
        {
            inputs = inputs with { Target = latest };
        }

        var (_, history) = _histories.AddOrUpdate(
            key, _ => (uid, new()), (_, known) => known.Uid == uid ? known : (uid, new()));
        var round = new AutoscalerSync(autoscaler, world, inputs, history);
        if (round.Change is var (from, to, _) && inputs.Target?.Extension is { } scale)
        {
            try
            {
                await scale.UpdateAsync(to, Name, cancellationToken);
                history.RecordChange(world.Now, from, to);
            }
            catch (ApiException rejection)
            {
                if (rejection.IsConflict) return SyncResult.Failed();
                await _executor.ExecuteAsync(round.AfterRejection(rejection.Message), cancellationToken);
                return SyncResult.Done(Period);
            }
        }

        return await ExecuteAsync(round, history, world.Now, cancellationToken);
    }

    private async Task<SyncResult> ExecuteAsync(
        AutoscalerSync round, ScaleHistory history, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var outcome = await _executor.ExecuteAsync(round.ToPlan(), cancellationToken);
        if (outcome is PlanOutcome.Rejected rejected)
        {
            var subject = rejected.Subject;
            var isStatus = subject.Resource == HorizontalPodAutoscaler.Resource;
            Context.ReportRejection(Name, isStatus ? ObjectOf(new(subject.Namespace, subject.Name)) : null, rejected);
            if (round.Change is not null && !isStatus)
            {
                await _executor.ExecuteAsync(round.AfterRejection(rejected.Status.Message), cancellationToken);
            }
        }

        if (round.Change is var (from, to, _)
            && outcome.Writes.Keys.Any(kind => kind != HorizontalPodAutoscaler.Resource.Kind))
        {
            history.RecordChange(now, from, to);
        }

        return outcome is PlanOutcome.Outdated ? SyncResult.Failed() : SyncResult.Done(Period);
    }
}
