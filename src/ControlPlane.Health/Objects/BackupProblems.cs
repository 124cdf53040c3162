using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the claims whose latest backup failed, or ended with a problem.</summary>
internal static class BackupProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        var byClaim = cluster.Supporting.Select(item => item.View).OfType<VolumeBackup>()
            .Where(backup => backup.Status.CompletionTime is not null)
            .OrderByDescending(backup => backup.Status.CompletionTime)
            .ToLookup(backup => (backup.Metadata.Namespace, backup.Spec.Claim));
        foreach (var claim in cluster.Supporting.Where(item => item.View is PersistentVolumeClaim))
        {
            // Earlier backups are of another claim with its name.
            var failures = byClaim[(claim.Key.Namespace, claim.Key.Name)]
                .Where(backup => backup.Metadata.CreationTimestamp >= claim.Metadata.CreationTimestamp)
                .TakeWhile(backup => backup.Status.Message is [_, ..]).ToList();
            if (failures is not [var latest, ..]) continue;

            var what = latest.Status.Phase == VolumeCopyPhase.Failed ? "cannot be backed up" : "has a faulty backup";
            var command = NextSteps.Own(claim.Key, $"describe volumebackup {latest.Metadata.Name}");
            yield return new ClusterProblem(claim.Key, ProblemRank.BackupFailed, what, latest.Status.Message!, null,
                command, failures[^1].Status.CompletionTime!.Value);
        }
    }
}
