using System.Text;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Planning;

/// <summary>Explains quantitatively why a gang does not fit, by placing its pods individually.</summary>
public static class GangAdvice
{
    /// <summary>Returns whether a pod is pending because its gang does not fit.</summary>
    public static bool AppliesTo(Pod pod) => pod.Spec.SchedulingGroup is not null
        && WaitCauses.Of(pod) is WaitCause.GangCapacity or WaitCause.GangTooLarge or WaitCause.Reserving;

    /// <param name="cluster">The result of <see cref="PlacementPlanner.ReadAsync"/>.</param>
    /// <param name="gang">The gang's pending pods.</param>
    public static string Of(IReadOnlyCollection<ResourceObject> cluster, IReadOnlyCollection<Pod> gang)
    {
        var uids = gang.Select(pod => pod.Metadata.Uid).ToHashSet();
        var others = cluster.Where(item => item.Resource != Pod.Resource || item.As<Pod>().IsBound).ToList();
        var singles = cluster.Where(item => uids.Contains(item.Uid)).Select(Ungrouped).ToList();
        var plan = PlacementPlanner.Plan(others, singles, DateTimeOffset.UtcNow);
        var total = gang.SelectMany(pod => PodTotals.Requests(pod.Spec))
            .GroupBy(request => request.Key, request => request.Value)
            .Select(amounts => $"{amounts.Key} {amounts.Aggregate((sum, amount) => sum + amount)}").ToList();
        var requested = total.Count > 0 ? $"Together they request {string.Join(" and ", total)}. " : "";
        return plan.FirstOrDefault(pod => pod.NodeName is null) is { } left
            ? $"{requested}{plan.Count(pod => pod.NodeName is not null)} of {plan.Count} would fit now. "
                + $"For the next: {left.Reason}"
            : $"{requested}They would fit without the group's constraints and without other pending pods.";
    }

    private static ResourceObject Ungrouped(ResourceObject pod)
    {
        var document = pod.ToDocument();
        document.ObjectOrNew("spec").Remove("schedulingGroup");
        return new(pod.Resource, pod.Namespace, pod.Name, pod.Uid, pod.ResourceVersion,
            Encoding.UTF8.GetBytes(document.ToJsonString()));
    }
}
