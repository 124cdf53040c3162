using System.CommandLine;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Git;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Apps;

/// <summary><c>controlplane app</c>: operates the apps that <c>deploy</c> has created.</summary>
internal sealed class AppCommand(Terminal terminal)
{
    private delegate Task Handler(AppSession app, ParseResult parsed, CancellationToken stop);

    private AppRuleCommands Rules => new((command, handle, waits) => Define(command, handle.Invoke, waits));

    public static Command Create(Terminal terminal) => new AppCommand(terminal).Build();

    private CommandWithExamples Build() => new("app", "Operate deployed apps.", """
        controlplane app config set -a shop LOG_LEVEL=debug
        controlplane app rollback -a shop v3
        controlplane app run -a shop -- node migrate.js
        """)
    {
        List(),
        Report("status", "Show the current release, URL, health, processes and traffic.", AppReports.StatusAsync),
        Report("releases", "List the retained releases and the failed deploys.", AppReports.ReleasesAsync),
        Rollback(),
        Define(new("abort", "Stop the release that is under way, and return to the last good one."),
            (app, _, stop) => AppChanges.AbortAsync(app, stop)),
        new Command("config", "Read and change the environment variables.") { Set(), Unset(), Get() },
        new Command("domains", "List and change the host names.")
        {
            Report("list", "List the hosts.", AppDomains.ListAsync),
            Domains("add", "Add hosts, and release.", AppDomains.AddAsync),
            Domains("remove", "Remove hosts, and release.", AppDomains.RemoveAsync),
        },
        Report("rules", "Show the password, allowlist, redirect and maintenance settings.", AppAccessRules.ShowAsync),
        Rules.Password(),
        Rules.Allowlist(),
        Rules.Redirect(),
        Rules.Maintenance(),
        Rules.RequestLog(),
        Scale(),
        Restart(),
        Logs(),
        Run(),
        Promote(),
        new DatabaseCommand(terminal, (command, handle) =>
            DefineWithExitCode(command, handle, waits: true, DatabaseCommand.AppOf)).Build(),
        Remote(),
        Credential(),
        Prune(),
        Destroy(),
    };

    private Command List()
    {
        var all = new Option<bool>("--all-namespaces", "-A") { Description = "List the apps of all namespaces" };
        var command = new Command("list", "List the apps.") { all };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            await AppReports.ListAsync(cluster, parsed.GetValue(all), json.IsWanted(parsed), terminal, stop);
        });
        return command;
    }

    private Command Report(string name, string help, Func<AppSession, bool, CancellationToken, Task> print)
    {
        var command = new Command(name, help);
        var json = JsonOutput.AddTo(command);
        return Define(command, (app, parsed, stop) => print(app, json.IsWanted(parsed), stop), waits: false);
    }

    private Command Rollback()
    {
        var release = Optional("RELEASE", "Such as v3 (default: the one before the current)");
        var keep = new Option<bool>("--keep-config")
        {
            Description = "Keep the current variables (default: if the image changes)",
        };
        var restore = new Option<bool>("--restore-config") { Description = "Bring back that release's variables" };
        var command = new Command("rollback", "Return to the image of an earlier release, or undo a change of config.")
        {
            release, keep, restore,
        };
        return Define(command, async (app, parsed, stop) =>
        {
            var number = ReleaseNumberOf(parsed.GetValue(release));
            bool? keepsConfig = (parsed.GetValue(keep), parsed.GetValue(restore)) switch
            {
                (true, true) => throw new InputException("--keep-config excludes --restore-config; remove one"),
                (false, false) => null,
                (var isKept, _) => isKept,
            };
            app.NameTarget();
            await app.Store.ReleaseAsync(number, stop);
            var request = new AppRequest { Action = AppAction.Rollback, Release = number, KeepConfig = keepsConfig };
            await app.AnnounceAsync(await app.NewRequests().RunAsync(request, stop), stop);
        });
    }

    private static int? ReleaseNumberOf(string? text)
    {
        if (text is null) return null;
        return int.TryParse(text.TrimStart('v'), out var number) ? number
            : throw new InputException($"\"{text}\" is not a release such as v3");
    }

    private Command Set()
    {
        var pairs = Several("NAME=VALUE", "The variables");
        pairs.Arity = ArgumentArity.ZeroOrMore;
        var file = new Option<string?>("--from-env-file") { Description = "A .env file to read", HelpName = "FILE" };
        return Define(new("set", "Set variables, and release.") { pairs, file }, (app, parsed, stop) =>
        {
            var variables = parsed.GetValue(file) is { } path ? EnvFile.Read(path) : [];

            // The file usually also serves for local runs.
            if (variables.RemoveAll(variable => variable.Name == "PORT") > 0)
            {
                terminal.Error.WriteLine("warning: skipped PORT, which is reserved; use `controlplane deploy --port`");
            }

            variables.AddRange(PairsOf(parsed, pairs).Select(RequireIntact));
            if (variables.Count == 0) throw new InputException("nothing to set; give NAME=VALUE, or a file with some");
            return AppChanges.ConfigureAsync(app, [.. variables], stop);
        });
    }

    private Command Unset()
    {
        var names = Several("NAME", "The variables");
        return Define(new("unset", "Remove variables, and release.") { names }, (app, parsed, stop) =>
            AppChanges.ConfigureAsync(app, [.. parsed.GetValue(names)!.Select(name => (name, (string?)null))], stop));
    }

    private Command Get()
    {
        var name = Optional("NAME", "The variable (default: all)");
        var command = new Command("get", "Print the variables of the current release.") { name };
        var json = JsonOutput.AddTo(command);
        return Define(command, (app, parsed, stop) =>
            AppReports.ConfigAsync(app, parsed.GetValue(name), json.IsWanted(parsed), stop), waits: false);
    }

    private Command Domains(string name, string help, Func<AppSession, string[], CancellationToken, Task> change)
    {
        var hosts = Several("HOST", "Such as shop.example.com");
        return Define(new(name, help) { hosts },
            (app, parsed, stop) => change(app, HostOption.Split(parsed.GetValue(hosts)!), stop));
    }

    private Command Restart()
    {
        var processes = Several("PROCESS", "The processes (default: all)");
        processes.Arity = ArgumentArity.ZeroOrMore;
        return Define(new("restart", "Replace the pods of processes, without a new release.") { processes },
            (app, parsed, stop) => AppChanges.RestartAsync(app, parsed.GetValue(processes) ?? [], stop));
    }

    private Command Scale()
    {
        var pairs = Several("PROCESS=COUNT", "Such as web=3");
        return Define(new("scale", "Set the replicas of processes.") { pairs }, (app, parsed, stop) =>
            AppChanges.ScaleAsync(app, [.. PairsOf(parsed, pairs)], stop), waits: false);
    }

    private Command Logs()
    {
        var process = Optional("PROCESS", "A process, schedule or database, or build, run, router or deploy");
        var follow = new Option<bool>("--follow", "-f") { Description = "Keep printing, also from new pods" };
        var tail = new Option<uint?>("--tail")
        {
            Description = "Lines per pod, or in all for a search (default: 100, or all with --since)",
            HelpName = "N",
        };
        var command = new Command("logs", "Print the app's log, including earlier pods.") { process, follow, tail };
        var history = new HistoryOptions(command);
        return Define(command, (app, parsed, stop) =>
        {
            var query = history.Read(parsed, TimeProvider.System.GetUtcNow());
            long? defaultTail = query.Since is null ? 100 : null;
            query = query with { Source = parsed.GetValue(process), Tail = parsed.GetValue(tail) ?? defaultTail };
            return new AppLogs(app, query, parsed.GetValue(follow), history.FormatOf(parsed)).PrintAsync(stop);
        }, waits: false);
    }

    private Command Run()
    {
        var words = Several("COMMAND", "A program and its arguments, or one shell command line");
        var detach = new Option<bool>("--detach") { Description = "Start it as a Job, and return at once" };
        return DefineWithExitCode(new("run", "Run a command in a new pod of the current release.") { words, detach },
            (app, parsed, stop) => parsed.GetValue(detach)
                ? AppRun.RunDetachedAsync(app, parsed.GetValue(words)!, stop)
                : AppRun.RunAsync(app, parsed.GetValue(words)!, stop), waits: true);
    }

    private Command Promote()
    {
        var release = Optional("RELEASE", "Such as v3 (default: the current one)");
        var to = new Option<string>("--to") { Description = "Target namespace", HelpName = "NS", Required = true };
        var host = new HostOption("NAME.NS.localhost");
        var all = new Option<bool>("--all-settings")
        {
            Description = "Also replace the target's own settings, such as memory and replicas",
        };
        return Define(new("promote", "Release the current image in another namespace.") { release, to, host, all },
            (app, parsed, stop) => AppChanges.PromoteAsync(app, ReleaseNumberOf(parsed.GetValue(release)),
                parsed.GetValue(to)!, host.Get(parsed), parsed.GetValue(all), stop));
    }

    private Command Remote()
    {
        var name = Optional("REMOTE", "Name of the remote (default: controlplane)");
        var command = new Command("remote", "Add a Git remote that deploys what is pushed to it.") { name };
        return Define(command, (app, parsed, stop) =>
        {
            var address = new RemoteAddress(parsed.GetValue<string?>("--context"), app.Store.Namespace, app.Store.Name);
            var repository = new GitRepository(Environment.CurrentDirectory);
            return RemoteSetup.AddAsync(repository, parsed.GetValue(name) ?? "controlplane", address, terminal, stop);
        }, waits: false);
    }

    private Command Credential()
    {
        var targets = new Option<string[]>("--promote-to")
        {
            Description = "Another namespace of the app. Repeatable; give production last",
            HelpName = "NS",
        };
        var lifetime = new DurationOption("--ttl", "Lifetime of the credential", "8760h");
        var list = new Option<bool>("--list") { Description = "List the app's credentials instead" };
        var revoke = new Option<string?>("--revoke") { Description = "Revoke a credential instead", HelpName = "ID" };
        var command = new Command("credential", "Print a kubeconfig for CI, limited to the app's namespaces.")
        {
            targets, lifetime, list, revoke,
        };
        var json = JsonOutput.AddTo(command);
        return Define(command, (app, parsed, stop) =>
        {
            var isJson = json.IsWantedWith(list, parsed);
            var credential = new CiCredential(app, stop);
            return (parsed.GetValue(list), parsed.GetValue(revoke)) switch
            {
                (false, null) => credential.PrintAsync(parsed.GetValue(targets) ?? [], lifetime.Get(parsed)),
                (false, { } id) => credential.RevokeAsync(id),
                (true, null) => credential.ListAsync(isJson),
                _ => throw new InputException("use either --list or --revoke"),
            };
        }, waits: false);
    }

    private Command Prune()
    {
        var keep = new Option<int>("--keep") { Description = "Releases to keep", HelpName = "N", Required = true };
        var confirmation = new Confirmation(terminal);
        var command = new Command("prune", "Drop old releases, to free the space of their images.")
        {
            keep, confirmation.Option,
        };
        return Define(command, async (app, parsed, stop) =>
        {
            var count = parsed.GetValue(keep);
            if (count < 1) throw new InputException($"--keep: {count} is invalid; the current release needs 1 or more");
            await confirmation.RequireAsync(parsed, $"all but the last {count} releases of {app.Store.Name}", stop);
            await app.NewRequests().RunAsync(new AppRequest { Action = AppAction.Prune, Keep = count }, stop);
        });
    }

    private Command Destroy()
    {
        var confirm = new Option<string?>("--confirm") { Description = "The app's name, again", HelpName = "NAME" };
        return Define(new("destroy", "Delete an app with its config, images, volumes and databases.") { confirm },
            (app, parsed, stop) => parsed.GetValue(confirm) == app.Store.Name ? AppDestruction.RunAsync(app, stop)
                : throw new InputException($"this deletes the app's data too; add --confirm {app.Store.Name}"));
    }

    private Command Define(Command command, Handler handle, bool waits = true) =>
        DefineWithExitCode(command, async (app, parsed, stop) =>
        {
            await handle(app, parsed, stop);
            return ExitCode.Success;
        }, waits);

    /// <param name="appOf">Given the value of <c>--app</c>, returns the app that the arguments name.</param>
    private Command DefineWithExitCode(
        Command command, Func<AppSession, ParseResult, CancellationToken, Task<int>> handle, bool waits,
        Func<ParseResult, string?, string?>? appOf = null)
    {
        var app = new Option<string?>("--app", "-a")
        {
            Description = "Name of the app (default: the current project's)",
            HelpName = "NAME",
        };
        var timeout = new DurationOption("--timeout", "Time limit for each wait on the cluster", "5m");
        command.Add(app);
        if (waits) command.Add(timeout);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            var limit = waits ? timeout.Get(parsed) : TimeSpan.Zero;
            if (waits && limit <= TimeSpan.Zero) throw new InputException("--timeout must be positive, such as 10m");
            using var cluster = options.Connect(parsed, terminal);
            var given = appOf is null ? parsed.GetValue(app) : appOf(parsed, parsed.GetValue(app));
            var name = await AppNameResolver.ForAppCommandAsync(
                given, Environment.CurrentDirectory, cluster.Client, cluster.Namespace, stop);
            var store = new AppStore(cluster.Client, cluster.Namespace, name);
            return await handle(new(cluster, store, terminal, limit), parsed, stop);
        });
        return command;
    }

    private static IEnumerable<(string, string?)> PairsOf(ParseResult parsed, Argument<string[]> pairs) =>
        (parsed.GetValue(pairs) ?? []).Select(pair => pair.Split('=', 2) is [var name, var value]
            ? (name, (string?)value)
            : throw new InputException($"\"{pair}\" is not {pairs.Name}"));

    // .NET has already replaced the invalid bytes of an argument, and `$(cat FILE)` keeps the CR of a CRLF.
    private static (string, string?) RequireIntact((string Name, string? Value) pair)
    {
        if (pair.Value!.Contains('\uFFFD')) throw new InputException($"{pair.Name}: the value must be UTF-8");
        return !pair.Value.EndsWith('\r') ? pair : throw new InputException(
            $"{pair.Name}: the value ends with a carriage return; remove it, or use --from-env-file");
    }

    private static Argument<string?> Optional(string name, string help) =>
        new(name) { Description = help, Arity = ArgumentArity.ZeroOrOne };

    private static Argument<string[]> Several(string name, string help) =>
        new(name) { Description = help, Arity = ArgumentArity.OneOrMore };
}
