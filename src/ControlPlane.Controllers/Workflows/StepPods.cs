using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Controllers.Workflows;

/// <summary>The unfinished pods of a step's Job, and what they wait for.</summary>
internal sealed class StepPods
{
    /// <summary>How often to look again at what no watch reports: a node's state and a pod's age.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(10);

    // A shorter wait is normal, and reporting it would cost every step two more writes.
    private static readonly TimeSpan WaitReportedAfter = TimeSpan.FromSeconds(30);

    private readonly Job _job;
    private readonly World _world;
    private readonly List<Pod> _unfinished;
    private readonly List<Pod> _lost;

    public StepPods(Job job, World world)
    {
        _job = job;
        _world = world;
        _unfinished = [.. world.OwnedBy<Pod>(job).Where(pod => !pod.IsFinished)];
        _lost = _unfinished.FindAll(pod => pod.IsBound && MustStop(pod)
            && world.Get<Node>(null, pod.Spec.NodeName!) is not { IsReady: true });
    }

    /// <summary>Whether the Job waits only for pods to stop whose nodes are not ready.</summary>
    public bool AreAllLost => _lost.Count > 0 && _lost.Count == _unfinished.Count;

    /// <summary>Whether the Job may start a pod while an earlier one can still be running.</summary>
    public bool MayOverlap => _job.Spec.PodReplacementPolicy != "Failed";

    /// <summary>Whether the other members can change although no Job or pod does.</summary>
    public bool NeedsPolling => _job.Spec.Suspend != true
        && (_unfinished.Count == 0 || _unfinished.Exists(pod => !pod.IsBound || MustStop(pod)));

    /// <summary>Returns what the Job waits for and the next step, or null if it makes progress.</summary>
    public string? DescribeWait()
    {
        var kubectl = $"kubectl -n {_job.Metadata.Namespace}";
        if (_lost is [var lost, ..] && !MayOverlap)
        {
            return $"pod {lost.Metadata.Name} may still run on node {lost.Spec.NodeName}, which is not ready; "
                + Fencing.AdviceFor(lost.Spec.NodeName);
        }

        if (_job.Spec.Suspend == true) return $"job {_job.Metadata.Name} is suspended; set its spec.suspend to false";
        if (_unfinished.Find(pod => !pod.IsBound && IsOld(pod.Metadata.CreationTimestamp)) is { } pending)
        {
            return $"pod {pending.Metadata.Name} is not scheduled; see: {kubectl} describe pod {pending.Metadata.Name}";
        }

        return _job.Status is { Active: 0, Succeeded: 0, Failed: 0 } && !_world.OwnedBy<Pod>(_job).Any()
            && IsOld(_job.Metadata.CreationTimestamp)
            ? $"job {_job.Metadata.Name} has no pod; see: {kubectl} describe job {_job.Metadata.Name}" : null;
    }

    private bool MustStop(Pod pod) => pod.Metadata.IsBeingDeleted || JobSync.IsStopping(_job);

    private bool IsOld(DateTimeOffset created) => _world.Now - created >= WaitReportedAfter;
}
