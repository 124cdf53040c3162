using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Relates the claim of an app's PostgreSQL to its pods. The backups and the WAL of three members are all stored under
/// the first one's claim (ADR 220). Pure.
/// </summary>
internal static partial class DatabaseVolumes
{
    /// <summary>Returns the pods of a single instance or of all members, each with the name of its claim.</summary>
    public static List<(Pod Pod, string Claim)> PodsOf(PersistentVolumeClaim claim, Func<string, Pod?> findPod)
    {
        var labels = claim.Metadata.Labels;
        if (labels?.GetValueOrDefault(AppLabels.App) is not { } app
            || labels.GetValueOrDefault(AppLabels.Database) != DatabaseEngine.Postgres.Name) return [];
        var objects = new MemberObjects(app, claim.Metadata.Namespace!, claim.Metadata.Name);
        return
        [
            .. from member in DatabaseMembers.All
               let pod = findPod(objects.PodOf(member))
               where pod is not null && VolumeObjects.Uses(pod, objects.ClaimOf(member))
               select (pod, objects.ClaimOf(member)),
        ];
    }

    /// <summary>Returns the <see cref="WalFile.Chain"/> of a volume. Members share one.</summary>
    public static string ChainOf(PersistentVolume volume, Pod? pod) =>
        WalFile.HashOf(HistoryOf(pod) ?? volume.Metadata.Uid);

    /// <summary>Returns null for a single instance.</summary>
    public static string? HistoryOf(Pod? pod) => pod is null || DatabaseMembers.MemberOf(pod.Metadata) is null ? null
        : pod.Spec.Containers.SelectMany(container => container.Env)
            .FirstOrDefault(variable => variable.Name == MemberTemplate.HistoryVariable)?.Value;

    /// <summary>Returns the timeline that Patroni reports, or 0.</summary>
    public static long TimelineOf(Pod pod)
    {
        var status = pod.Metadata.Annotations?.GetValueOrDefault("status") ?? "";
        return long.TryParse(Timeline().Match(status).Groups[1].Value, out var timeline) ? timeline : 0;
    }

    [GeneratedRegex("\"timeline\":([0-9]+)")]
    private static partial Regex Timeline();
}
