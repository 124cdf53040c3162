using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Images;
using ControlPlane.Cli;
using ControlPlane.Platform;
using ControlPlane.Server.Backups;
using ControlPlane.Server.Security;

namespace ControlPlane.Commands.Backups;

/// <summary><c>controlplane backup</c>: the commands that need no server, and those that do.</summary>
internal static class BackupCommand
{
    public static Command Create(Terminal terminal) =>
        new("backup", "Set up scheduled backups, list them and restore one.")
        {
            Keygen(terminal), BackupSetupCommands.Setup(terminal), BackupSetupCommands.Now(terminal),
            BackupSetupCommands.Disable(terminal), List(terminal), Restore(terminal),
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
            var files = new List<(string Name, long SizeBytes)>();
            foreach (var file in (await storage.ListAsync(stop)).OrderBy(file => file.Name, StringComparer.Ordinal))
            {
                if (!file.Name.EndsWith(BackupName.Extension, StringComparison.Ordinal)) continue;
                if (keys is null || await IsForAsync(storage, file.Name, keys, stop)) files.Add(file);
            }

            var rows = files.Select(file => (string[])[Path.Join(place, file.Name), ByteSize.Format(file.SizeBytes)]);
            var items = files.Select(
                file => new JsonObject { ["backup"] = Path.Join(place, file.Name), ["sizeBytes"] = file.SizeBytes });
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonOutput.ListOf(items));
            else if (files.Count > 0) new TablePrinter(terminal.Out).Print([["BACKUP", "SIZE"], .. rows]);
            else terminal.Error.WriteLine($"no backups in {place}{(keys is null ? "" : " for that key")}");
            if (files.DistinctBy(file => BackupName.Parse(file.Name)?.Owner).Count() > 1)
            {
                terminal.Error.WriteLine("Note: several clusters or restored copies wrote these, so the last may not "
                    + "be the one that you want. Each has its own ID at the end of the name.");
            }

            return ExitCode.Success;
        });
        return list;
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
        var source = new Argument<string>("BACKUP") { Description = "A file or S3 URL from `backup list`" };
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
            var target = options.Read(parsed);
            var keys = AgeKeys.ReadFile("--identity", parsed.GetValue(identity)!);
            string[] parts = [BackupArchive.Registry, BackupArchive.Pki];
            if (parts.Select(part => Path.Combine(target.Data, part)).FirstOrDefault(Path.Exists) is { } existing)
            {
                throw new UserException($"{existing} exists: a restore never overwrites data; use another --data");
            }

            var staging = Path.Combine(target.IsDryRun ? Path.GetTempPath() : target.Data, $"restore-{Guid.NewGuid()}");
            AtomicFile.CreateDirectory(staging);
            try
            {
                await ExtractAsync(parsed.GetValue(source)!, keys, staging, terminal, stop);
                var hosts = target.Members.Select(member => member.Address[..member.Address.LastIndexOf(':')])
                    .Distinct().ToList();
                var pki = PkiDirectory.OpenOrCreate(
                    staging, [.. hosts.Select(host => host.Trim('[', ']'))], TimeProvider.System);
                SnapshotCommand.Restore(Path.Combine(staging, BackupArchive.Snapshot), target, terminal, () =>
                {
                    foreach (var part in parts.Where(part => Directory.Exists(Path.Combine(staging, part))))
                    {
                        AtomicFile.PublishDirectory(Path.Combine(staging, part), Path.Combine(target.Data, part));
                    }

                    var kubeconfig = Path.GetFullPath(Path.Combine(target.Data, "kubeconfig"));
                    AdminKubeConfig.Write(
                        kubeconfig, [.. hosts.Select(host => new Uri($"https://{host}:{parsed.GetValue(port)}"))], pki);
                    terminal.Out.WriteLine($"export KUBECONFIG={kubeconfig}");
                });
                return ReportImages(staging, target, terminal);
            }
            finally
            {
                Directory.Delete(staging, recursive: true);
            }
        });
        return restore;
    }

    // Incomplete images fail a verification, but must not prevent the recovery of everything else.
    private static int ReportImages(string staging, RestoreTarget target, Terminal terminal)
    {
        var registry = Path.Combine(target.IsDryRun ? staging : target.Data, BackupArchive.Registry);
        if (ImageRegistry.IncompleteImagesOf(Path.Combine(staging, BackupArchive.Snapshot), registry) is { } images)
        {
            var problem = $"the backup has missing or corrupt blobs of {images}; push these images again after the "
                + "restore, or use an older backup";
            terminal.Error.WriteLine(target.IsDryRun ? throw new UserException(problem) : $"warning: {problem}");
        }

        return ExitCode.Success;
    }

    private static async Task ExtractAsync(
        string source, List<byte[]> keys, string directory, Terminal terminal, CancellationToken stop)
    {
        var name = Path.GetFileName(source);
        if (name.Length == 0 || Directory.Exists(source))
        {
            throw new InputException($"specify one of the backups that `controlplane backup list {source}` shows");
        }

        using var storage = new BackupLocation(name == source ? "." : source[..^name.Length]).Open();
        var (content, sizeBytes) = await storage.ReadAsync(name, stop);
        var doneBytes = 0L;
        try
        {
            await ProgressIndicator.ShowAsync(terminal, "reading", ReadAsync(), bytes: () => (doneBytes, sizeBytes));
        }
        catch (InvalidDataException unusable)
        {
            throw new UserException($"cannot restore {source}: {unusable.Message}");
        }

        async Task<long> ReadAsync()
        {
            await using var owned = content;
            await StreamPipe.CountAsync(content, bytes => doneBytes = bytes, encrypted => StreamPipe.RunAsync(
                plain => AgeFile.DecryptAsync(encrypted, plain, keys, "--identity", stop),
                plain => BackupArchive.ExtractAsync(plain, directory, stop)), stop);
            return doneBytes;
        }
    }
}
