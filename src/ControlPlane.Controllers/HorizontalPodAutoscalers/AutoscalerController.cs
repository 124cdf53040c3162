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
    private readonly ConcurrentDictionary<ObjectName, (string Uid, ScaleMemory Memory)> _memories = [];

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

    protected override async Task<Verdict> WorkOnAsync(ObjectName key, CancellationToken cancellationToken)
    {
        var world = new CacheWorld(_informers, Context.Time.GetUtcNow());
        if (world.Get<HorizontalPodAutoscaler>(key.Namespace, key.Name) is not { } autoscaler)
        {
            _memories.TryRemove(key, out _);
            return Verdict.Done();
        }

        var uid = autoscaler.Metadata.Uid;
        var (_, memory) = _memories.AddOrUpdate(
            key, _ => (uid, new()), (_, known) => known.Uid == uid ? known : (uid, new()));
        var target = ScaledObject.Find(world, autoscaler, out var problem);
        var figures = target is null
            ? PodFigures.None(problem)
            : await ReadFiguresAsync(key.Namespace!, target.Query, cancellationToken);
        var round = new AutoscalerRound(autoscaler, world, target, problem, figures, memory);
        var outcome = await _executor.CarryOutAsync(round.ToPlan(), cancellationToken);
        if (outcome is PlanOutcome.Refused refused)
        {
            Context.Logger.Refused(Name, refused.Subject, refused.Status.Message);
            if (round.Change is not null && refused.Subject.Resource != HorizontalPodAutoscaler.Resource)
            {
                await _executor.CarryOutAsync(round.AfterRefusal(refused.Status.Message), cancellationToken);
            }
        }

        if (round.Change is var (from, to, _)
            && outcome.Writes.Keys.Any(kind => kind != HorizontalPodAutoscaler.Resource.Kind))
        {
            memory.Note(world.Now, from, to);
        }

        return outcome is PlanOutcome.Outdated ? Verdict.Failed() : Verdict.Done(Period);
    }

    private async Task<PodFigures> ReadFiguresAsync(
        string @namespace, string selector, CancellationToken cancellationToken)
    {
        try
        {
            var list = await Context.Client.ListAsync(
                PodFigures.Resource, new(@namespace, selector), cancellationToken);
            return PodFigures.From(list.Items.Select(item => item.ToDocument()));
        }
        catch (ApiException refused)
        {
            return PodFigures.None(refused.Status.Message);
        }
    }
}
