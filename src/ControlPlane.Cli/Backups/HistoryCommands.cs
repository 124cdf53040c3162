using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Volumes;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Backups;

/// <summary>The commands that list the histories in the backup storage, and open those of deleted namespaces.</summary>
internal static class HistoryCommands
{
    public static Command Histories(Terminal terminal)
    {
        var all = new Option<bool>("--all-namespaces", "-A") { Description = "Of all namespaces, also deleted ones" };
        var command = new CommandWithExamples(
            "histories", "List the backups of volumes and databases, and the deleted volumes that nodes keep.", """
            controlplane backup histories
            controlplane backup histories -A
            """) { all };
        var options = ClusterOptions.AddTo(command);
        var json = JsonOutput.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var list = await BackupHistories.ListAsync(cluster, parsed.GetValue(all) ? null : cluster.Namespace, stop);
            string[] header = ["HISTORY", "NAMESPACE", "CLAIM", "VERSION", "BACKUPS", "FIRST", "LAST", "NOTE"];
            var rows = list.Items.OrderBy(one => one.Namespace, StringComparer.Ordinal)
                .ThenBy(one => one.Claim, StringComparer.Ordinal).Select(RowOf);
            if (json.IsWanted(parsed))
            {
                var document = JsonSerializer.SerializeToNode(list, BackupHistoryJson.Default.BackupHistoryList);
                terminal.Out.WriteJson(document!.AsObject());
            }
            else if (list.Items.IsEmpty) terminal.Error.WriteLine("no backups of volumes or databases");
            else new TablePrinter(terminal.Out).Print([header, .. rows]);
            if (list.SilentNodes is { } silent)
            {
                terminal.Error.WriteLine($"note: this lacks the volumes kept on {string.Join(", ", silent)}, which did "
                    + "not respond");
            }

            return ExitCode.Success;
        });
        return command;
    }

    public static Command Grant(Terminal terminal)
    {
        var source = new Argument<string>("SOURCE") { Description = "NAMESPACE.UID, from `backup histories -A`" };
        var to = new Option<string>("--to") { Description = "The namespace", HelpName = "NS", Required = true };
        var revoke = new Option<bool>("--revoke") { Description = "Take the grant back" };
        var command = new CommandWithExamples(
            "grant", "Let a namespace list and restore all backups of a deleted one.", """
            controlplane backup grant shop.0b9c1f52-6a3e-4d0e-9a57-2f1c8e7d4b60 --to shop
            """) { source, to, revoke };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var directory = parsed.GetValue(source)!;
            var isRevoked = parsed.GetValue(revoke);
            var team = await cluster.Client.GetAsync<Namespace>(null, parsed.GetValue(to)!, stop);
            if (!isRevoked) await RequireDeletedAsync(cluster, directory, stop);
            await UpdateAsync(cluster.Client, team, Change, stop);
            var verb = isRevoked ? "may no longer" : "may now";
            terminal.Out.WriteLine($"namespace {team.Metadata.Name} {verb} read the backups of {directory}");
            return ExitCode.Success;

            IEnumerable<string> Change(string[] granted)
            {
                if (!isRevoked) return granted.Union([directory]);
                return granted.Contains(directory) ? granted.Except([directory]) : throw new InputException(
                    $"--to: it has no grant \"{directory}\"; see `controlplane backup histories`");
            }
        });
        return command;
    }

    public static Command Erase(Terminal terminal)
    {
        var id = new Argument<string>("ID") { Description = "A kept volume, from `backup histories`" };
        var all = new Option<bool>("--all-namespaces", "-A") { Description = "Of any namespace, also a deleted one" };
        var confirmation = new Confirmation(terminal);
        var command = new CommandWithExamples("erase", "Erase the data of a deleted claim that its node keeps.", """
            controlplane volume erase kept-3f9a1c07be
            """) { id, all, confirmation.Option };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var name = parsed.GetValue(id)!;
            await confirmation.RequireAsync(parsed, $"the kept volume {name}", stop);
            await BackupHistories.EraseAsync(cluster, parsed.GetValue(all) ? null : cluster.Namespace, name, stop);
            terminal.Out.WriteLine($"{name} erased");
            return ExitCode.Success;
        });
        return command;
    }

    private static string[] RowOf(BackupHistory history)
    {
        string?[] notes =
        [
            history.IsNamespaceGone ? "deleted namespace" : null,
            history.IsOfOtherCluster ? "other cluster" : null,
            history.ArchivedSince is { } since ? $"any time since {Timestamps.Format(since.AddSeconds(1))}" : null,
            history.EndsAtGap ? "ends at a gap" : null,
            history.KeptOn is null ? null
                : $"kept on {history.KeptOn} until {Timestamps.Format(history.Last + KeptVolume.Retention)}",
        ];
        return
        [
            history.Id, history.IsNamespaceGone ? DirectoryOf(history) : history.Namespace, history.Claim,
            history.Version is { } version ? $"{version}" : "<none>", $"{history.BackupCount}",
            Timestamps.Format(history.First), Timestamps.Format(history.Last),
            string.Join(", ", notes.OfType<string>()),
        ];
    }

    private static string DirectoryOf(BackupHistory history) => $"{history.Namespace}.{history.NamespaceUid}";

    // Roles decide who reads the backups of a namespace that exists.
    private static async Task RequireDeletedAsync(Cluster cluster, string directory, CancellationToken stop)
    {
        var histories = (await BackupHistories.ListAsync(cluster, null, stop)).Items;
        if (histories.Any(one => one.IsNamespaceGone && DirectoryOf(one) == directory)) return;
        throw new InputException($"\"{directory}\" is not a deleted namespace with backups; copy its NAMESPACE.UID "
            + "from `controlplane backup histories -A`");
    }

    private static Task UpdateAsync(
        IResourceClient client, Namespace team, Func<string[], IEnumerable<string>> change, CancellationToken stop)
    {
        var key = BackupCatalog.GrantsKey;
        return client.RetryOnConflictAsync(key, current =>
        {
            var map = current?.ToDocument() ?? new JsonObject { ["apiVersion"] = "v1", ["kind"] = "ConfigMap" };
            var granted = string.Join(' ', change(BackupCatalog.GrantsOf(map, team)));
            map.Metadata()["name"] = key.Name;
            if (granted == "") map.ObjectOrNew("data").Remove(team.Metadata.Uid);
            else map.ObjectOrNew("data")[team.Metadata.Uid] = granted;
            return current is null
                ? client.CreateAsync(key.Resource, key.Namespace, JsonBytes.Of(map), WriteQuery.Default, stop)
                : client.UpdateAsync(key, null, JsonBytes.Of(map), WriteQuery.Default, stop);
        }, stop);
    }
}
