using System.Globalization;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Pods;

namespace ControlPlane.Controllers.ReplicaSets;

/// <summary>
/// Orders a ReplicaSet's pods for scale-down. Deleted first, in order of precedence: unbound, pending, not ready,
/// awaiting eviction, low deletion cost, on a node with many replicas, in a zone with many, recently ready, often
/// restarted, newest.
/// </summary>
internal sealed class PodRank : IComparer<Pod>
{
    private const string DeletionCostAnnotation = "controller.kubernetes.io/pod-deletion-cost";

    // For each pod, the number of replicas on its node, and in its zone, that are deleted after it. Comparing totals
    // instead would delete all pods of the fullest node.
    private readonly Dictionary<string, int> _keptOnNode = [];
    private readonly Dictionary<string, int> _keptInZone = [];
    private readonly DateTimeOffset _now;
    private readonly World _world;

    /// <param name="pods">All active pods of the set.</param>
    public PodRank(IReadOnlyList<Pod> pods, World world)
    {
        _now = world.Now;
        _world = world;
        var bound = pods.Where(pod => pod.IsBound).ToList();
        CountKept(bound, pod => pod.Spec.NodeName, _keptOnNode);
        CountKept(bound, ZoneOf, _keptInZone);
    }

    public int Compare(Pod? left, Pod? right)
    {
        Invariant.That(left is not null && right is not null);
        var order = left.IsBound.CompareTo(right.IsBound);
        if (order == 0) order = PhaseOf(left).CompareTo(PhaseOf(right));
        if (order == 0) order = left.IsReady.CompareTo(right.IsReady);
        if (order == 0 && !left.IsReady) order = IsAboutToBeReady(left).CompareTo(IsAboutToBeReady(right));
        if (order == 0) order = IsAwaitingEviction(right).CompareTo(IsAwaitingEviction(left));
        if (order == 0) order = CostOf(left).CompareTo(CostOf(right));
        if (order == 0) order = CountOf(_keptOnNode, right).CompareTo(CountOf(_keptOnNode, left));
        if (order == 0) order = CountOf(_keptInZone, right).CompareTo(CountOf(_keptInZone, left));
        if (order == 0 && left.IsReady) order = ReadyMagnitude(left).CompareTo(ReadyMagnitude(right));
        if (order == 0) order = RestartsOf(right).CompareTo(RestartsOf(left));
        if (order == 0) order = right.Metadata.CreationTimestamp.CompareTo(left.Metadata.CreationTimestamp);
        return order != 0 ? order : string.CompareOrdinal(right.Metadata.Name, left.Metadata.Name);
    }

    // The agent of a node that was silent has yet to mark its pods ready again. They beat starting replacements.
    private bool IsAboutToBeReady(Pod pod) => pod.IsBound
        && pod.Status.Conditions.Find("ContainersReady")?.Status == "True"
        && _world.Get<Node>(null, pod.Spec.NodeName!) is { IsReady: true };

    private bool IsAwaitingEviction(Pod pod) => PostponedEviction.TimeLeft(pod, _now) is not null;

    private static int PhaseOf(Pod pod) => pod.Status.Phase switch
    {
        PodPhase.Running => 2,
        PodPhase.Unknown => 1,
        _ => 0,
    };

    private static int CostOf(Pod pod) =>
        pod.Metadata.Annotations?.GetValueOrDefault(DeletionCostAnnotation) is { } text
            && int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var cost) ? cost : 0;

    private static int CountOf(Dictionary<string, int> counts, Pod pod) => counts.GetValueOrDefault(pod.Metadata.Name);

    private string? ZoneOf(Pod pod) =>
        _world.Get<Node>(null, pod.Spec.NodeName!)?.Metadata.Labels?.GetValueOrDefault(Spreading.ZoneLabel);

    // Each domain is sorted before its counts are stored, so only the criteria that are already known decide.
    private void CountKept(List<Pod> pods, Func<Pod, string?> domainOf, Dictionary<string, int> counts)
    {
        foreach (var domain in pods.GroupBy(domainOf).Where(group => group.Key is not null))
        {
            var keptFirst = domain.OrderDescending(this).ToList();
            foreach (var (index, pod) in keptFirst.Index()) counts[pod.Metadata.Name] = index;
        }
    }

    // Compare on a log scale: a few seconds are irrelevant between pods that have been ready for weeks.
    private int ReadyMagnitude(Pod pod) => Readiness.Since(pod) is { } since && _now > since
        ? (int)Math.Log2((_now - since).TotalSeconds + 1) : 0;

    private static int RestartsOf(Pod pod) => pod.Status.ContainerStatuses.IsEmpty
        ? 0
        : pod.Status.ContainerStatuses.Max(status => status.RestartCount);
}
