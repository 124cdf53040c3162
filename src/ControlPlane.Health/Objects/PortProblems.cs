using ControlPlane.Api.Kinds.Services;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Finds the Services whose <c>targetPort</c> is a number that their pods do not declare, although they declare others.
/// A program may listen on any port, so this is only a notice.
/// </summary>
internal static class PortProblems
{
    // Bounds the work for a selector that matches many workloads.
    private const int CandidatesMax = 50;

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        var services = cluster.Supporting.Where(item => item.View is Service { FollowsPods: true })
            .ToLookup(item => item.Key.Namespace);
        var workloads = cluster.Workloads.Where(workload => services.Contains(workload.Item.Key.Namespace));
        return
            from inNamespace in workloads.GroupBy(workload => workload.Item.Key.Namespace)
            let index = SelectorIndex.OfSamples(inNamespace)
            from service in services[inNamespace.Key]
            let problem = Diagnose(service, index)
            where problem is not null
            select problem;
    }

    private static ClusterProblem? Diagnose(ClusterItem item, SelectorIndex index)
    {
        var service = (Service)item.View;
        if (index.CostOf(service) > CandidatesMax) return null;
        var declared = index.SelectedBy(service).Select(one => one.Pod?.Spec).Where(spec => spec is not null)
            .SelectMany(spec => spec!.Containers.Concat(spec.InitContainers)).SelectMany(container => container.Ports)
            .Select(port => port.Port).ToHashSet();
        var targets = service.Spec.Ports.Select(port => port.TargetPort.Number);
        var missing = targets.FirstOrDefault(target => target > 0 && !declared.Contains(target));
        if (declared.Count == 0 || missing == 0) return null;
        var ports = Excerpt.Of(string.Join(", ", declared.Order()), 80);
        var reason = $"Its targetPort is {missing}, but its pods declare {ports}.";
        var command = NextSteps.Kubectl(item.Key, $"edit service {item.Key.Name}");
        var since = item.Metadata.CreationTimestamp;
        return new ClusterProblem(item.Key, ProblemRank.Warning, "may have a wrong port", reason, null, command, since)
            .AsNotice();
    }
}
