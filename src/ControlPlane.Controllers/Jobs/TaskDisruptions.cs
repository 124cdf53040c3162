using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>Corrects the outcomes of pods whose exit code hides a disruption.</summary>
internal static class TaskDisruptions
{
    private const string Disruption = "DisruptionTarget", PeerDisrupted = "PeerDisrupted";

    /// <summary>Returns the pods as the Job counts them. The changes are never stored.</summary>
    public static List<Pod> Apply(Job job, List<Pod> pods)
    {
        var settled = WithCountedFailures(job, pods);
        if (JobMarkers.NameOf(job.Metadata) is null)
        {
            return settled.ConvertAll(pod => IsReplacedEarly(job.Spec, pod) ? WithoutFalseSuccess(pod) : pod);
        }

        var corrected = settled.ConvertAll(
            pod => JobMarkers.WasLost(pod) ? WithDisruption(pod, "HostRebooted") : WithoutFalseSuccess(pod));
        if (job.Spec.Template.Spec.SchedulingGroup is null) return corrected;
        var disruptedAt = pods.Select(pod => pod.Status.Conditions.Find(Disruption))
            .Where(condition => condition is { IsTrue: true, Reason: not GangStop.MemberLost })
            .Where(condition => condition!.Reason != JobMarkers.RedirectedReason)
            .Max(condition => condition!.LastTransitionTime);
        var runs = pods.ToLookup(JobMarkers.IndexOf, JobPods.IgnoredFailureCountOf);
        return corrected.ConvertAll(pod => IsCausedByPeer(pod) ? WithDisruption(pod, PeerDisrupted) : pod);

        // A rank crashes when its connection to an evicted peer breaks, which can be before the scheduler stops it.
        // Once that peer's pod is gone, the rank's replacement shows the decision.
        bool IsCausedByPeer(Pod pod)
        {
            if (pod.Status.Phase != PodPhase.Failed || pod.Status.Conditions.IsTrue(Disruption)) return false;
            return disruptedAt >= pod.Status.StartTime
                || runs[JobMarkers.IndexOf(pod)].Max() > JobPods.IgnoredFailureCountOf(pod);
        }
    }

    public static bool HasLostPeer(Pod pod) => pod.Status.Conditions.Find(Disruption)?.Reason == PeerDisrupted;

    // A pod counts as failed while it terminates. It can then exit with 0 while it still carries its index's count.
    private static List<Pod> WithCountedFailures(Job job, List<Pod> pods)
    {
        var failed = new HashSet<string>(job.Status.UncountedTerminatedPods?.Failed ?? []);
        return pods.ConvertAll(
            pod => pod.Status.Phase == PodPhase.Succeeded && failed.Contains(pod.Metadata.Uid) ? AsFailed(pod) : pod);
    }

    // Its outcome must not depend on whether the controller sees it before its exit.
    private static bool IsReplacedEarly(JobSpec spec, Pod pod) =>
        spec.PodReplacementPolicy != "Failed" && pod.Metadata.IsBeingDeleted;

    // A task that saves a checkpoint on SIGTERM usually exits with 0.
    private static Pod WithoutFalseSuccess(Pod pod) =>
        pod.Status.Phase == PodPhase.Succeeded && pod.Status.Conditions.IsTrue(Disruption)
        && !PodPreemption.CameTooLate(pod) ? AsFailed(pod) : pod;

    private static Pod AsFailed(Pod pod) => pod with { Status = pod.Status with { Phase = PodPhase.Failed } };

    private static Pod WithDisruption(Pod pod, string reason)
    {
        var condition = new Condition { Type = Disruption, Status = "True", Reason = reason };
        return pod with { Status = pod.Status with { Conditions = pod.Status.Conditions.Set(condition) } };
    }
}
