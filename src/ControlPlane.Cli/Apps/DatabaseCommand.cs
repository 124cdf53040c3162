using System.CommandLine;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Backups;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Cli.Apps;

/// <summary><c>controlplane app db</c>: works with the data of an app's databases.</summary>
/// <param name="define">Gives a command the flags of all <c>app</c> commands, and its action.</param>
internal sealed class DatabaseCommand(
    Terminal terminal, Func<Command, Func<AppSession, ParseResult, CancellationToken, Task<int>>, Command> define)
{
    private const string DatabaseArgument = "DATABASE";

    private readonly Argument<string> _engine = new(DatabaseArgument)
    {
        Description = "postgres, redis, or the name of a DatabaseServer",
    };

    /// <summary>Returns the app whose database a command names, as in <c>orders-postgres</c>.</summary>
    /// <param name="given">The value of <c>--app</c>, which is returned if the command names only an engine.</param>
    public static string? AppOf(ParseResult parsed, string? given)
    {
        var name = parsed.GetValue<string>(DatabaseArgument)!;
        if (DatabaseEngine.All.All(engine => DatabaseSyntax.NameProblem(name, engine.Name) is not null)) return given;
        var app = DatabaseSyntax.StemOf(name);
        return given is null || given == app ? app
            : throw new InputException($"{name} is not a database of --app {given}; leave --app out");
    }

    public Command Build() => new CommandWithExamples("db", "Work with the databases of apps and manifests.", """
        controlplane app db shell postgres
        controlplane app db export postgres shop.dump
        controlplane app db restore postgres
        """)
    {
        Shell(), Export(), Import(), Backup(), Restore(), Close(), Undo(), Restart(), Rebuild(), Rotate(), Update(),
        Upgrade(), Image(), Destroy(),
    };

    private Command Shell()
    {
        var words = new Argument<string[]>("ARGUMENT") { Description = "For psql or redis-cli, after --" };
        var beside = new Option<bool>("--beside") { Description = "In the copy that `restore --beside` has opened" };
        var command = new Command("shell", "Open psql or redis-cli.") { _engine, words, beside };
        return define(command, async (app, parsed, stop) =>
        {
            var database = await OpenAsync(app, parsed, stop);
            var arguments = parsed.GetValue(words) ?? [];
            if (parsed.GetValue(beside)) return await new BesideDatabase(database, stop).ShellAsync(arguments);
            return await database.ShellAsync(arguments, stop);
        });
    }

    private Command Export()
    {
        var file = new Argument<string>("FILE") { Description = "Gets a dump for pg_restore, or an RDB file" };
        return Define(new("export", "Write the data to a local file.") { _engine, file },
            (database, parsed, stop) => database.ExportAsync(parsed.GetValue(file)!, stop));
    }

    private Command Import()
    {
        var file = new Argument<string>("FILE") { Description = "From pg_dump, as custom, tar or SQL, or an RDB file" };
        var confirmation = new Confirmation(terminal);
        var command = new Command("import", "Replace the data with that of a local file.")
        {
            _engine, file, confirmation.Option,
        };
        return Define(command, async (database, parsed, stop) =>
        {
            await using var dump = DatabaseDump.Open(parsed.GetValue(file)!, database.Engine);
            await confirmation.RequireAsync(parsed, database.CurrentData, stop);
            await new DatabaseImport(database, stop).RunAsync(dump);
        });
    }

    private Command Backup() => Define(new("backup", "Back up the data now.") { _engine },
        (database, _, stop) => database.BackUpAsync(stop));

    private Command Restore()
    {
        var backup = new Option<string?>("--backup")
        {
            Description = "The VolumeBackup (default: the database's last one)",
            HelpName = "[NAMESPACE/]NAME",
        };
        var confirmation = new Confirmation(terminal);
        var time = new Option<string?>("--time")
        {
            Description = "Instead, PostgreSQL's data at a time or an age, such as 2030-01-31T14:05Z or 10m, or latest",
            HelpName = "TIME",
        };
        var history = new Option<string?>("--history")
        {
            Description = "Instead, a history of `backup histories`, at its end or at --time",
            HelpName = "[NAMESPACE/]ID",
        };
        var beside = new Option<bool>("--beside") { Description = "Open it as a copy, and leave PostgreSQL as it is" };
        var command = new Command("restore", "Replace the data with that of a backup.")
        {
            _engine, backup, time, history, beside, confirmation.Option,
        };
        return define(command, async (app, parsed, stop) =>
        {
            var database = await DatabaseSession.OpenForRestoreAsync(app, EngineOf(parsed), stop);
            var isBeside = parsed.GetValue(beside);
            if (database.Engine != DatabaseEngine.Postgres && (isBeside || parsed.GetValue(time) is not null))
            {
                throw new InputException("--time and --beside work only with postgres; leave them out");
            }

            var (name, source) = await ChooseBackupAsync(
                database, parsed.GetValue(backup), parsed.GetValue(time), parsed.GetValue(history), stop);
            if (isBeside) await OpenBesideAsync(database, name, source, stop);
            else await new DatabaseRestore(database, stop) { History = source }.RunAsync(name, ConfirmAsync);
            return ExitCode.Success;

            Task ConfirmAsync() => confirmation.RequireAsync(parsed, database.CurrentData, stop);
        });
    }

    private static async Task<(string Name, BackupHistory? History)> ChooseBackupAsync(
        DatabaseSession database, string? backup, string? time, string? history, CancellationToken stop)
    {
        var cluster = database.App.Cluster;
        if (time is null && history is null)
        {
            backup ??= (await VolumeCommand.LastBackupAsync(cluster, database.Claim, stop)).Text("name");
            await database.CheckBackupAsync(backup, stop);
            return (backup, null);
        }

        if (backup is not null)
        {
            var flag = time is null ? "--history" : "--time";
            throw new InputException($"{flag} excludes --backup; specify one of them");
        }

        var moment = DatabaseRestore.ParseTime(time ?? RecoveryTarget.Latest);
        if (history is null) return (new RecoveryTarget(database.Claim, moment).BackupName, null);
        var (found, other) = await BackupHistories.FindAsync(cluster, history, stop);
        var own = DatabaseClaimName.Parse(database.Claim);
        if (DatabaseClaimName.Parse(found.Claim)?.Engine != database.Engine.Name || found.Version < own?.Version)
        {
            throw new InputException($"--history: {found.Id} is of the claim {found.Claim}; choose one of "
                + $"{database.Engine.Name} {own?.Version} or later, or create a database of its version");
        }

        var name = new RecoveryTarget(found.Claim, moment, found.Id).BackupName;
        return (other is null ? name : $"{other}/{name}", found);
    }

    private static async Task OpenBesideAsync(
        DatabaseSession database, string backup, BackupHistory? history, CancellationToken stop)
    {
        if (history?.Version > DatabaseClaimName.Parse(database.Claim)?.Version)
        {
            throw new InputException($"--beside needs the database's own version, and {history!.Id} is of a later one");
        }

        if (RecoveryTarget.OfBackupName(backup) is not null) await database.FlushArchiveAsync(stop);
        await new BesideDatabase(database, stop).OpenAsync(backup);
    }

    private Command Close() => Define(new("close", "Delete the copy that `restore --beside` has opened.") { _engine },
        (database, _, stop) => new BesideDatabase(database, stop).CloseAsync());

    private Command Undo()
    {
        var step = new Argument<string>("STEP") { Description = "import, restore or upgrade" };
        var discard = new Option<bool>("--discard") { Description = "Instead, delete that data to free its space" };
        var confirmation = new Confirmation(terminal);
        var command = new Command("undo", "Swap the data with what an import, restore or upgrade replaced.")
        {
            _engine, step, discard, confirmation.Option,
        };
        return Define(command, async (database, parsed, stop) =>
        {
            var name = parsed.GetValue(step);
            if (name is not ("import" or "restore" or "upgrade"))
            {
                throw new InputException($"\"{name}\" cannot be undone; use import, restore or upgrade");
            }

            var import = new DatabaseImport(database, stop);
            var maintenance = new DatabaseMaintenance(database, stop);
            if (parsed.GetValue(discard))
            {
                await confirmation.RequireAsync(parsed, $"the data from before the last {name}", stop);
                if (name == "import") await import.DiscardAsync();
                else if (name == "upgrade") await maintenance.DiscardUpgradeAsync();
                else await database.DiscardPreviousAsync(stop);
                terminal.Out.WriteLine($"The data from before the last {name} is no longer kept");
            }
            else if (name == "import") await import.UndoAsync();
            else if (name == "upgrade") await maintenance.UndoUpgradeAsync();
            else await new DatabaseRestore(database, stop).RunAsync(backup: null, () => Task.CompletedTask);
        });
    }

    private Command Restart() => Define(new("restart", "Restart a database, with this release's scripts.") { _engine },
        (database, _, stop) => database.RestartAsync(stop));

    private Command Rebuild()
    {
        var member = new Argument<string>("MEMBER") { Description = "a, b or c" };
        var discard = new Option<bool>("--discard") { Description = "Also delete its data from before a restore" };
        var confirmation = new Confirmation(terminal);
        var command = new Command("rebuild", "Replace a replica whose node or disk is lost with a new copy.")
        {
            _engine, member, discard, confirmation.Option,
        };
        return Define(command, (database, parsed, stop) =>
        {
            var name = parsed.GetValue(member)!;
            return database.RebuildAsync(name, parsed.GetValue(discard),
                () => confirmation.RequireAsync(parsed, $"the volume of member {name}", stop), stop);
        });
    }

    private Command Rotate() => Define(new("rotate", "Replace the passwords, and release the apps.") { _engine },
        (database, _, stop) => new DatabaseMaintenance(database, stop).RotateAsync());

    private Command Update() => Define(new("update", "Restart a database on the newest image of its tag.") { _engine },
        (database, _, stop) => new DatabaseMaintenance(database, stop).UpdateAsync());

    private Command Image() => Define(new("image", "Build the image with Patroni that replicas need.") { _engine },
        (database, _, stop) => new DatabaseMaintenance(database, stop).BuildImageAsync());

    private Command Upgrade()
    {
        var version = new Argument<int>("VERSION") { Description = "The new major version, such as 17" };
        var image = new Option<string?>("--image")
        {
            Description = "An image with that version (default: postgres:VERSION)",
            HelpName = "IMAGE",
        };
        var command = new Command("upgrade", "Stop PostgreSQL, and copy its data to a new major version.")
        {
            _engine, version, image,
        };
        return Define(command, (database, parsed, stop) =>
            new DatabaseMaintenance(database, stop).UpgradeAsync(parsed.GetValue(version), parsed.GetValue(image)));
    }

    private Command Destroy()
    {
        var confirm = new Option<string?>("--confirm") { Description = "The app's name, again", HelpName = "NAME" };
        var command = new Command("destroy", "Delete a database with its data. Its backups stay.") { _engine, confirm };
        return define(command, async (app, parsed, stop) =>
        {
            var engine = EngineOf(parsed);
            if (parsed.GetValue(confirm) != app.Store.Name)
            {
                throw new InputException($"this deletes the data of {engine.Name}; add --confirm {app.Store.Name}");
            }

            await DatabaseDestruction.DestroyAsync(app, engine, stop);
            return ExitCode.Success;
        });
    }

    private Command Define(Command command, Func<DatabaseSession, ParseResult, CancellationToken, Task> handle) =>
        define(command, async (app, parsed, stop) =>
        {
            await handle(await OpenAsync(app, parsed, stop), parsed, stop);
            return ExitCode.Success;
        });

    private Task<DatabaseSession> OpenAsync(AppSession app, ParseResult parsed, CancellationToken stop) =>
        DatabaseSession.OpenAsync(app, EngineOf(parsed), stop);

    private DatabaseEngine EngineOf(ParseResult parsed)
    {
        var name = parsed.GetValue(_engine)!;
        return DatabaseEngine.All.FirstOrDefault(
                engine => engine.Name == name || DatabaseSyntax.NameProblem(name, engine.Name) is null)
            ?? throw new InputException(
                $"\"{name}\" is not a database; use postgres or redis, or a name such as orders-postgres");
    }
}
