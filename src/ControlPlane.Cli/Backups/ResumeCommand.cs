using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Backups;

/// <summary><c>controlplane backup resume</c>: ends a <see cref="ClusterHold"/>.</summary>
internal static class ResumeCommand
{
    // Allows for an election, and for a slow write.
    private static readonly TimeSpan Silence = 2 * ClusterHold.HeartbeatInterval;

    public static Command Create(Terminal terminal)
    {
        var force = new Option<bool>("--force") { Description = "Even if the original has written since the restore" };
        var holdSchedules = new Option<bool>("--hold-schedules") { Description = "Keep CronJobs and Workflows held" };
        var command = new CommandWithExamples(
            "resume", "Let a cluster that was restored with --hold take the place of its original.", """
            controlplane backup resume
            """) { force, holdSchedules };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var hold = (await cluster.Client.FindAsync(ClusterHold.Key, stop))?.ToDocument();
            if (hold is null)
            {
                terminal.Out.WriteLine("the cluster is not held");
                return ExitCode.Success;
            }

            if (ClusterHold.IsIn(hold))
            {
                if (!parsed.GetValue(force)) await RequireSilentOriginalAsync(cluster, hold, terminal, stop);
                var patch = new JsonObject { ["data"] = new JsonObject { [ClusterHold.ScopeKey] = null } };
                await cluster.Client.MergePatchAsync(ClusterHold.Key, patch, stop);
            }

            if (!parsed.GetValue(holdSchedules)) await cluster.Client.DeleteIfExistsAsync(ClusterHold.Key, stop);
            terminal.Out.WriteLine(parsed.GetValue(holdSchedules) ? $"Resumed, but {ScheduleHold.Message}" : "Resumed");
            if (hold.TextOrNull("data", ClusterSettings.FloatingAddressKey) is { } address)
            {
                terminal.Out.WriteLine($"To claim its address, run: controlplane setup --floating-address {address}");
            }

            return ExitCode.Success;
        });
        return command;
    }

    private static async Task RequireSilentOriginalAsync(
        Cluster cluster, JsonObject hold, Terminal terminal, CancellationToken stop)
    {
        if (!hold.TryGetTime(out var since, "data", ClusterHold.SinceKey))
        {
            throw new UserException("the leader is still preparing the restored cluster; try again");
        }

        var storage = await BackupHistories.ListAsync(cluster, null, stop);
        if (storage.OriginalHasHeartbeat && !(storage.LastWriteOfOriginal > since))
        {
            var time = TimeProvider.System;

            // The leader's clock may be ahead of this one.
            var left = Math.Clamp((since + Silence - time.GetUtcNow()).TotalSeconds, 0, Silence.TotalSeconds);
            if (left >= 1) terminal.Error.WriteLine($"waiting {left:0} s to see whether the original still runs");
            await Task.Delay(Saturating.Seconds(left), time, stop);
            storage = await BackupHistories.ListAsync(cluster, null, stop);
        }

        var last = storage.LastWriteOfOriginal;
        if (last > since)
        {
            throw new UserException($"the original cluster still runs: it wrote to the backup storage at {last:u}, "
                + $"after this one started at {since:u}. If it is off by now, add --force; this cluster lacks its "
                + "later changes");
        }

        if (storage.OriginalHasHeartbeat) return;
        terminal.Error.WriteLine($"The original has written no backup since {since:u}. An idle one of a release before "
            + "0.7 looks the same, so make sure that it is off.");
    }
}
