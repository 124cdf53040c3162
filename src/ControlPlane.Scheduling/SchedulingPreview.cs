using ControlPlane.Api.Resources;
using ControlPlane.Scheduler.Rounds;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Scheduling;

/// <summary>
/// Runs <see cref="SchedulingPass"/> as a new leader would, at one instant, and writes nothing. Victims never exit, so
/// their preemptors stay nominated.
/// </summary>
/// <param name="state">An empty state.</param>
internal sealed class SchedulingPreview(ClusterState state, DateTimeOffset now)
{
    // Nothing is bound and no victim exits here, so passes can repeat a decision. This many in a row that neither place
    // nor evict a pod end the preview.
    private const int IdlePassesMax = 1000;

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
        for (var idleCount = 0; idleCount < IdlePassesMax; idleCount++)
        {
            var decisions = _pass.Decide();
            var hasEvicted = decisions.Preemptions.Exists(one => one.Victims.Count > 0);
            if (decisions.Placed.Count > 0 || hasEvicted) idleCount = 0;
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
        pod.NodeName is null || pod.IsReserving ? PendingReason.Of(state, pod, _explanations, _obstacles) : null;

    private List<ClusterChange> RestartsOf(List<ScheduledPod> stopped) =>
        ReplacementOf is null ? [] : stopped.ConvertAll(pod => new ClusterChange(pod.Pod, ReplacementOf(pod.Pod)));
}
