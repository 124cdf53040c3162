using ControlPlane.Agent;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>The first half of <c>setup --new-host</c>. It changes nothing in the cluster (ADR 247).</summary>
internal static class HostCopy
{
    /// <summary>Sets aside all that this host has of its original, unless an earlier run has done that.</summary>
    /// <returns>The request with which the host then joins.</returns>
    public static async Task<SetupRequest> SetAsideAsync(
        SetupRequest request, JoinToken? token, Terminal terminal, CancellationToken stop)
    {
        if (request.ReplacesServer || request.Restore is not null)
        {
            throw new InputException("--new-host starts empty; omit --replace-server and --restore");
        }

        if (SetupState.Find() is not { } saved) return RequireJoin(request);
        var name = request.Name ?? AgentOptions.DefaultNodeName;
        if (saved.HoldsAddress && name == saved.Name) return request;
        if (saved.HoldsAddress && !request.IgnoresChecks)
        {
            throw new UserException($"--new-host: this host has the address {saved.Address} of {saved.Name}, so it "
                + "may be the original. Give a copy another address first, or add --ignore-checks");
        }

        if (name == saved.Name) throw new InputException($"--new-host needs --name, with another than {name}");
        if (token is null)
        {
            throw new InputException("--new-host needs --token-file FILE. On a server, create the token with "
                + "`controlplane token create`, or for a server with `--role server`");
        }

        var join = request.Join ?? (saved.IsServer ? $"https://{saved.ApiUrl.Authority}" : saved.Join!);
        await token.DiscoverAsync(join, stop);
        await RemoveUnitsAsync(stop);
        var kept = Path.Combine(SetupState.Root, ServerReplacement.StampedName("copy"));
        AtomicFile.CreateDirectory(kept);
        string[] directories = [SetupState.AgentDirectory, SetupState.ServerDirectory];
        foreach (var path in directories.Where(Directory.Exists)) AtomicFile.PublishDirectory(path, KeptPathOf(path));

        // The state comes last, so that an interrupted run can be repeated.
        string[] files = [SetupState.SnapshotPath, SetupState.PreviousSnapshotPath, SetupState.FilePath];
        foreach (var path in files.Where(File.Exists)) AtomicFile.Publish(path, KeptPathOf(path), Durability.PowerLoss);
        terminal.Out.WriteLine($"Moved the volumes and credentials of {saved.Name} to {kept}; delete it if this host "
            + "is only a copy");
        return request with { Join = join, Name = name };

        string KeptPathOf(string path) => Path.Combine(kept, Path.GetFileName(path));
    }

    // Without a cluster to join, the run would create one.
    private static SetupRequest RequireJoin(SetupRequest request) => request.Join is not null ? request
        : throw new InputException("--new-host: this host has no data from `setup` any more; add --join URL");

    private static async Task RemoveUnitsAsync(CancellationToken stop)
    {
        var units = ((string[])["agent", "server"]).Select(InstallCommand.UnitPathOf).Where(File.Exists).ToList();
        foreach (var unit in units) await Systemctl.RunAsync("disable", "--now", Path.GetFileName(unit));
        if (Directory.Exists(SetupState.AgentDirectory))
        {
            await AgentCleanup.RunAsync(SetupState.AgentDirectory, containerdSocket: null, TimeProvider.System, stop);
        }

        units.ForEach(File.Delete);
    }
}
