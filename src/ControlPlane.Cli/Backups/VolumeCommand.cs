using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Volumes;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Backups;

/// <summary><c>controlplane volume</c>: each command creates an object, and waits while the leader copies.</summary>
internal static class VolumeCommand
{
    private delegate Task Complete(JsonObject spec, Cluster cluster, ParseResult parsed, CancellationToken stop);

    public static Command Create(Terminal terminal) =>
        new CommandWithExamples("volume", "Back up, restore and move the claims of the class local.", """
            controlplane volume backup data-db-0
            controlplane get volumebackups
            """)
        {
            WithAction(new CommandWithExamples("backup", "Copy a claim to the servers' backup storage.", """
                controlplane volume backup data-db-0 --name before-upgrade
                """), terminal, () => VolumeBackup.Resource, (_, _, _, _) => Task.CompletedTask),
            CreateRestore(terminal),
            CreateMove(terminal),
            HistoryCommands.Erase(terminal),
        };

    private static Command CreateMove(Terminal terminal)
    {
        var node = NodeOption();
        var command = new CommandWithExamples("move", "Stop a claim's pods, and move its data to another node.", """
            controlplane volume move data-db-0 --node worker-2
            """)
        {
            node,
        };
        return WithAction(command, terminal, () => VolumeMove.Resource, (spec, _, parsed, _) =>
        {
            spec["node"] = parsed.GetValue(node);
            return Task.CompletedTask;
        });
    }

    private static Command CreateRestore(Terminal terminal)
    {
        var node = NodeOption();
        var backup = Text("--backup", "[NAMESPACE/]NAME", "The VolumeBackup (default: the claim's last one)");
        var file = Text("--file", "PATH", "Instead, a path in the backup storage; for administrators");
        var latest = new Option<bool>("--latest")
        {
            Description = "Instead, the claim's newest file, even without a VolumeBackup; for administrators",
        };
        var history = Text("--history", "[NAMESPACE/]ID", "Instead, the latest state of one of `backup histories`");
        var size = Text("--size", "QUANTITY", "The size of a new claim (default: that of the backup's claim)");
        var replace = new Option<bool>("--replace")
        {
            Description = "Replace an existing claim's data, which CLAIM.previous then keeps, and restart its pods",
        };
        var confirmation = new Confirmation(terminal);
        var command = new CommandWithExamples("restore", "Create a claim from a backup, or replace its data.", """
            controlplane volume restore scratch --backup before-upgrade
            controlplane volume restore data-db-0 --replace    # after its node was lost
            """)
        {
            backup, file, latest, history, size, replace, node, confirmation.Option,
        };
        return WithAction(command, terminal, () => VolumeRestore.Resource, async (spec, cluster, parsed, stop) =>
        {
            spec["node"] = parsed.GetValue(node);
            spec["replace"] = parsed.GetValue(replace);
            spec["file"] = parsed.GetValue(file);
            spec["size"] = parsed.GetValue(size);
            if (parsed.GetValue(history) is { } id)
            {
                if (spec["file"] is not null || parsed.GetValue(backup) is not null)
                {
                    throw new InputException("--history excludes --backup and --file; specify one of them");
                }

                var (found, other) = await BackupHistories.FindAsync(cluster, id, stop);
                spec["backup"] = new RecoveryTarget(found.Claim, null, found.Id).BackupName;
                spec["backupNamespace"] = other;
            }
            else if (IsPostgres(spec.Text("claim")) && spec["file"] is null && parsed.GetValue(backup) is null)
            {
                // Its latest state is the last backup with the archived commits since then.
                spec["backup"] = new RecoveryTarget(spec.Text("claim"), Time: null).BackupName;
            }
            else if (parsed.GetValue(latest))
            {
                if (spec["file"] is not null || parsed.GetValue(backup) is not null)
                {
                    throw new InputException("--latest excludes --backup and --file; specify one of them");
                }

                var team = await cluster.Client.GetAsync<Namespace>(null, cluster.Namespace, stop);
                spec["file"] = ClaimBackups.PrefixOf(team, spec.Text("claim")) + ClaimBackups.Latest;
            }
            else if (parsed.GetValue(backup)?.Split('/', 2) is { } parts)
            {
                spec["backup"] = parts[^1];
                spec["backupNamespace"] = parts.Length > 1 ? parts[0] : null;
            }
            else if (spec["file"] is null)
            {
                var last = await LastBackupAsync(cluster, spec.Text("claim"), stop);
                terminal.Out.WriteLine($"using backup {last.Text("name")} of {last.Text("creationTimestamp")}");
                spec["backup"] = last.Text("name");
            }
        }, confirmation);
    }

    /// <summary>Returns the metadata of a claim's last successful VolumeBackup.</summary>
    public static async Task<JsonObject> LastBackupAsync(Cluster cluster, string claim, CancellationToken stop)
    {
        var lasts = (await cluster.Client.ListAsync(VolumeBackup.Resource, new(cluster.Namespace), stop)).Items
            .Select(item => item.ToDocument())
            .Where(backup => backup.Text("spec", "claim") == claim)
            .Where(backup => backup.Text("status", "phase") == VolumeCopyPhase.Succeeded)
            .OrderByDescending(backup => backup.Text("status", "file"), StringComparer.Ordinal)
            .DistinctBy(backup => ClaimBackups.OriginOf(backup.Text("status", "file"))).ToList();
        return lasts switch
        {
            [var only] => only.Metadata(),
            [] => throw new UserException($"claim {claim} has no backup; name another with --backup, from: "
                + $"controlplane get volumebackups -n {cluster.Namespace}, or use --history, from: "
                + $"controlplane backup histories -n {cluster.Namespace}"),
            _ => throw new UserException($"claim {claim} was recreated, so its last backup may lack the earlier "
                + $"data; choose {string.Join(" or ", lasts.Select(Describe))}"),
        };

        static string Describe(JsonObject backup) => $"--backup {backup.Text("metadata", "name")} "
            + $"({ByteSize.Format(backup.Number("status", "copiedBytes") ?? 0)}, "
            + $"{backup.Text("metadata", "creationTimestamp")})";
    }

    private static bool IsPostgres(string claim) => DatabaseClaimName.Parse(claim) is { Engine: "postgres" };

    private static string? LostCommitsWarningOf(JsonObject restore, string @namespace)
    {
        var claim = restore.Text("claim");
        var backup = restore.Text("backup");
        if (DatabaseClaimName.Parse(claim) is not { Engine: "postgres" } database) return null;
        if (RecoveryTarget.OfBackupName(backup) is not null) return null;
        if (backup.StartsWith(PreviousClaim.NameOf(claim), StringComparison.Ordinal)) return null;
        return "warning: this leaves out the commits since the backup; to keep them, run instead: "
            + $"controlplane app db restore postgres -n {@namespace} -a {database.Stem} --time latest";
    }

    private static Option<string?> NodeOption() =>
        Text("--node", "NODE", "The destination (default: a schedulable node)");

    private static Option<string?> Text(string flag, string helpName, string description) =>
        new(flag) { HelpName = helpName, Description = description };

    // The kind is resolved late, so that other commands do not load the API's facts.
    private static Command WithAction(Command command, Terminal terminal, Func<ResourceDescriptor> kind,
        Complete complete, Confirmation? confirmation = null)
    {
        var claim = new ObjectArgument<string>("claim", "persistentvolumeclaims")
        {
            Description = "A PersistentVolumeClaim",
            HelpName = "CLAIM",
        };
        var name = Text("--name", "NAME", "The operation's name (default: the claim's, with a random suffix)");
        command.Add(claim);
        command.Add(name);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var claimName = parsed.GetValue(claim)!;
            var spec = new JsonObject { ["claim"] = claimName };
            await complete(spec, cluster, parsed, stop);
            var notice = new ReplacementNotice(cluster, claimName, terminal);
            var previous = PreviousClaim.NameOf(claimName);
            if (confirmation is not null && spec.Flag("replace") == true)
            {
                if (LostCommitsWarningOf(spec, cluster.Namespace) is { } warning) terminal.Error.WriteLine(warning);
                await notice.BeginAsync(stop);
                var loss = $"the current data of claim {cluster.Namespace}/{claimName}";
                await confirmation.RequireAsync(parsed, loss, stop);
            }

            await VolumeCopyFollower.CopyAsync(cluster, kind(), spec, parsed.GetValue(name), terminal, stop);
            await notice.PrintAfterAsync(
                $"controlplane volume restore -n {cluster.Namespace} {claimName} --replace --backup {previous}", stop);
            return ExitCode.Success;
        });
        return command;
    }
}
