using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Gives each <c>ReadWriteOncePod</c> claim to one pod of this node. The scheduler checks this too, but a pod that
/// names its node bypasses it. Thread-safe.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class SinglePodVolumes(string data)
{
    // The UIDs of the pods that were given a claim. After the agent's restart, a pod's directory shows that it has run.
    private readonly HashSet<(string PodUid, string Claim)> _holders = [];

    /// <exception cref="VolumeMountException">Another pod that has not terminated has the claim.</exception>
    public void Acquire(Pod pod, string volume, string claim, IEnumerable<PodActor> actors)
    {
        lock (_holders)
        {
            var live = actors.Where(actor => actor.State is not { IsOver: true }).Select(actor => actor.Pod).ToList();
            _holders.RemoveWhere(held => !live.Exists(other => other.Metadata.Uid == held.PodUid));
            if (!Holds(pod) && live.Find(other => Uses(other) && Holds(other)) is { } holder)
            {
                throw new VolumeMountException(volume, $"persistentvolumeclaim \"{claim}\" is ReadWriteOncePod, and "
                    + $"pod {holder.Metadata.Name} uses it; delete that pod");
            }

            _holders.Add((pod.Metadata.Uid, claim));
        }

        bool Uses(Pod other) => other.Metadata.Namespace == pod.Metadata.Namespace && !other.IsFinished
            && other.Spec.Volumes.Any(one => one.ClaimNameIn(other.Metadata.Name) == claim);

        bool Holds(Pod other) =>
            _holders.Contains((other.Metadata.Uid, claim)) || new PodDirectory(data, other.Metadata.Uid).HasRun();
    }
}
