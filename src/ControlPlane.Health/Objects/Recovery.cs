using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Decides whether an object whose problem is no longer found has recovered. Not thread-safe.</summary>
/// <remarks>
/// The lack of a diagnosis does not prove that: events expire, rules have limits, and a pod can fail in a way that no
/// rule knows. So each kind has a positive condition.
/// </remarks>
internal sealed class Recovery
{
    private readonly ClusterSnapshot _cluster;
    private readonly Dictionary<string, bool> _verdicts = [];

    private Recovery(ClusterSnapshot cluster) => _cluster = cluster;

    private ServiceProblems Services => field ??= new(_cluster);

    private ILookup<(string?, string), WorkItem> Workloads =>
        field ??= _cluster.Workloads.ToLookup(workload => (workload.Item.Key.Namespace, workload.Item.Key.Name));

    private ILookup<(string?, string), ClusterItem> Supporting =>
        field ??= _cluster.Supporting.ToLookup(item => (item.Key.Namespace, item.Key.Name));

    private HashSet<(string?, string?)> BackedUpClaims => field ??=
    [
        .. _cluster.Supporting.Select(item => item.View).OfType<VolumeBackup>()
            .Where(backup => backup.Status.Phase == VolumeCopyPhase.Succeeded)
            .Select(backup => (backup.Metadata.Namespace, (string?)backup.Spec.Claim)),
    ];

    /// <summary>Returns the problems of a snapshot, without those of the survey.</summary>
    public static HealthReport ReportOf(ClusterSnapshot cluster) =>
        new([.. cluster.Problems.Where(problem => problem.SurveyId is null)], new Recovery(cluster).IsWell);

    private bool IsWell(string id)
    {
        if (!_verdicts.TryGetValue(id, out var isWell)) isWell = _verdicts[id] = Examine(id);
        return isWell;
    }

    private bool Examine(string id)
    {
        if (ObjectProblemId.Parse(id) is not { } parsed) return false;
        if (_cluster.UnlistedKinds.Any(kind => kind.Custom is null || kind.QualifiedName == parsed.Resource))
        {
            return false;
        }

        var name = (parsed.Namespace, parsed.Name);
        if (Workloads[name].FirstOrDefault(one => IsOfKind(one.Item)) is { } workload)
        {
            return IsWorking(workload) && (parsed.Class != ProblemRank.AtRisk || !SpreadProblems.IsAtRisk(workload));
        }

        return Supporting[name].FirstOrDefault(IsOfKind)?.View switch
        {
            Service service => Services.EmptySince(service) is null || Services.IsStopped(service),
            PersistentVolumeClaim claim when parsed.Class == ProblemRank.BackupFailed => IsBackedUp(claim),
            PersistentVolumeClaim claim => claim.Status.Phase == ClaimPhase.Bound,
            PluginView plugin => !plugin.IsStarting,
            _ => true,
        };

        bool IsOfKind(ClusterItem item) => item.Key.Resource.QualifiedName == parsed.Resource;
    }

    // Deleting the failed backups repairs nothing.
    private bool IsBackedUp(PersistentVolumeClaim claim) =>
        claim.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.BackupSchedule) != true
        || BackedUpClaims.Contains((claim.Metadata.Namespace, claim.Metadata.Name));

    private static bool IsWorking(WorkItem workload)
    {
        if (workload.Item.View is CustomView) return true;
        if (!workload.RunsToCompletion) return workload.Progress.Done >= workload.Progress.Wanted;

        var pods = workload.PodItems.Prepend(workload.Item).Where(item => item.Pod is { IsFinished: false }).ToList();
        if (pods.Exists(pod => pod.IsUnready)) return false;
        if (workload.Item.View is Job job) return job.IsComplete || job.Spec.Suspend == true || pods.Count > 0;
        return !HasLastRunFailed(workload);
    }

    // The start of another run does not show that a schedule works again.
    private static bool HasLastRunFailed(WorkItem workload)
    {
        var last = workload.Parts.Where(part => part.OwnerUid == workload.Item.Object.Uid)
            .Where(part => part.View is Job { IsFinished: true } or WorkflowRun { IsFinished: true })
            .MaxBy(part => part.Created)?.View;
        return workload.Item.View is not WorkflowRun
            && last is Job { IsFailed: true } or WorkflowRun { Status.Phase: WorkflowPhase.Failed };
    }
}
