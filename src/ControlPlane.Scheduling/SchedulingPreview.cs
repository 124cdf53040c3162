using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Scheduling;

/// <summary>
/// Runs <see cref="SchedulingPass"/> as a new leader would, at one instant, and writes nothing. Every binding succeeds
/// at once. Victims never exit, so their preemptors stay nominated.
/// </summary>
/// <param name="state">An empty state.</param>
internal sealed class SchedulingPreview(ClusterState state, DateTimeOffset now)
{
    // No cluster needs this many. The bound keeps a scheduler that never becomes idle from blocking its caller.
    private const int PassesMax = 100_000;

    private readonly SchedulingPass _pass = new(state);
    private readonly Dictionary<ScheduledPod, IReadOnlyList<ScheduledPod>> _victims = [];
    private readonly Dictionary<PodClass, FitDiagnosis> _explanations = [];
    private readonly ObstacleMessages _obstacles = new(state);

    /// <summary>Returns what a stopped member of a gang is replaced with. If null, members stay terminating.</summary>
    public Func<ResourceObject, ResourceObject>? ReplacementOf { get; init; }

    /// <summary>Decides until nothing is left to decide. Call it once.</summary>
    /// <param name="changes">The addition of every stored object, and then any changes to preview.</param>
    public void Run(IEnumerable<ClusterChange> changes)
    {
        _pass.Observe(changes, TimeSpan.Zero, now);
        _pass.Restore();
        for (var count = 0; ; count++)
        {
            Invariant.That(count < PassesMax);
            var decisions = _pass.Decide();

            // Later passes preempt, promote and count the volumes of bound pods only.
            foreach (var pod in decisions.Placed) state.FinishBinding(pod, SchedulingPhase.Bound);
            foreach (var (pod, _, victims) in decisions.Preemptions) _victims[pod] = victims;
            var restarts = RestartsOf(decisions.Stopped);
            if (!decisions.HasMore && restarts.Count == 0) return;
            _pass.Observe(restarts, TimeSpan.Zero, now);
        }
    }

    /// <summary>Returns the pods that a pod with a node has preempted.</summary>
    public IReadOnlyList<ScheduledPod> VictimsOf(ScheduledPod pod) => _victims.GetValueOrDefault(pod) ?? [];

    /// <summary>Returns why a pod is pending, or null if it has a node or is about to get one.</summary>
    public PendingReason? ReasonOf(ScheduledPod pod) =>
        pod.IsPending ? PendingReason.Of(state, pod, _explanations, _obstacles) : null;

    private List<ClusterChange> RestartsOf(List<ScheduledPod> stopped) =>
        ReplacementOf is null ? [] : stopped.ConvertAll(pod => new ClusterChange(pod.Pod, ReplacementOf(pod.Pod)));
}
