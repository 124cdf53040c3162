using System.CommandLine;
using System.CommandLine.Help;
using System.Net.WebSockets;
using System.Runtime.InteropServices;
using ControlPlane.Cli;
using ControlPlane.Cli.Access;
using ControlPlane.Cli.Apps;
using ControlPlane.Cli.Backups;
using ControlPlane.Cli.Completion;
using ControlPlane.Cli.Daemons;
using ControlPlane.Cli.Doctor;
using ControlPlane.Cli.Features;
using ControlPlane.Cli.Hosts;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Jobs;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Notifications;
using ControlPlane.Cli.Objects;
using ControlPlane.Cli.Plugins;
using ControlPlane.Cli.Registry;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Scheduling;
using ControlPlane.Cli.Setup;
using ControlPlane.Cli.Tour;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Yaml;
using ControlPlane.TraceReplay;

namespace ControlPlane;

/// <summary>Builds and runs the command tree.</summary>
internal static class CommandTree
{
    private const string Introduction = """
        Runs apps, cron jobs and batch work on a pool of hosts, with the Kubernetes API.

        Start here:
          controlplane tour      # see sharing and failover, in a minute
          controlplane dev       # a whole cluster in one process, to try it
          controlplane setup     # make this host part of a real cluster
          controlplane deploy    # run the app in this directory, and print its URL
        """;

    public static GroupedRootCommand Create(Terminal terminal)
    {
        var server = ServerCommand.Create(terminal);
        var agent = AgentCommand.Create(terminal);
        var root = new GroupedRootCommand(Introduction, GroupsOf(terminal, server, agent));
        foreach (var help in root.Options.OfType<HelpOption>())
        {
            if (help.Action is HelpAction usual) help.Action = new HelpWithExamples(usual);
        }

        return root;
    }

    /// <summary>
    /// Parses and runs a command line. Errors become a message on standard error and an exit code. Ctrl-C cancels the
    /// command, and a second Ctrl-C exits immediately.
    /// </summary>
    public static async Task<int> RunAsync(RootCommand root, IReadOnlyList<string> arguments, Terminal? terminal = null,
        CancellationToken cancellationToken = default)
    {
        terminal ??= Terminal.OfProcess();
        try
        {
            if (!Completer.IsRequest(arguments)) return await InvokeAsync(root, arguments, terminal, cancellationToken);
            terminal.Out.WriteLines(await Completer.SuggestAsync(root, arguments, cancellationToken));
            return ExitCode.Success;
        }
        catch (InputException wrong)
        {
            terminal.Error.WriteLine($"error: {wrong.Message}");
            return ExitCode.UsageError;
        }
        catch (ApiException rejection)
        {
            terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
            return ExitCode.Failed;
        }
        catch (Exception failure) when (failure is UserException or KubeConfigException or TraceException
            or ManifestException or IOException or UnauthorizedAccessException or HttpRequestException
            or WebSocketException or CriticalTaskException)
        {
            terminal.Error.WriteLine(ErrorFormatter.Of(failure));
            return ExitCode.Failed;
        }
        catch (Exception unexpected)
        {
            terminal.Error.WriteLine(ErrorFormatter.OfUnexpected(unexpected));

            // A daemon's failure may not be repeatable.
            var isDaemon = arguments is ["server" or "agent" or "dev" or "ingress-proxy", ..] or ["plugin", "run", ..];
            if (isDaemon || Environment.GetEnvironmentVariable(ErrorFormatter.StackTraceVariable) == "1")
            {
                terminal.Error.WriteLines(unexpected.ToString().Split(Environment.NewLine));
            }

            return ExitCode.Failed;
        }
    }

    private static async Task<int> InvokeAsync(
        RootCommand root, IReadOnlyList<string> arguments, Terminal terminal, CancellationToken cancellationToken)
    {
        arguments = arguments.Count == 0 ? ["--help"] : ArgumentNormalizer.Apply(arguments);
        if (ArgumentNormalizer.KubectlCommand(root, arguments) is { } hint)
        {
            terminal.Error.WriteLine($"error: {hint}");
            return ExitCode.UsageError;
        }

        var parsed = ArgumentNormalizer.Parse(root, arguments);
        if ((parsed.Errors.Count > 0 || UsageErrors.SwallowedOption(parsed) is not null)
            && parsed.Action is not HelpWithExamples)
        {
            return UsageErrors.Print(parsed, terminal);
        }

        using var interruption = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var interrupt =
            PosixSignalRegistration.Create(PosixSignal.SIGINT, context => Interrupt(context, interruption));
        using var terminate =
            PosixSignalRegistration.Create(PosixSignal.SIGTERM, context => Interrupt(context, interruption));
        var configuration = new InvocationConfiguration
        {
            EnableDefaultExceptionHandler = false,
            // Handle signals here, because the hosting commands need the second Ctrl-C.
            ProcessTerminationTimeout = null,
            Output = terminal.Out.Unescaped,
            Error = terminal.Error.Unescaped,
        };
        try
        {
            var chosen = parsed.CommandResult;
            if (parsed.Action == chosen.Command.Action)
            {
                LinuxCommands.Check(chosen, terminal);
                SystemLibraries.Check(chosen.Command.Name);
            }

            return await parsed.InvokeAsync(configuration, interruption.Token);
        }
        catch (OperationCanceledException) when (interruption.IsCancellationRequested)
        {
            return ExitCode.Interrupted;
        }
    }

    // The everyday commands come first.
    private static CommandGroup[] GroupsOf(Terminal terminal, Command server, Command agent) =>
    [
        new("Run apps",
        [
            DeployCommand.Create(terminal),
            AppCommand.Create(terminal),
            JobCommand.Create(terminal),
            DashboardCommand.Create(terminal),
            ImageCommand.Create(terminal),
            VolumeCommand.Create(terminal),
            ImportCommand.Create(terminal),
        ]),
        new("Work with manifests",
        [
            ApplyCommand.Create(terminal),
            DiffCommand.Create(terminal),
            StatusCommand.Create(terminal),
            GetCommand.Create(terminal),
            DescribeCommand.Create(terminal),
            LogsCommand.Create(terminal),
            WatchCommand.Create(terminal),
            DeleteCommand.Create(terminal),
            WorkflowCommand.Create(terminal),
            PluginCommand.Create(terminal),
        ]),
        new("Set up a cluster",
        [
            TourCommand.Create(terminal),
            DevCommand.Create(terminal),
            SetupCommand.Create(terminal),
            TokenCommand.Create(terminal),
            UserCommand.Create(terminal),
            BackupCommand.Create(terminal),
            NotifyCommand.Create(terminal),
            DoctorCommand.Create(terminal),
            UninstallCommand.Create(terminal, server, agent),
        ]),
        new("Plan capacity",
        [
            ExplainPendingCommand.Create(terminal),
            PlanCommand.Create(terminal),
            RecommendCommand.Create(terminal),
            SimulateCommand.Create(terminal),
            UsageCommand.Create(terminal),
        ]),
        new("Maintain the servers",
        [
            FeatureCommand.Create(terminal),
            HostCommand.Create(terminal),
            MemberCommand.Create(terminal),
            MoveLeaderCommand.Create(terminal),
            SnapshotCommand.Create(terminal),
            KeysCommand.Create(terminal),
        ]),
        new("Assemble a cluster by hand",
        [
            InitCommand.Create(terminal),
            server,
            agent,
            InstallCommand.Create(terminal, server, agent),
            IngressProxyCommand.Create(terminal),
        ]),
        new("Other",
        [
            CompletionCommand.Create(terminal),
            SchemaCommand.Create(terminal),
            VersionCommand.Create(terminal),
        ]),
    ];

    private static void Interrupt(PosixSignalContext context, CancellationTokenSource interruption)
    {
        if (interruption.IsCancellationRequested) Environment.Exit(ExitCode.Interrupted);
        // Keep the process alive so that the command can clean up.
        context.Cancel = true;
        interruption.Cancel();
    }
}
