using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Cli.Runtime;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Cli.Backups;

/// <summary>The <see cref="ClusterHold"/> that every restore writes (ADR 263).</summary>
/// <param name="isBackup">Whether the file brings the cluster's keys, with which it runs on any host.</param>
internal sealed class RestoreHold(RestoreTarget target, SnapshotReport source, bool isBackup)
{
    /// <summary>In the hold's data: the peer addresses of the original's servers, separated by spaces.</summary>
    public const string OriginalKey = "original";

    private bool HasSameServers => target.Members.All(
        member => source.Members.Any(old => old.Name == member.Name && old.Address == member.Address));

    // The original cannot be running where its own servers are replaced.
    private bool IsInPlace => !target.HoldsCluster && (target.ReplacesServer || (!isBackup && HasSameServers));

    /// <summary>Every server must write the same bytes, so the UID and the time are constant.</summary>
    public (byte[] Key, byte[] Value) ToRecord()
    {
        var data = new JsonObject
        {
            [ClusterHold.ScopeKey] = ClusterHold.Scope,
            [OriginalKey] = string.Join(' ', source.Members.Select(member => member.Address)),
        };
        if (IsInPlace) data[ClusterHold.InPlaceKey] = target.HoldsSchedules ? ClusterHold.KeepsSchedules : "true";
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject
            {
                ["name"] = ClusterHold.Key.Name,
                ["namespace"] = ClusterHold.Key.Namespace,
                ["uid"] = "5c4ed01e-401d-4000-8000-000000000000",
                ["creationTimestamp"] = Timestamps.Format(DateTimeOffset.UnixEpoch),
            },
            ["data"] = data,
        };
        return (ObjectKeys.Of(ClusterHold.Key), StoredForm.Encode(document));
    }

    public void Print(Terminal terminal)
    {
        if (!IsInPlace)
        {
            terminal.Out.WriteLine(ClusterHold.Message);
            return;
        }

        terminal.Out.WriteLine("skips the scheduled runs that have passed, and suspends unfinished Jobs; to list them, "
            + $"run: kubectl get jobs -A -l {RestoredWork.SuspendedLabel}; kubectl get events -A --field-selector "
            + $"reason={RestoredWork.SkippedReason}");
        if (target.HoldsSchedules) terminal.Out.WriteLine(ScheduleHold.Message);
    }
}
