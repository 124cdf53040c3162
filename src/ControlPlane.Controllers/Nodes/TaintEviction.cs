using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Nodes;

/// <summary>
/// Evicts pods from nodes with NoExecute taints that they do not tolerate, or whose toleration has expired.
/// </summary>
internal static class TaintEviction
{
    public static void From(Plan plan, World world, Node node, NodeOptions options)
    {
        var taints = node.Spec.Taints.Where(taint => taint.Effect == NodeTaints.NoExecute)
            .Select(taint => taint with { TimeAdded = taint.TimeAdded ?? world.Now }).ToList();
        if (taints.Count == 0) return;
        foreach (var pod in world.PodsOnNode(node.Metadata.Name).Where(pod => pod.IsAlive))
        {
            plan.Consider(pod, () =>
            {
                if (EvictionTimeOf(pod, taints, options) is not { } time) return;
                if (time > world.Now) plan.RequeueAfter(time - world.Now);
                else Evict(plan, pod, world.Now);
            });
        }
    }

    /// <summary>
    /// Sets <c>timeAdded</c> if a pod's toleration period depends on it. <c>kubectl taint</c> leaves it out.
    /// </summary>
    public static Taint WithTime(Taint taint, World world, Node node, NodeOptions options)
    {
        if (taint is not { Effect: NodeTaints.NoExecute, TimeAdded: null }) return taint;
        var timed = taint with { TimeAdded = world.Now };
        return world.PodsOnNode(node.Metadata.Name)
            .Any(pod => pod.IsAlive && EvictionTimeOf(pod, timed, options) > world.Now) ? timed : taint;
    }

    // Returns the pod's eviction time, or null if it may stay.
    private static DateTimeOffset? EvictionTimeOf(Pod pod, List<Taint> taints, NodeOptions options)
    {
        DateTimeOffset? earliest = null;
        foreach (var taint in taints)
        {
            var time = EvictionTimeOf(pod, taint, options);
            if (earliest is null || time < earliest) earliest = time ?? earliest;
        }

        return earliest;
    }

    private static DateTimeOffset? EvictionTimeOf(Pod pod, Taint taint, NodeOptions options)
    {
        var added = taint.TimeAdded!.Value;
        var matching = pod.Spec.Tolerations.Where(toleration => toleration.Tolerates(taint)).ToList();
        // Admission adds default tolerations for not-ready and unreachable nodes. Give a pod that lacks them the same
        // period.
        if (matching.Count == 0)
        {
            return taint.Key is NodeTaints.NotReady or NodeTaints.Unreachable
                ? Saturating.Add(added, options.DefaultToleration)
                : added;
        }

        var seconds = matching.Where(toleration => toleration.TolerationSeconds is not null)
            .Select(toleration => Math.Max(0, toleration.TolerationSeconds!.Value)).ToList();
        if (seconds.Count == 0) return null;

        // A pod that arrives on a tainted node gets its whole period too.
        var arrived = pod.Status.Conditions.Find("PodScheduled")?.LastTransitionTime ?? pod.Metadata.CreationTimestamp;
        return Saturating.Add(arrived > added ? arrived : added, Saturating.Seconds(seconds.Min()));
    }

    private static void Evict(Plan plan, Pod pod, DateTimeOffset now)
    {
        var conditions = pod.Status.Conditions.Set(new()
        {
            Type = "DisruptionTarget",
            Status = "True",
            LastTransitionTime = now,
            Reason = "DeletionByTaintManager",
            Message = "Taint manager: deleting due to NoExecute taint",
        });
        plan.SetStatus(pod, pod with { Status = pod.Status with { Conditions = conditions } });
        plan.Delete(pod);
        plan.Event(pod, "Normal", "TaintManagerEviction",
            $"Marking for deletion Pod {pod.Metadata.Namespace}/{pod.Metadata.Name}");
    }
}
