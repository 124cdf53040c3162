using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Backups.Clusters;
using ControlPlane.Cli.Runtime;
using ControlPlane.Replica.Offline;

namespace ControlPlane.Cli.Backups;

/// <summary><c>controlplane snapshot</c>: backs up the store to a file and restores it.</summary>
internal static class SnapshotCommand
{
    // A store has a few dozen kinds. Any further prefixes are summed into one row.
    private const int PrefixesShownMax = 40;

    public static Command Create(Terminal terminal) => new("snapshot", "Save, inspect and restore store snapshots.")
    {
        Save(terminal), Inspect(terminal), Restore(terminal),
    };

    private static CommandWithExamples Save(Terminal terminal)
    {
        var file = new Argument<string>("FILE")
        {
            Description = "Output file; an existing file is replaced atomically",
        };
        var save = new CommandWithExamples(
            "save", "Save a snapshot that includes every acknowledged write, and verify it.", """
            controlplane snapshot save backup.snap
            """)
        {
            file,
        };
        var options = ClusterOptions.AddTo(save, hasNamespace: false);
        save.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var path = parsed.GetValue(file)!;
            var report = await SnapshotDownload.SaveAsync(cluster, terminal, path, cancellationToken);
            terminal.Out.WriteLine(string.Create(
                CultureInfo.InvariantCulture, $"saved {path}: revision {report.Revision}, {report.KeyCount} "
                    + $"keys, {report.SizeBytes} bytes, checksums verified"));
            return ExitCode.Success;
        });
        return save;
    }

    private static CommandWithExamples Inspect(Terminal terminal)
    {
        var file = new Argument<string>("FILE")
        {
            Description = "File from `snapshot save` or from a member's data directory",
        };
        var output = new OutputOption();
        var inspect = new CommandWithExamples(
            "inspect", "Verify a snapshot file and summarize its contents. Does not need a server.", """
            controlplane snapshot inspect backup.snap
            controlplane snapshot inspect backup.snap -o json
            """)
        {
            file, output,
        };
        inspect.SetAction(parsed =>
        {
            var report = Read(parsed.GetValue(file)!, SnapshotFile.Inspect);
            if (parsed.GetValue(output) == "json")
            {
                terminal.Out.WriteJson(ToJson(report));
            }
            else Print(report, terminal);
            return ExitCode.Success;
        });
        return inspect;
    }

    private static CommandWithExamples Restore(Terminal terminal)
    {
        var file = new Argument<string>("FILE") { Description = "File from `snapshot save`" };
        var restore = new CommandWithExamples(
            "restore", "Initialize a server of a new cluster from a snapshot, on any host. "
            + "Run it once per server, with the same file.", """
            controlplane snapshot restore backup.snap --data s1 --name s1 --initial-cluster s1=10.0.0.1:7000 --dry-run
            controlplane snapshot restore backup.snap --data s1 --name s1 \
              --initial-cluster s1=10.0.0.1:7000,s2=10.0.0.2:7000,s3=10.0.0.3:7000
            """)
        {
            file,
        };
        var options = RestoreOptions.AddTo(restore);
        restore.SetAction(parsed => Restore(parsed.GetValue(file)!, options.Read(parsed), terminal));
        return restore;
    }

    /// <param name="restoreFiles">Adds keys and blobs once the snapshot is verified, except in a dry run.</param>
    /// <param name="journal">The latest state of the credentials, or null if that is unknown.</param>
    public static void Restore(string file, RestoreTarget target, Terminal terminal, Action? restoreFiles = null,
        CredentialJournal? journal = null)
    {
        var credentials = new RestoredCredentials(Read(file, CredentialJournal.ObjectsIn), journal);
        List<byte[]> omitted = [.. credentials.Revoked.Select(item => ObjectKeys.Of(item.Key))];

        // A backup is restored without the old servers' addresses, to which agents and pods would keep connecting.
        if (restoreFiles is not null) omitted.Add(ObjectKeys.Of(Endpoints.Resource, "default", "kubernetes"));
        var hold = new RestoreHold(target, Read(file, SnapshotFile.Inspect), isBackup: restoreFiles is not null);
        var plan = Read(
            file, path => RestorePlan.Of(path, target.Name, target.Members, target.Token, omitted, hold.ToRecord()));
        Print(plan.Source, terminal);
        terminal.Out.WriteLine();
        terminal.Out.WriteLine($"becomes member {target.Name}, id {plan.Member}, of the new cluster {plan.ClusterId}: "
            + string.Join(", ", target.Members.Select(member => $"{member.Name}={member.Address}")));
        terminal.Out.WriteLine(
            $"resumes at revision {Format(plan.Revision)}, which forces clients of the old cluster to relist");
        hold.Print(terminal);
        credentials.Print(terminal);
        if (restoreFiles is null && plan.Source.EncryptionKeyId is { } key)
        {
            terminal.Out.WriteLine($"needs key {key} in pki/encryption.keys or --encryption-key-file to start");
        }

        if (target.IsDryRun)
        {
            terminal.Out.WriteLine($"dry run: nothing was written; {target.Store} is empty");
            return;
        }

        restoreFiles?.Invoke();
        plan.Execute(target.Store);
        if (target.IsStartedByCaller) return;
        terminal.Out.WriteLine($"restored to {target.Store}; start it with `controlplane server --name {target.Name} "
            + $"--data {target.Data} …` once every listed server has been restored");
    }

    private static T Read<T>(string path, Func<string, T> read)
    {
        try
        {
            return read(path);
        }
        catch (InvalidDataException broken)
        {
            throw new UserException(broken.Message);
        }
        catch (Exception missing) when (missing is IOException or UnauthorizedAccessException)
        {
            throw new UserException($"cannot read {path}: {missing.Message}");
        }
    }

    private static void Print(SnapshotReport report, Terminal terminal)
    {
        new TablePrinter(terminal.Out).Print([
            ["cluster", report.ClusterId?.ToString() ?? "unknown (a member's local snapshot)"],
            ["members", string.Join(", ", report.Members.Select(member => $"{member.Name}={member.Address}"))],
            ["version floor", Format(report.VersionFloor)],
            ["log index", $"{Format(report.Index)}, term {Format(report.Term)}"],
            ["revision", $"{Format(report.Revision)}, history from {Format(report.CompactionFloor)}"],
            ["keys", Format(report.KeyCount)],
            ["encryption key", report.EncryptionKeyId ?? "none needed"],
            ["leases", Format(report.LeaseCount)],
            ["state hash", report.StateHash.ToString("x16", CultureInfo.InvariantCulture)],
            ["size", $"{Format(report.SizeBytes)} bytes, all checksums verified"],
        ]);
        terminal.Out.WriteLine();
        var rows = new List<IReadOnlyList<string>> { (string[])["PREFIX", "KEYS", "VALUE BYTES"] };
        rows.AddRange(report.Prefixes.Take(PrefixesShownMax).Select(prefix => (string[])[prefix.Prefix.Length == 0
            ? "(no slash)" : prefix.Prefix, Format(prefix.KeyCount), Format(prefix.ValueBytes)]));
        if (report.Prefixes.Count > PrefixesShownMax)
        {
            var rest = report.Prefixes.Skip(PrefixesShownMax).ToList();
            rows.Add((string[])[$"({rest.Count} more)",
                Format(rest.Sum(prefix => prefix.KeyCount)), Format(rest.Sum(prefix => prefix.ValueBytes))]);
        }

        new TablePrinter(terminal.Out).Print(rows);
    }

    private static JsonObject ToJson(SnapshotReport report) => new()
    {
        ["clusterId"] = report.ClusterId?.ToString(),
        ["members"] = new JsonArray([.. report.Members.Select(member => new JsonObject
        {
            ["name"] = member.Name,
            ["peerAddress"] = member.Address,
        })]),
        ["versionFloor"] = report.VersionFloor,
        ["index"] = report.Index,
        ["term"] = report.Term,
        ["revision"] = report.Revision,
        ["compactionFloor"] = report.CompactionFloor,
        ["keys"] = report.KeyCount,
        ["encryptionKey"] = report.EncryptionKeyId,
        ["leases"] = report.LeaseCount,
        ["stateHash"] = report.StateHash.ToString("x16", CultureInfo.InvariantCulture),
        ["sizeBytes"] = report.SizeBytes,
        ["prefixes"] = new JsonArray([.. report.Prefixes.Select(prefix => new JsonObject
        {
            ["prefix"] = prefix.Prefix,
            ["keys"] = prefix.KeyCount,
            ["valueBytes"] = prefix.ValueBytes,
        })]),
    };

    private static string Format(long number) => number.ToString(CultureInfo.InvariantCulture);
}
