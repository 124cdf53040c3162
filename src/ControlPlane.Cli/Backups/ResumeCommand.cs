using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Holds;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Backups;

/// <summary><c>controlplane backup resume</c>: ends a <see cref="ClusterHold"/>.</summary>
internal sealed class ResumeCommand(Cluster cluster, Terminal terminal, CancellationToken stop)
{
    // Allows for an election, and for a slow write.
    private static readonly TimeSpan Silence = ClusterHold.HeartbeatInterval + TimeSpan.FromMinutes(1);

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(3);

    public static Command Create(Terminal terminal)
    {
        var poweredOff = new Option<bool>("--powered-off") { Description = "Confirm that the original is off" };
        var force = new Option<bool>("--force") { Description = "Even if the original seems to run" };
        var holdSchedules = new Option<bool>("--hold-schedules") { Description = "Keep CronJobs and Workflows held" };
        var command = new CommandWithExamples("resume", "Let a restored cluster take the place of its original.", """
            controlplane backup resume --powered-off
            """) { poweredOff, force, holdSchedules };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            await new ResumeCommand(cluster, terminal, stop)
                .RunAsync(parsed.GetValue(poweredOff), parsed.GetValue(force), parsed.GetValue(holdSchedules));
            return ExitCode.Success;
        });
        return command;
    }

    private async Task RunAsync(bool isPoweredOff, bool isForced, bool keepsSchedules)
    {
        var hold = await Poll.UntilAsync(
            async () => (await cluster.Client.FindAsync(ClusterHold.Key, stop))?.ToDocument(),
            one => !ClusterHold.IsIn(one) || one.At("data", ClusterHold.SinceKey) is not null,
            TimeSpan.FromMilliseconds(250), TimeSpan.FromMinutes(1), TimeProvider.System, stop);
        if (hold is null)
        {
            terminal.Out.WriteLine("the cluster is not held");
            return;
        }

        if (ClusterHold.IsIn(hold))
        {
            // Until then, the leader has not suspended the Jobs.
            if (!hold.TryGetTime(out var since, "data", ClusterHold.SinceKey)) throw NotPrepared(hold);
            if (!isForced) await RequireOriginalOffAsync(hold, since, isPoweredOff);
            await ResumeAsync(keepsSchedules);
            if (await new SuspendedPods(cluster.Client, stop).FindWaitingAsync() is [_, ..] pods)
            {
                terminal.Out.WriteLine("These pods have no controller and wait, because the original may have run "
                    + $"them: {string.Join(", ", pods)}. Delete each, or start it with: {SuspendedPods.StartCommand}");
            }
        }
        else if (!keepsSchedules)
        {
            await cluster.Client.DeleteIfExistsAsync(ClusterHold.Key, stop);
        }

        terminal.Out.WriteLine(keepsSchedules ? $"Resumed, but {ScheduleHold.Message}" : "Resumed");
        if (hold.TextOrNull("data", ClusterSettings.FloatingAddressKey) is { } address)
        {
            terminal.Out.WriteLine($"To claim its address, run: controlplane setup --floating-address {address}");
        }
    }

    private static UserException NotPrepared(JsonObject hold)
    {
        if (hold.TextOrNull("data", HoldSteps.RejectedJobsKey) is not { } jobs)
        {
            return new UserException("the leader is still preparing the restored cluster; try again");
        }

        return new UserException("the leader cannot suspend these Jobs, which the original may have run. Delete each, "
            + "or change the admission policy that rejects the update, and try again", jobs.Split('\n'));
    }

    private async Task ResumeAsync(bool keepsSchedules)
    {
        var resumption = new Resumption(cluster.Client, stop);
        var passed = await resumption.FindPassedSlotsAsync(TimeProvider.System.GetUtcNow());
        var jobs = await resumption.FindSuspendedJobsAsync();
        await resumption.RunAsync(keepsSchedules);
        foreach (var (name, slot) in passed) terminal.Out.WriteLine($"Skipped the runs of {name} since {slot}");
        if (jobs.Count == 0) return;
        terminal.Out.WriteLine("These Jobs are suspended, because the original may have run them: "
            + $"{string.Join(", ", jobs)}. Delete each, or resume it with: {RestoredWork.ResumeJobCommand}");
    }

    private async Task RequireOriginalOffAsync(JsonObject hold, DateTimeOffset since, bool isPoweredOff)
    {
        if (await FindRespondingAsync(hold) is { } server)
        {
            throw new UserException($"the original cluster still runs: its server {server} responds. Power it off or, "
                + "if another host has that address now, add --force");
        }

        var last = (await BackupHistories.ListAsync(cluster, null, stop)).LastWriteOfOriginal;
        if (last + Silence > TimeProvider.System.GetUtcNow())
        {
            throw new UserException("the original cluster still runs, or has only just stopped: it wrote to the "
                + $"backup storage at {last:u}. Try again after {last + Silence:u} or, if it is off, add --force");
        }

        if (!isPoweredOff)
        {
            throw new UserException("the original is silent, but may only be cut off, and both clusters would then run "
                + "the apps and schedules. Make sure that its hosts are off, and add --powered-off");
        }

        if (last > since) terminal.Error.WriteLine($"warning: the original had later changes, until {last:u}");
    }

    /// <summary>Returns a peer address of the original that accepts connections, or null.</summary>
    private async Task<string?> FindRespondingAsync(JsonObject hold)
    {
        var endpoints = await cluster.Client.FindAsync(new(Endpoints.Resource, "default", "kubernetes"), stop);
        var own = endpoints?.ToDocument().Items("subsets").SelectMany(subset => subset.Items("addresses"))
            .Select(address => address.Text("ip")).ToList() ?? [];
        foreach (var address in hold.Text("data", RestoreHold.OriginalKey).Split(' '))
        {
            if (!Uri.TryCreate($"tcp://{address}", UriKind.Absolute, out var uri)) continue;
            if (uri.IsLoopback || uri.Port < 0 || own.Contains(uri.IdnHost)) continue;
            if (await AcceptsAsync(new DnsEndPoint(uri.IdnHost, uri.Port))) return address;
        }

        return null;
    }

    private async Task<bool> AcceptsAsync(EndPoint server)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(ConnectTimeout);
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(server, timeout.Token);
            return true;
        }
        catch (Exception silence) when (silence is SocketException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            return false;
        }
    }
}
