using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Jobs;

/// <summary>The rules of a Job whose pods are in a PodGroup.</summary>
internal static class JobGangs
{
    /// <summary>Returns a failure if too few indexes are left for a whole gang to start again, or else null.</summary>
    public static JobOutcome? CheckRestart(Job job, JobPodCounts counts, World world)
    {
        if (counts.FailedIndexes.Count == 0 || GroupOf(job) is not { } name) return null;
        if (counts.Active.Any(pod => pod.IsBound)) return null;
        if (world.Get<PodGroup>(job.Metadata.Namespace, name)?.Spec is not { EndsTogether: true } group) return null;
        if (job.Spec.Completions - counts.FailedIndexes.Count >= group.MinCount) return null;

        // The pods of other owners can complete a group.
        var isShared = job.Spec.Completions < group.MinCount || world.All<Pod>(job.Metadata.Namespace).Any(pod =>
            pod.Spec.SchedulingGroup?.PodGroupName == name && pod.Metadata.ControllerRef?.Uid != job.Metadata.Uid);
        if (isShared) return null;
        return JobOutcome.FailedIndexes with
        {
            Message = $"Job has failed indexes ({counts.FailedIndexes}), and PodGroup \"{name}\" cannot start again "
                + $"with fewer than {group.MinCount} pods",
        };
    }

    /// <summary>
    /// Records the Job's successes in one pending member. A whole gang restarts without its succeeded members, and a
    /// new leader cannot count those that were deleted.
    /// </summary>
    public static void RecordSuccesses(Plan plan, Job job, JobPodCounts counts, World world)
    {
        if (counts.Succeeded == 0 || GroupOf(job) is not { } name) return;
        var group = world.Get<PodGroup>(job.Metadata.Namespace, name)?.Spec;
        if (group is not ({ EndsTogether: true } or { ParentCompositePodGroupName: not null })) return;
        var count = Math.Min(counts.Succeeded, group.MinCount);
        var pending = counts.Active.Where(pod => !pod.IsBound).ToList();
        if (pending is not [var first, ..]) return;
        if (pending.Exists(pod => JobMarkers.NumberIn(pod.Metadata, JobMarkers.SucceededMembers) == count)) return;
        var patch = new JsonObject();
        patch.Metadata()["annotations"] = new JsonObject { [JobMarkers.SucceededMembers] = $"{count}" };
        plan.Independently($"successes/{first.Metadata.Name}", () => plan.Patch(first, patch));
    }

    private static string? GroupOf(Job job) => job.Spec.Template.Spec.SchedulingGroup?.PodGroupName;
}
