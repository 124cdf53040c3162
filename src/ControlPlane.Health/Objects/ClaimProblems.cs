using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the claims that cannot be bound. A claim that waits for its first pod is not a problem.</summary>
internal static class ClaimProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not PersistentVolumeClaim { Status.Phase: not ClaimPhase.Bound } claim
                || claim.Metadata.IsBeingDeleted || ReasonOf(cluster, claim) is not { } reason)
            {
                continue;
            }

            var isLost = claim.Status.Phase == ClaimPhase.Lost;
            var loss = cluster.WarningsAbout(item.Object.Uid).FirstOrDefault(warning => warning.Reason == "ClaimLost");
            yield return new(item.Key, isLost ? ProblemRank.ServiceDown : ProblemRank.Waiting,
                isLost ? "has lost its volume" : "is not bound", reason, null,
                NextSteps.Own(item.Key, $"describe pvc {item.Key.Name}"),
                loss?.FirstTimestamp ?? claim.Metadata.CreationTimestamp);
        }
    }

    private static string? ReasonOf(ClusterSnapshot cluster, PersistentVolumeClaim claim)
    {
        var uid = claim.Metadata.Uid;
        if (claim.Status.Phase == ClaimPhase.Lost)
        {
            return $"The PersistentVolume {claim.Spec.VolumeName} no longer exists, or belongs to another claim.";
        }

        // A later event, such as WaitForFirstConsumer, supersedes a warning.
        if (cluster.WarningsAbout(uid).Any()
            && cluster.EventsAbout(uid).MaxBy(ClusterSnapshot.TimeOf) is { Type: "Warning" } warning)
        {
            return warning.Message;
        }

        // Events expire after an hour, so derive what the spec shows.
        if (claim.Spec.VolumeName is { Length: > 0 }) return null;
        if (claim.ClassName is not { Length: > 0 } name)
        {
            return "No PersistentVolume matches it, and it names no storage class. Create a volume for it.";
        }

        if (!cluster.May(new("list", StorageClass.Resource, null))) return null;
        return cluster.Find(new(StorageClass.Resource, null, name))?.View switch
        {
            StorageClass { Provisioner: StorageClass.Local } => null,
            StorageClass other => $"No PersistentVolume matches it, and {other.Provisioner} has not provisioned one.",
            _ => $"The storage class {name} does not exist.",
        };
    }
}
