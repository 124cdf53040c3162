using System.CommandLine;
using ControlPlane.Agent;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Installation;

/// <summary><c>controlplane uninstall</c>: removes this host's server and agent.</summary>
internal static class UninstallCommand
{
    public static Command Create(Terminal terminal, Command server, Command agent)
    {
        var data = new Option<string?>("--data")
        {
            Description = "Uninstall only the server, agent or dev cluster with this data directory, which needs no "
                + "unit (default: those of the units).",
            HelpName = "DIR",
        };
        var delete = new Option<bool>("--delete-data")
        {
            Description = "Also delete the store, keys, images, logs and local volumes. This cannot be undone. "
                + "A server from `setup` first leaves its cluster.",
        };
        var deleteClaims = new Option<bool>(ClaimGuard.Flag)
        {
            Description = "With --delete-data, also delete the volumes that workloads of a remaining cluster use.",
        };
        var runtime = new Option<string?>(AgentFlags.Runtime.Flag)
        {
            Description = "The containerd socket of an agent without a unit, if it is not the default.",
            HelpName = "oci:SOCKET",
        };
        var confirmation = new Confirmation(terminal);
        var command = new CommandWithExamples("uninstall", "Stop this host's server, agent and pods. Removes their "
            + "systemd units, links, firewall rules, mounts and cgroups. Keeps the data.",
            """
            controlplane uninstall
            controlplane uninstall --data .controlplane-agent --delete-data
            """) { data, delete, deleteClaims, runtime, confirmation.Option };
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(data) == "") throw new InputException("--data is empty; name a directory");
            var (units, paths) = Select([agent, server], parsed.GetValue(data));
            var socket = (parsed.GetValue(runtime) ?? units.FirstOrDefault()?.Runtime) is { } chosen
                ? AgentFlags.Runtime.Parse(chosen).Socket : null;
            var setup = parsed.GetValue(delete) && parsed.GetValue(data) is null ? SetupState.Find() : null;
            var deletion = Deletion.None;
            if (parsed.GetValue(delete))
            {
                deletion = await ChooseDeletionAsync(paths, parsed.GetValue(deleteClaims), terminal, stop);
                var deleted = setup is null ? paths : paths.Concat(SetupState.FindCopies());
                await confirmation.RequireAsync(parsed, $"all data in {string.Join(" and ", deleted)}", stop);
            }

            // A host that loses its data cannot return under its old identity.
            using var departure = setup is null ? null : await ClusterDeparture.BeginAsync(setup, terminal, stop);
            if (units.Count > 0) await UpgradeUnit.StopAsync();
            if (units.Count > 0) await UpgradeUnit.RemoveAsync();
            foreach (var unit in units) await Systemctl.RunAsync("disable", "--now", Path.GetFileName(unit.UnitPath));
            foreach (var path in paths)
            {
                using var directory = new InstalledData(path);
                if (!directory.IsRecognized) terminal.Out.WriteLine($"Skipped {path}: not a data directory");
                else await CleanAsync(directory, socket, deletion, terminal, stop);
            }

            // Delete the units last, so that a repeat after a failure still finds the data directories.
            foreach (var unit in units)
            {
                File.Delete(unit.UnitPath);
                terminal.Out.WriteLine($"Removed {unit.UnitPath}");
            }

            if (units.Count > 0) await Systemctl.RunAsync("daemon-reload");
            if (departure is not null) await departure.DeleteNodeAsync(stop);
            if (setup is not null) SetupState.Delete();
            return ExitCode.Success;
        });
        return command;
    }

    private static (List<InstalledUnit> Units, List<string> Paths) Select(Command[] commands, string? data)
    {
        var only = data is null ? null : Path.TrimEndingDirectorySeparator(Path.GetFullPath(data));
        var units = commands.Select(InstalledUnit.Find).OfType<InstalledUnit>()
            .Where(unit => only is null || unit.Data?.TrimEnd('/') == only).ToList();

        // An interrupted `setup`, or an earlier `uninstall`, leaves data without a unit.
        var hasSetup = only is null && SetupState.Exists;
        if (units.Count > 0 || hasSetup)
        {
            if (!Environment.IsPrivilegedProcess) throw new UserException("removing units needs root; use sudo");
            string[] ofSetup = hasSetup ? [SetupState.AgentDirectory, SetupState.ServerDirectory] : [];
            var ofUnits = units.Select(unit => unit.Data).OfType<string>();
            return (units, [.. ofUnits.Union(ofSetup.Where(Directory.Exists))]);
        }

        if (only is null)
        {
            throw new UserException("this host has no controlplane-server or controlplane-agent unit; for a "
                + "process that was started in another way, name its directory with --data");
        }

        using var directory = new InstalledData(only);
        return directory.IsRecognized ? ([], [only]) : throw new UserException($"--data {data}: not a data "
            + "directory that this user can read; give the --data of the server or agent, and run as the same user");
    }

    private static async Task<Deletion> ChooseDeletionAsync(
        List<string> paths, bool deletesClaims, Terminal terminal, CancellationToken stop) =>
        await ClaimGuard.CheckAsync(paths, deletesClaims, terminal, stop) ? Deletion.All : Deletion.ExceptVolumes;

    private static async Task CleanAsync(
        InstalledData directory, string? socket, Deletion deletion, Terminal terminal, CancellationToken stop)
    {
        directory.Lock();
        if (directory.AgentDirectory is { } agent)
        {
            terminal.Out.WriteLine($"Stopping the pods of {agent} …");
            await AgentCleanup.RunAsync(agent, socket, TimeProvider.System, stop);
            terminal.Out.WriteLine("Removed their mounts, cgroups, links and firewall rules");
        }

        var path = directory.FullPath;
        if (deletion == Deletion.None)
        {
            var flags = Path.GetDirectoryName(path) == SetupState.Root ? "--delete-data" : "--data and --delete-data";
            terminal.Out.WriteLine($"Kept {path}. To delete it, run this with {flags}");
            return;
        }

        var kept = directory.Delete(keepsVolumes: deletion == Deletion.ExceptVolumes);
        terminal.Out.WriteLine(
            kept.Count > 0 ? $"Deleted the data in {path}; kept {string.Join(", ", kept)}" : $"Deleted {path}");
    }

    private enum Deletion
    {
        None,
        ExceptVolumes,
        All,
    }
}
