using System.CommandLine;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Logging;
using ControlPlane.Images.Registries;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Cli.Daemons;

/// <summary><c>controlplane agent</c>: runs this host as a node, or simulates many nodes.</summary>
internal static class AgentCommand
{
    private const string SimulatedName = "sim";

    private static readonly TimeSpan JoinRetryInterval = TimeSpan.FromSeconds(2);

    public static Command Create(Terminal terminal)
    {
        var command = new CommandWithExamples("agent", "Run this host as a cluster node: register it, run its "
            + "pods and store their logs. The agent makes only outbound connections.",
            """
            controlplane agent --server https://10.0.0.1:6443 --token-file join-token
            controlplane agent --name worker-1 --data /var/lib/controlplane-agent    # already joined
            controlplane agent --kubeconfig seed/kubeconfig --simulated-nodes 1000
            """);
        AgentFlags.Table.AddFlagsTo(command);
        command.SetAction(async (result, stop) =>
        {
            var given = AgentFlags.Table.Read(result).Validate();
            var log = LogSettings.Open(terminal.Error.Unescaped, "agent", given);
            using var traces = TraceExport.Start("controlplane-agent", log);
            var directory = Path.GetFullPath(given.Get(AgentFlags.Data));
            using var taken = AgentDirectoryLock.Acquire(directory);
            var name = given.Find(AgentFlags.Name);
            var count = given.FindValue(AgentFlags.SimulatedNodes);
            var scope = count is null ? new NodeScope(name ?? AgentOptions.DefaultNodeName) : SimulatedScope(name);
            var credentials = await ConnectAsync(directory, scope, given, log, stop);
            await using var connector = new AgentConnector(credentials, log);
            var options = Configure(connector.Options(directory), given) with
            {
                NodeName = name,
                Logger = log,
                Reservation = ReservationOf(given),
                AlwaysRoutes = given.Get(AgentFlags.AlwaysRoute),
                ExternalAddress = given.Find(AgentFlags.ExternalAddress),
            };
            if (count is not null) options = Simulated(options, count.Value);
            else OomScore.ProtectThisProcess();
            return await RunAsync(options, log, terminal, stop);
        });
        return command;
    }

    /// <summary>Applies the settings of <c>agent</c>, or those of them that <c>dev</c> has.</summary>
    public static AgentOptions Configure(AgentOptions options, Settings given) => options with
    {
        Runtime = given.Get(AgentFlags.Runtime).Kind,
        ContainerdSocket = given.Get(AgentFlags.Runtime).Socket,
        KubeletDirectory = given.Find(AgentFlags.KubeletDirectory),
        LogDirectory = given.Find(AgentFlags.LogDirectory),
        Registries = given.Find(AgentFlags.Registries) ?? RegistryAddresses.Default,
        MemoryCapacityBytes = given.FindValue(AgentFlags.MemoryCapacity),
        LogRetention = given.Get(AgentFlags.LogRetention),
        LogRetentionBytes = given.FindValue(AgentFlags.LogRetentionSize),
        JobResultsBytes = given.FindValue(AgentFlags.JobResultsSize),
        UsageInterval = given.Get(AgentFlags.UsageInterval),
        NodeAddress = given.Find(AgentFlags.Address),
        Labels = given.Find(AgentFlags.Labels) ?? options.Labels,
        Taints = given.Find(AgentFlags.Taints) ?? [],
        SimulatedCapacity = given.Find(AgentFlags.SimulatedCapacity) ?? options.SimulatedCapacity,
        SimulatedRunTime = Saturating.Seconds(given.Get(AgentFlags.SimulatedRunSeconds)),
    };

    /// <summary>Returns the node scope of a simulated agent.</summary>
    /// <param name="name">The prefix of the node names, or null for the default.</param>
    public static NodeScope SimulatedScope(string? name) => new($"{name ?? SimulatedName}-*");

    /// <summary>Returns the options changed to simulate nodes.</summary>
    public static AgentOptions Simulated(AgentOptions options, int count) => options with
    {
        Runtime = AgentRuntime.Simulated,
        NodeName = options.NodeName ?? SimulatedName,
        SimulatedNodes = count,
    };

    // --memory-capacity is what pods can request, so the default takes nothing from it.
    private static NodeReservation ReservationOf(Settings given)
    {
        if (given.Find(AgentFlags.SystemReserved) is { } chosen) return chosen;
        var hasMemory = given.FindValue(AgentFlags.MemoryCapacity) is not null;
        return hasMemory ? NodeReservation.Default with { MemoryBytes = 0 } : NodeReservation.Default;
    }

    private static async Task<int> RunAsync(
        AgentOptions options, ConsoleLog log, Terminal terminal, CancellationToken stop)
    {
        await AgentCleanup.StopOtherRuntimeAsync(options, stop);
        await using var tasks = new TaskSupervisor(log, options.Time);
        tasks.Run("idle-gc", token => IdleGc.RunAsync(SharedPartCaches.Clear, token));
        await using var agent = new AgentHost(options);
        await agent.StartAsync(stop);
        log.LogInformation("registering {Nodes} …", Count(agent.NodeNames));
        try
        {
            await await Task.WhenAny(agent.WhenRegistered, agent.WhenNodeLost).WaitAsync(stop);
        }
        catch (NodeNameTakenException taken)
        {
            throw new UserException(taken.Message);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // Pods also run without a server.
            await StopAsync(agent, log);
            throw;
        }

        await YieldIfLostAsync(agent, options);
        terminal.Out.WriteLine(
            $"Ready: {Count(agent.NodeNames)} in {ServerHost.SinceProcessStart().TotalSeconds:0.0} s");
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = stop.Register(cancelled.SetResult);
        await await Task.WhenAny(cancelled.Task, agent.WhenFailed, agent.WhenNodeLost);
        await YieldIfLostAsync(agent, options);
        await StopAsync(agent, log);
        return ExitCode.Success;
    }

    private static async Task YieldIfLostAsync(AgentHost agent, AgentOptions options)
    {
        if (!agent.WhenNodeLost.IsCompleted) return;
        await agent.DisposeAsync();
        await AgentCleanup.RunAsync(
            options.DataDirectory, options.ContainerdSocket, options.Time, CancellationToken.None);
        throw new UserException(await agent.WhenNodeLost);
    }

    // systemd sends the same signal for a restart of the unit and for a shutdown of the host.
    private static async Task StopAsync(AgentHost agent, ConsoleLog log)
    {
        var isShuttingDown = await Systemctl.IsShuttingDownAsync();
        if (isShuttingDown is null) log.LogWarning("systemd does not respond; assuming that the host stays up");
        if (isShuttingDown == true)
        {
            log.LogInformation("the host is shutting down; stopping {Count} pods", agent.PodCount);
            await agent.ShutDownAsync();
            return;
        }

        log.LogInformation(
            "stopping; {Count} pods keep running, and the next agent with this data directory adopts them",
            agent.PodCount);
        // The stop token is already canceled, and in-flight status updates should still be delivered.
        await agent.StopAsync(killPods: false, CancellationToken.None);
    }

    private static async Task<NodeCredentials> ConnectAsync(
        string directory, NodeScope scope, Settings given, ConsoleLog log, CancellationToken stop)
    {
        var servers = given[AgentFlags.Server];
        if (NodeCredentials.Open(directory, scope, servers, TimeProvider.System) is { } known) return known;
        if (given[AgentFlags.KubeConfig] is { } kubeconfig)
        {
            var config = KubeConfig.Load(kubeconfig).Resolve();
            return await RetryUntilReachableAsync(
                () => NodeCredentials.JoinAsync(directory, scope, config, TimeProvider.System, stop), log, stop);
        }

        var token = given[AgentFlags.Token];
        if (token is null && given[AgentFlags.TokenFile] is { } tokenFile)
        {
            token = await ReadTokenAsync(tokenFile, stop);
        }

        if (servers is null || token is null)
        {
            throw new InputException(NodeCredentials.ExpiryOf(directory, scope, TimeProvider.System)
                ?? $"{directory} has no certificate for node {scope} yet: specify --server URL and --token-file FILE "
                + "(or the token in CONTROLPLANE_TOKEN). Create a token with `controlplane token create`.");
        }

        var join = JoinToken.Parse(token.Trim());
        if (join.IsForServer)
        {
            throw new UserException("this token is for a server: give it to `controlplane setup`, or create one "
                + "for a node with `controlplane token create`");
        }

        return await RetryUntilReachableAsync(async () => await NodeCredentials.JoinAsync(
            directory, scope, await join.DiscoverAsync(servers, stop), TimeProvider.System, stop), log, stop);
    }

    // A cluster's hosts often boot together, so an agent may start before the servers.
    private static Task<T> RetryUntilReachableAsync<T>(
        Func<Task<T>> request, ConsoleLog log, CancellationToken stop)
    {
        var failureCount = 0;
        return Retries.WhileAsync(request, error =>
        {
            if (error is not ServerUnreachableException) return false;
            if (++failureCount == 1) log.LogInformation("{Reason}; waiting for a server", error.Message);
            return true;
        }, JoinRetryInterval, Timeout.InfiniteTimeSpan, stop);
    }

    private static async Task<string> ReadTokenAsync(string path, CancellationToken stop)
    {
        try
        {
            return await Task.Run(() => BoundedInput.ReadText(path), stop).WaitAsync(stop);
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            throw new UserException($"--token-file {path}: {rejected.Message}");
        }
    }

    private static string Count(IReadOnlyCollection<string> nodes) =>
        nodes.Count == 1
            ? $"node {nodes.First()}"
            : $"{nodes.Count} simulated nodes (they run nothing; pods go to real nodes first)";
}
