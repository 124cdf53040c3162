using System.CommandLine;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Applying;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Objects;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Logging;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Cli.Daemons;

/// <summary><c>controlplane dev</c>: runs a whole cluster in one process.</summary>
internal static class DevCommand
{
    // The maximum time that Ctrl-C waits for all pods, each of which gets its own grace period.
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(35);

    // With more nodes than this, Lease renewals every two seconds would saturate the server.
    private const int QuickNodesMax = 100;

    public static Command Create(Terminal terminal)
    {
        var apply = new Option<string[]>("--apply")
        {
            Description = "Apply these manifests after startup and stream their progress; can be repeated.",
            HelpName = "FILE|DIR",
            DefaultValueFactory = _ => [],
        };
        var demo = new Option<bool>("--demo")
        {
            Description = "Run a demo Job that needs only /bin/sh, stream its progress, and keep serving.",
        };
        var untilComplete = new Option<bool>("--until-complete")
        {
            Description = "Exit when every applied Job has finished: with 0 if all completed, 1 if any failed.",
        };
        var command = new CommandWithExamples(
            "dev", "Run a whole cluster in one process: server, agent and dashboard, as the current user.",
            """
            controlplane dev
            controlplane dev --demo                                    # with a demo Job
            controlplane dev --runtime process                         # run pods as host processes, not containers
            controlplane dev --apply job.yaml --until-complete         # run a manifest, then exit
            controlplane dev --data ./try --listen 127.0.0.1:0 --simulated-nodes 100
            """)
        {
            demo, apply, untilComplete,
        };
        DevFlags.Table.AddFlagsTo(command, hasConfigFile: false);
        command.SetAction(async (result, stop) =>
        {
            var given = DevFlags.Read(result, row => row.FromEnvironment);
            var log = LogSettings.Open(terminal.Error.Unescaped, "server", given);
            var paths = result.GetValue(apply)!;
            var isDemo = result.GetValue(demo);
            if (result.GetValue(untilComplete) && paths.Length == 0 && !isDemo)
            {
                throw new InputException(
                    "--until-complete needs --apply FILE|DIR or --demo: there is nothing to wait for");
            }

            var simulatedCount = given.FindValue(AgentFlags.SimulatedNodes) ?? 0;
            var chosen = given.Get(AgentFlags.Runtime);
            var namespaceError = EnterUserNamespace(chosen.Kind, given);
            // Read the manifests first, so that an invalid file fails before anything starts.
            var manifests = paths.Length == 0 ? [] : await Manifests.ReadAsync(paths, terminal.In, stop);
            if (isDemo) manifests = [.. Manifests.Demo(), .. manifests];
            var files = DevDirectory.Prepare(given[ServerFlags.Data], given[DevFlags.KubeConfig], terminal.Error);
            var settings = new ServerSettings(given.With(ServerFlags.Name, "dev").With(ServerFlags.Data, files.Data))
            {
                NodeLoss = simulatedCount > QuickNodesMax ? new() : NodeLossTimes.Quick,
            };
            foreach (var line in Rootless.Limitations(chosen.Kind, namespaceError))
            {
                terminal.Error.WriteLine($"Note: {line}");
            }

            var run = new Run(terminal, log, files, simulatedCount, given);
            return await run.RunAsync(settings, manifests, isDemo, result.GetValue(untilComplete), stop);
        });
        return command;
    }

    // Returns why the process has no user namespace, or null if it has one or needs none.
    private static string? EnterUserNamespace(AgentRuntime runtime, Settings given)
    {
        if (Environment.IsPrivilegedProcess || runtime == AgentRuntime.Oci) return null;
        return given.Get(DevFlags.UserNamespace) ? Rootless.Enter() : "--user-namespace is false";
    }

    private sealed class Run(Terminal terminal, ConsoleLog log, DevDirectory files, int simulatedNodes, Settings given)
    {
        public async Task<int> RunAsync(ServerSettings settings,
            IReadOnlyList<ManifestItem> manifests, bool isDemo, bool untilComplete, CancellationToken stop)
        {
            using var traces = TraceExport.Start("controlplane", log);
            await using var server = await ServerHost.StartAsync(settings, log, stop);
            files.WriteKubeConfig(server.Url, server.Identity);

            // A script may run `image load` as soon as the cluster is ready, before the agent has started.
            var agentDirectory = Path.Combine(files.Data, "agent");
            Directory.CreateDirectory(agentDirectory);
            PrintReady(server);

            await using var connector = Connect(server, new(AgentOptions.DefaultNodeName), log);
            await using var simulatedConnector =
                simulatedNodes > 0 ? Connect(server, AgentCommand.SimulatedScope(null), log) : null;
            var own = connector.Options(agentDirectory) with
            {
                Logger = log.For("agent"),
                HiddenDirectories = [.. files.Private],
                PublishesOnLoopback = true,
            };
            var agents = new List<AgentHost> { new(AgentCommand.Configure(own, given)) };
            if (simulatedConnector is not null)
            {
                var options = simulatedConnector.Options(Path.Combine(files.Data, "simulated-agent")) with
                {
                    Logger = log.For("agent"),
                };
                agents.Add(new(AgentCommand.Simulated(options, simulatedNodes)));
            }

            var code = ExitCode.Success;
            try
            {
                await DevQueues.EnsureAsync(server.Client, log, stop);
                foreach (var agent in agents)
                {
                    await agent.StartAsync(stop);
                    _ = FinishRegistrationAsync(agent, server, log, stop);
                }

                var ended = Task.WhenAny(agents.Select(one => one.WhenFailed).Append(server.RunUntilAsync(stop)));
                if (manifests.Count > 0)
                {
                    var applying = ApplyAsync(manifests, isDemo || untilComplete, stop);
                    // After a critical task has failed, the Jobs would never finish.
                    await await Task.WhenAny(applying, ended.Unwrap());
                    code = await applying;
                }

                if (isDemo && !untilComplete && !stop.IsCancellationRequested) PrintNextSteps();
                if (!untilComplete) await await ended;
            }
            finally
            {
                if (stop.IsCancellationRequested)
                {
                    terminal.Error.WriteLine(
                        "Stopping: terminating pods gracefully, then closing the store (Ctrl-C again to force) …");
                }

                using var timeout = new CancellationTokenSource(StopTimeout);
                await Task.WhenAll(agents.Select(agent => agent.StopAsync(killPods: true, timeout.Token)));
            }

            return code;
        }

        private void PrintReady(ServerHost server)
        {
            terminal.Out.WriteLine(
                $"Ready: {Address(server.Url)} in {ServerHost.SinceProcessStart().TotalSeconds:0.0} s");
            terminal.Out.WriteLine($"export KUBECONFIG={files.KubeConfig}");
            LoginLine.Print(server, terminal);
            if (server.MesosUrl is { } mesos) terminal.Out.WriteLine($"Mesos: {mesos}");
            if (server.EtcdUrl is { } etcd) EtcdEndpoint.Print(etcd, files.Data, terminal.Out);
            if (simulatedNodes > 0)
            {
                terminal.Out.WriteLine(
                    $"Nodes: {AgentOptions.DefaultNodeName} runs pods; {simulatedNodes} simulated nodes run "
                        + "nothing and get the pods that do not fit on it");
            }
        }

        private void PrintNextSteps() => terminal.Out.WriteLines(
        [
            "",
            "The cluster runs until Ctrl-C. In another terminal, in this directory:",
            "  controlplane get jobs,pods",
            "  controlplane logs job/hello",
            "kubectl works as well, after the \"export\" line above.",
        ]);

        private async Task<int> ApplyAsync(
            IReadOnlyList<ManifestItem> manifests, bool untilComplete, CancellationToken stop)
        {
            using var cluster = new Cluster(KubeConfig.Load(files.KubeConfig).Resolve(), null, terminal);
            var (applied, failures) = await ApplyCommand.RunAsync(cluster, manifests, isDryRun: false, terminal, stop);
            if (failures > 0) return ExitCode.Failed;
            return await JobFollower.RunAsync(cluster.Client, cluster.Logs,
                applied.Select(one => one.Object), terminal, untilComplete, stop, isClusterStopping: true);
        }

        private async Task FinishRegistrationAsync(
            AgentHost agent, ServerHost server, ConsoleLog log, CancellationToken stop)
        {
            try
            {
                await agent.WhenRegistered;
                if (!agent.NodeNames.Contains(AgentOptions.DefaultNodeName)) return;
                await DevIngress.ApplyAsync(server.Client, given, stop);
            }
            catch (Exception error) when (error is NodeNameTakenException or ApiException)
            {
                log.LogError("{Reason}", error.Message);
            }
        }

        private static AgentConnector Connect(ServerHost server, NodeScope scope, ConsoleLog log) =>
            new(NodeCredentials.InProcess(server.Identity, server.Url, scope), log);

        private static string Address(Uri url) => url.GetLeftPart(UriPartial.Authority);
    }
}
