using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Backups;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Replica;

namespace ControlPlane.Cli.Setup;

/// <summary>Makes this host the only server of a cluster from a backup. Each step can be repeated.</summary>
internal sealed class RestoreSteps(SetupState host, Terminal terminal)
{
    /// <summary>Restores the server's directory, unless that is done or not wanted.</summary>
    /// <returns>The host's new state.</returns>
    public async Task<SetupState> RestoreAsync(RestoreRequest? request, CancellationToken stop)
    {
        if (request is null && host.IsRestoring)
        {
            throw new UserException($"the restore of {host.Backup} has not finished. Give --restore and --identity "
                + "again or, for an empty cluster, first run `controlplane uninstall --delete-data`");
        }

        if (request is null || (request.Backup == host.Backup && !host.IsRestoring)) return host;
        if (host.Join is not null)
        {
            throw new InputException($"--restore is for a cluster's first host, and this one joins {host.Join}");
        }

        var restore = Prepare(request);
        var existing = restore.ExistingDirectories();
        if (existing.Count > 0 && !host.IsRestoring)
        {
            throw new UserException($"--restore: {existing[0]} exists, and a restore never overwrites data. Use an "
                + $"empty host, or run `controlplane uninstall` and move {SetupState.Root} away");
        }

        if (existing.Count > 0) SetAside(existing);
        var restoring = (host with { Backup = request.Backup, IsRestoring = true, MovedFrom = null }).Save();
        await restore.RunAsync(request.Backup, request.Identity, stop);
        terminal.Out.WriteLine($"Restored {request.Backup}");
        return (restoring with { IsRestoring = false }).Save();
    }

    /// <summary>
    /// After a restore, deletes the Nodes of the lost servers and any of this host's name. Otherwise new hosts could
    /// not take their names, and would check the pod network against them.
    /// </summary>
    public async Task DeleteLostNodesAsync(Cluster admin, CancellationToken stop)
    {
        if (host.Backup is null || host.Agent is not null || SetupState.HasNodeCertificate) return;
        foreach (var node in await admin.Client.ListAsync<Node>(new ListQuery(), stop))
        {
            var name = node.Metadata.Name;
            if (name != host.Name && node.Metadata.Labels?.ContainsKey(Node.ServerLabel) != true) continue;
            await RecoverCommand.MarkVolumesAsLostAsync(admin.Client, name, stop);
            await admin.Client.DeleteIfExistsAsync(new ResourceKey(Node.Resource, null, name), stop);
            terminal.Out.WriteLine($"Deleted the lost node {name}; its claims need a restore");
        }
    }

    // Most likely an interrupted restore wrote them, but an administrator may have restored there by hand since.
    private void SetAside(List<string> directories)
    {
        var kept = Path.Combine(SetupState.ServerDirectory, $"unfinished-{Guid.NewGuid()}");
        AtomicFile.CreateDirectory(kept);
        foreach (var directory in directories)
        {
            AtomicFile.PublishDirectory(directory, Path.Combine(kept, Path.GetFileName(directory)));
        }

        terminal.Out.WriteLine($"Moved the files of the last attempt to {kept}; delete it once the cluster is healthy");
    }

    private BackupRestore Prepare(RestoreRequest request)
    {
        // With a random token, two clusters from one backup reject each other's servers.
        var members = PeerAddress.ParseList($"{host.Name}={host.PeerAddress}");
        var target = new RestoreTarget(SetupState.ServerDirectory, host.Name, members, $"{Guid.NewGuid()}", false)
        {
            HoldsSchedules = request.HoldsSchedules,
            HoldsCluster = request.HoldsCluster,
            ReplacesServer = request.ReplacesServer,
            IsStartedByCaller = true,
        };
        return new BackupRestore(target, SetupState.ApiPort, terminal);
    }
}
