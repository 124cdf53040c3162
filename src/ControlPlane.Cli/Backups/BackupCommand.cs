using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Backups;

/// <summary><c>controlplane backup</c>: the commands that need no server, and those that do.</summary>
internal static class BackupCommand
{
    public static Command Create(Terminal terminal) =>
        new("backup", "Set up scheduled backups, list them and restore one.")
        {
            Keygen(terminal), BackupSetupCommands.Setup(terminal), BackupSetupCommands.Now(terminal),
            BackupSetupCommands.Disable(terminal), List(terminal), Restore(terminal),
            HistoryCommands.Histories(terminal), HistoryCommands.Grant(terminal), RecoverCommand.Create(terminal),
            ResumeCommand.Create(terminal),
        };

    private static CommandWithExamples Keygen(Terminal terminal)
    {
        var file = new Argument<string>("FILE") { Description = "New file for the private key" };
        var keygen = new CommandWithExamples(
            "keygen", "Create an age key pair, and print the public key for `backup setup`.", """
            controlplane backup keygen backup.key
            """) { file };
        keygen.SetAction(parsed =>
        {
            var path = parsed.GetValue(file)!;
            var key = AgeKeys.NewPrivate();
            if (path.Length == 0 || Path.Exists(path))
            {
                throw new UserException($"\"{path}\" is not a new file; a key is never overwritten");
            }

            var recipient = AgeKeys.FormatPublic(AgeKeys.PublicOf(key));
            AtomicFile.WriteSecret(path, $"# public key: {recipient}\n{AgeKeys.FormatPrivate(key)}\n");
            terminal.Error.WriteLine($"No backup can be restored without {path}. Keep it away from the servers.");
            terminal.Out.WriteLine(recipient);
            return ExitCode.Success;
        });
        return keygen;
    }

    private static CommandWithExamples List(Terminal terminal)
    {
        var location = new Argument<string>("LOCATION") { Description = "A directory, or s3://BUCKET/PREFIX" };
        var identity = new Option<string?>("--identity")
        {
            Description = "List only the backups that this private key opens",
            HelpName = "FILE",
        };
        var list = new CommandWithExamples("list", "List backups, oldest first.", """
            controlplane backup list s3://backups/production --identity backup.key
            """) { location, identity };
        var json = JsonOutput.AddTo(list);
        list.SetAction(async (parsed, stop) =>
        {
            var place = parsed.GetValue(location)!;
            var keys = parsed.GetValue(identity) is { } path ? AgeKeys.ReadFile("--identity", path) : null;
            using var storage = new BackupLocation(place).Open();
            var files = await FindAsync(storage, keys, stop);
            var rows = files.Select(file => (string[])[Path.Join(place, file.Name), ByteSize.Format(file.SizeBytes)]);
            var items = files.Select(
                file => new JsonObject { ["backup"] = Path.Join(place, file.Name), ["sizeBytes"] = file.SizeBytes });
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonOutput.ListOf(items));
            else if (files.Count > 0) new TablePrinter(terminal.Out).Print([["BACKUP", "SIZE"], .. rows]);
            else terminal.Error.WriteLine($"no backups in {place}{(keys is null ? "" : " for that key")}");
            return ExitCode.Success;
        });
        return list;
    }

    /// <summary>Returns the backups of clusters in a location, oldest first.</summary>
    /// <param name="keys">Selects those that one of them opens. Null for all.</param>
    public static async Task<List<(string Name, long SizeBytes)>> FindAsync(
        IBackupStorage storage, List<byte[]>? keys, CancellationToken stop)
    {
        var files = new List<(string Name, long SizeBytes)>();
        foreach (var file in (await storage.ListAsync(stop)).OrderBy(file => file.Name, StringComparer.Ordinal))
        {
            if (!file.Name.EndsWith(BackupName.Extension, StringComparison.Ordinal)) continue;
            if (keys is null || await IsForAsync(storage, file.Name, keys, stop)) files.Add(file);
        }

        return files;
    }

    private static async Task<bool> IsForAsync(
        IBackupStorage storage, string name, List<byte[]> keys, CancellationToken stop)
    {
        try
        {
            await using var content = (await storage.ReadAsync(name, stop)).Content;
            return await AgeFile.IsForAsync(content, keys, stop);
        }
        catch (IOException)
        {
            // A running cluster may have deleted it since the listing.
            if ((await storage.ListAsync(stop)).Exists(file => file.Name == name)) throw;
            return false;
        }
    }

    private static CommandWithExamples Restore(Terminal terminal)
    {
        var source = new Argument<string>("BACKUP") { Description = "A location, or a file from `backup list`" };
        var identity = new Option<string>("--identity")
        {
            Description = "File with the private key, from `backup keygen` or age-keygen",
            HelpName = "FILE",
            Required = true,
        };
        var port = new Option<ushort>("--port")
        {
            Description = "Port of the API in the new kubeconfig",
            DefaultValueFactory = _ => 6443,
        };
        var restore = new CommandWithExamples("restore",
            "Create a new server's data directory from a backup. Run it once per server, with the same backup.", """
            controlplane backup restore backup.tar.gz.age --identity backup.key --data s1 --name s1 \
              --initial-cluster s1=10.0.1.1:7000,s2=10.0.1.2:7000,s3=10.0.1.3:7000
            """) { source, identity, port };
        var options = RestoreOptions.AddTo(restore);
        restore.SetAction(async (parsed, stop) =>
        {
            var restoration = new BackupRestore(options.Read(parsed), parsed.GetValue(port), terminal);
            await restoration.RunAsync(parsed.GetValue(source)!, parsed.GetValue(identity)!, stop);
            return ExitCode.Success;
        });
        return restore;
    }
}
