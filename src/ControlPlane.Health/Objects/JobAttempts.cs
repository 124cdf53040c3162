using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Health.Objects;

/// <summary>Tells a Job's present state from the past state of its pods.</summary>
internal static class JobAttempts
{
    /// <summary>
    /// Returns the pods of some Jobs. A failed pod of a Job that goes on is included only while the Job waits to
    /// replace it: not once it has a successor, and not if the Job does not count its failure.
    /// </summary>
    public static IEnumerable<ClusterItem> Current(IEnumerable<ClusterItem> pods, WorkItem workload, List<Job> jobs)
    {
        var byUid = jobs.ToLookup(job => (string?)job.Metadata.Uid);
        Dictionary<(string? Job, int? Index), ClusterItem>? latest = null;
        foreach (var pod in pods)
        {
            if (byUid[pod.OwnerUid].FirstOrDefault() is not { } job) continue;
            if (!pod.Pod!.IsFinished || job.IsFailed)
            {
                yield return pod;
                continue;
            }

            if (job.Status.Failed == 0 || job.Spec.Suspend == true || pod.Pod.Status.Phase != PodPhase.Failed) continue;
            latest ??= LatestOf(workload);
            if (ReferenceEquals(latest[SlotOf(pod)], pod)) yield return pod;
        }
    }

    // Creation times are in whole seconds, and a pod that has not failed is then the later one.
    private static Dictionary<(string? Job, int? Index), ClusterItem> LatestOf(WorkItem workload) =>
        workload.PodItems.GroupBy(SlotOf).ToDictionary(
            slot => slot.Key, slot => slot.MaxBy(pod => (pod.Created, pod.Pod!.Status.Phase != PodPhase.Failed))!);

    private static (string? Job, int? Index) SlotOf(ClusterItem pod) => (pod.OwnerUid, JobMarkers.IndexOf(pod.Pod!));
}
