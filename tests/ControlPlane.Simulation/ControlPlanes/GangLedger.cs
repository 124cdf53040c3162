using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>Checks that none of <see cref="GpuTenant"/>'s gangs keeps running without all of its members.</summary>
internal sealed class GangLedger
{
    // Covers a relist and the retries of lost calls. It counts only while a leader can act.
    private static readonly TimeSpan PartialTimeMax = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, Gang> _gangs = [];

    public void Add(string name, int minCount) => _gangs[name] = new Gang(minCount);

    public void Observe(Pod pod, bool isRemoved)
    {
        if (!_gangs.TryGetValue(pod.Spec.SchedulingGroup?.PodGroupName ?? "", out var gang)) return;
        if (pod.IsBound && pod.IsAlive && !isRemoved) gang.Running.Add(pod.Metadata.Uid);
        else gang.Running.Remove(pod.Metadata.Uid);
        if (pod.Status.Phase == PodPhase.Succeeded && !GangStop.Includes(pod)) gang.Succeeded.Add(pod.Metadata.Uid);
    }

    /// <param name="elapsed">The time for which the pods have been as they are now.</param>
    /// <param name="canLeaderAct">If false, the clock of each gang restarts.</param>
    public void Advance(TimeSpan elapsed, bool canLeaderAct)
    {
        foreach (var (name, gang) in _gangs)
        {
            var isPartial = gang.Running.Count > 0 && gang.Running.Count + gang.Succeeded.Count < gang.MinCount;
            gang.PartialTime = isPartial && canLeaderAct ? gang.PartialTime + elapsed : TimeSpan.Zero;
            Guarantee.That(gang.PartialTime <= PartialTimeMax, (name, gang), static at =>
                $"gang {at.name} keeps running with {at.gang.Running.Count} of its {at.gang.MinCount} pods");
        }
    }

    private sealed record Gang(int MinCount)
    {
        public HashSet<string> Running { get; } = [];

        public HashSet<string> Succeeded { get; } = [];

        public TimeSpan PartialTime { get; set; }
    }
}
