using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Backups.Holds;

/// <summary>Runs the <see cref="HoldSteps"/> during one term. Without a hold, it only waits.</summary>
/// <param name="startedAt">See <see cref="HoldSteps.StartedAt"/>.</param>
internal sealed class HoldController(ControllerContext context, DateTimeOffset startedAt) : IController
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly byte[] Gate = Encoding.UTF8.GetBytes(ClusterHold.Gate);

    private readonly Informer _maps = context.Informers.For(ConfigMap.Resource);
    private readonly Informer _pods = context.Informers.For(Pod.Resource);
    private readonly Informer _policies = context.Informers.For(NetworkPolicyView.Resource);

    public string Name => "cluster-hold";

    private bool IsHeld =>
        ClusterHold.IsIn(_maps.Cache.Get(ClusterHold.Key.Namespace, ClusterHold.Key.Name)?.As<ConfigMap>());

    public async Task RunAsync(CancellationToken stop)
    {
        foreach (var informer in (Informer[])[_maps, _pods, _policies]) await informer.WhenSynced(stop);
        await using var tasks = new TaskSupervisor(context.Logger, context.Time);

        // The previous leader may have stopped while it released them.
        var hasLeftovers = IsHeld || _pods.Cache.All().Any(pod => pod.Content.Span.IndexOf(Gate) >= 0)
            || _policies.Cache.All().Any(policy => policy.Name == ClusterHold.PolicyName)
            || _maps.Cache.InNamespace(ClusterHold.Key.Namespace!)
                .Any(map => map.Name.StartsWith(SuspendedPods.RecordPrefix, StringComparison.Ordinal));
        if (hasLeftovers) tasks.Run(Name, stopping => RunUntilReleasedAsync(tasks, stopping));
        await Task.Delay(Timeout.InfiniteTimeSpan, stop);
    }

    private Task RunUntilReleasedAsync(TaskSupervisor tasks, CancellationToken stop)
    {
        var steps = new HoldSteps(context.Client, context.Time, stop)
        {
            OnError = (item, error) => tasks.Report(Name, error, item),
            StartedAt = startedAt,
        };
        return Poll.UntilAsync(steps.StepAsync, Interval, Timeout.InfiniteTimeSpan, context.Time, stop);
    }
}
