using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Cli.Backups;

/// <summary>The commands that write <see cref="BackupSetup"/>.</summary>
internal static class BackupSetupCommands
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    public static Command Setup(Terminal terminal)
    {
        var location = new Argument<string?>("LOCATION")
        {
            Description = "A directory that all servers mount, or s3://BUCKET/PREFIX with the AWS_* variables",
            Arity = ArgumentArity.ZeroOrOne,
        };
        Option<string?>[] values =
        [
            Text(BackupSetup.Recipients, "age1…,…", "Public keys to encrypt to, from `controlplane backup keygen`"),
            Text(BackupSetup.Schedule, "CRON", $"When to back up, in UTC (default: {BackupSettings.DefaultSchedule})"),
            Text(BackupSetup.ClusterRetention, "N|default", $"Backups to keep (default: {Retention.OfClusters})"),
            Text(BackupSetup.VolumeRetention, "N|default",
                $"Backups to keep of each claim (default: {Retention.OfVolumes})"),
        ];
        var keyFile = Text("volume-key-file", "FILE", "Further keys with which to read earlier backups of volumes");
        var rotate = new Option<bool>("--rotate-volume-key") { Description = "Encrypt volumes to a new key" };
        var command = new CommandWithExamples("setup",
            "Set up backups of the cluster and its volumes, and wait for one. What you omit keeps its value.", """
            controlplane backup setup s3://backups/production --recipient "$(cat backup.pub)"
            controlplane backup setup --schedule @hourly
            """) { location };
        foreach (var option in (Option[])[.. values, keyFile, rotate]) command.Add(option);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            var added = parsed.GetValue(keyFile) is { } path ? AgeKeys.ReadFile(keyFile.Name, path) : [];
            using var cluster = options.Connect(parsed, terminal);
            await RequireSupportAsync(cluster, stop);
            await RequireReplacementsAsync(cluster, parsed, stop);
            await UpdateAsync(cluster.Client, Change, stop);
            await WaitForBackupAsync(cluster.Client, terminal, stop);
            return ExitCode.Success;

            void Change(BackupSetup setup)
            {
                if (parsed.GetValue(location) is { } place) SetLocation(setup, place, terminal);
                if (!setup.IsEnabled) throw new InputException("specify a directory or s3://BUCKET/PREFIX");
                foreach (var option in values)
                {
                    if (parsed.GetValue(option) is not { } value) continue;
                    if (value == "") throw new InputException($"{option.Name} is empty; give a value, or omit it");
                    setup[option.Name[2..]] = value == "default" ? null : value;
                }

                var keys = setup.ReadVolumeKeys();
                if (keys.Count == 0 || parsed.GetValue(rotate)) keys.Insert(0, AgeKeys.NewPrivate());
                setup[BackupSetup.VolumeKeys] = AgeKeys.FormatPrivateLines([.. keys, .. added]);

                // Before anything is sent, so that a private key that was given by mistake reaches no server.
                _ = setup.ToSettings();
            }
        });
        return command;
    }

    public static Command Now(Terminal terminal)
    {
        var command = new CommandWithExamples("now", "Back up the cluster outside its schedule, and wait for it.", """
            controlplane backup now
            """);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            await UpdateAsync(cluster.Client, RequireEnabled, stop);
            await WaitForBackupAsync(cluster.Client, terminal, stop);
            return ExitCode.Success;
        });
        return command;
    }

    public static Command Disable(Terminal terminal)
    {
        var command = new CommandWithExamples(
            "disable", "Undo `backup setup`. The backups, and the keys that read those of volumes, are kept.", """
            controlplane backup disable
            """);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            await UpdateAsync(cluster.Client, setup =>
            {
                RequireEnabled(setup);
                foreach (var name in S3Location.Variables.Append(BackupSetup.Location)) setup[name] = null;
            }, stop);
            terminal.Out.WriteLine("backups are off, unless the servers have backup flags");
            return ExitCode.Success;
        });
        return command;
    }

    private static Option<string?> Text(string name, string helpName, string description) =>
        new($"--{name}") { HelpName = helpName, Description = description };

    private static void RequireEnabled(BackupSetup setup)
    {
        if (!setup.IsEnabled) throw new UserException("backups are not set up; run `controlplane backup setup`");
    }

    private static void SetLocation(BackupSetup setup, string place, Terminal terminal)
    {
        var location = new BackupLocation(place);
        if (setup[BackupSetup.Location] is { } previous && previous != $"{location}")
        {
            terminal.Error.WriteLine($"Note: to restore earlier backups of volumes, copy {previous}/volumes there.");
        }

        setup[BackupSetup.Location] = $"{location}";
        foreach (var name in S3Location.Variables)
        {
            setup[name] = location.IsS3 ? Environment.GetEnvironmentVariable(name) : null;
        }
    }

    private static async Task RequireSupportAsync(Cluster cluster, CancellationToken stop)
    {
        var body = await cluster.Connection.FetchAsync(
            HttpMethod.Get, $"{MemberApi.Root}members", cancellationToken: stop);
        var floor = AdministrationBodies.ReadResponse<MemberListing>(JsonNode.Parse(body)).VersionFloor;
        if (floor is not null) return;
        throw new UserException(
            "this cluster runs on an external etcd; use `etcdctl snapshot save`, and --volume-backup-to for volumes");
    }

    // Overriding these flags with defaults would delete backups, or leave them without their key. A server reports
    // them only until the first setup.
    private static async Task RequireReplacementsAsync(Cluster cluster, ParseResult parsed, CancellationToken stop)
    {
        (Setting Flag, string Option)[] replacements =
        [
            (ServerFlags.BackupRetention, "--retention"),
            (ServerFlags.VolumeBackupRetention, "--volume-retention"),
            (ServerFlags.VolumeBackupKeyFile, "--volume-key-file"),
        ];
        var page = await cluster.Connection.FetchAsync(HttpMethod.Get, "/metrics", cancellationToken: stop);
        var lines = Encoding.UTF8.GetString(page).Split('\n');
        foreach (var (flag, option) in replacements.Where(row => parsed.GetValue<string?>(row.Option) is null))
        {
            var series = $"controlplane_server_setting{{flag=\"{flag.Name}\"}} ";
            if (!lines.Any(line => line.StartsWith(series, StringComparison.Ordinal) && line != $"{series}0")) continue;
            throw new InputException($"the setup overrides the servers' {flag.Flag}; give its value as {option}");
        }
    }

    private static Task UpdateAsync(IResourceClient client, Action<BackupSetup> change, CancellationToken stop) =>
        client.RetryOnConflictAsync(BackupSetup.Key, current =>
        {
            var secret = current?.ToDocument() ?? new JsonObject { ["apiVersion"] = "v1", ["kind"] = "Secret" };
            var setup = new BackupSetup(secret);
            change(setup);
            setup[BackupSetup.Request] = $"{Guid.NewGuid()}";
            secret.Metadata()["name"] = BackupSetup.Key.Name;
            secret["data"] = setup.ToData();
            var body = JsonBytes.Of(secret);
            return current is null
                ? client.CreateAsync(Secret.Resource, BackupSetup.Key.Namespace, body, WriteQuery.Default, stop)
                : client.UpdateAsync(BackupSetup.Key, null, body, WriteQuery.Default, stop);
        }, stop);

    private static async Task WaitForBackupAsync(IResourceClient client, Terminal terminal, CancellationToken stop)
    {
        var hold = await client.FindAsync(ClusterHold.Key, stop);
        if (ClusterHold.IsIn(hold?.ToDocument())) throw new UserException($"no backup starts: {ClusterHold.Message}");
        string? warning = null;
        var waiting = Poll.UntilAsync(ReadOutcomeAsync, name => name is not null, PollInterval,
            Timeout.InfiniteTimeSpan, TimeProvider.System, stop);
        terminal.Out.WriteLine($"wrote {await ProgressIndicator.ShowAsync(terminal, "backing up", waiting)}");
        if (warning is not null) terminal.Error.WriteLine(warning);

        // Reads the Secret each time, because another command may have changed it again.
        async Task<string?> ReadOutcomeAsync()
        {
            var setup = new BackupSetup((await client.FindAsync(BackupSetup.Key, stop))?.ToDocument());
            RequireEnabled(setup);
            var status = (await client.FindAsync(BackupScheduler.StatusKey, stop))?.ToDocument().Object("data");
            if (status.Text("lastSetup") != setup.Version) return null;
            if (status.TextOrNull("lastWarning") is { } text) warning = $"warning: {text}";
            return status.TextOrNull("lastError") is { } error
                ? throw new UserException($"{error}. The settings are stored, and the leader keeps using them")
                : $"{setup[BackupSetup.Location]}/{status.Text("lastName")}";
        }
    }
}
