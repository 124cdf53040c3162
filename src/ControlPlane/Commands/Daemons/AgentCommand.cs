using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Logging;
using ControlPlane.Hosting;
using ControlPlane.Images.Registries;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Messages;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Commands.Daemons;

/// <summary><c>controlplane agent</c>: runs this host as a node, or simulates many nodes.</summary>
internal static class AgentCommand
{
    private const string SimulatedName = "sim";

    private static readonly TimeSpan JoinRetryInterval = TimeSpan.FromSeconds(2);

    public static Command Create()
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
            var given = Settings.Read(result, AgentFlags.Table);
            var log = LogSettings.Open(Console.Error, "agent", setting => given[setting]);
            using var traces = TraceExport.Start("controlplane-agent", log);
            if (given.IsFlag(AgentFlags.Token))
            {
                log.LogWarning("--token is deprecated, because every local user can read a command line. Use "
                    + "--token-file or CONTROLPLANE_TOKEN");
            }

            var directory = Path.GetFullPath(given[AgentFlags.Data] ?? ".controlplane-agent");
            using var taken = AgentDirectoryLock.Acquire(directory);
            var (name, simulatedCount) = (given[AgentFlags.Name], given[AgentFlags.SimulatedNodes]);
            var scope = simulatedCount is null
                ? new NodeScope(name ?? AgentOptions.DefaultNodeName) : SimulatedScope(name);
            // Validate the flags before waiting for a server, so that mistakes are reported immediately.
            var runtime = RuntimeOf(given[AgentFlags.Runtime]);
            var registries = RegistriesOf(given[AgentFlags.Registries]);
            var address = Read(given, AgentFlags.Address, ParseAddress);
            var labels = Read(given, AgentFlags.Labels, NodeFlagParser.ParseLabels);
            var taints = Read(given, AgentFlags.Taints, NodeFlagParser.ParseTaints);
            var capacity = Read(given, AgentFlags.SimulatedCapacity, NodeCapacity.Parse);
            var count = simulatedCount is null ? (int?)null : Positive(AgentFlags.SimulatedNodes, simulatedCount);
            var runTime = given[AgentFlags.SimulatedRunSeconds] is { } seconds
                ? Saturating.Seconds(Positive(AgentFlags.SimulatedRunSeconds, seconds)) : (TimeSpan?)null;
            var credentials = await ConnectAsync(directory, scope, given, log, stop);
            await using var connector = new AgentConnector(credentials, log);
            var options = connector.Options(directory) with { NodeName = name, Logger = log };
            options = options with
            {
                Runtime = runtime.Kind,
                ContainerdSocket = runtime.Socket,
                Registries = registries,
                NodeAddress = address,
                Labels = labels ?? options.Labels,
                Taints = taints ?? [],
                SimulatedCapacity = capacity ?? options.SimulatedCapacity,
                SimulatedRunTime = runTime ?? options.SimulatedRunTime,
            };
            if (count is not null) options = Simulated(options, count.Value);
            return await RunAsync(options, log, stop);
        });
        return command;
    }

    /// <summary>Parses the runtime flag into a runtime and an optional containerd socket.</summary>
    /// <exception cref="UsageException">There is no such runtime.</exception>
    public static (AgentRuntime Kind, string? Socket) RuntimeOf(string? chosen) => chosen?.Split(':', 2) switch
    {
        null or ["auto"] => (AgentRuntime.Auto, null),
        ["images"] => (AgentRuntime.Images, null),
        ["process"] => (AgentRuntime.Process, null),
        ["oci"] => (AgentRuntime.Oci, null),
        ["oci", { Length: > 0 } socket] => (AgentRuntime.Oci, socket),
        _ => throw new UsageException(
            $"{AgentFlags.Runtime.Flag} {chosen}: expected auto, images, process, oci or oci:SOCKET"),
    };

    /// <summary>Parses the registries flag, or returns the defaults for null.</summary>
    /// <exception cref="UsageException">The value is malformed.</exception>
    public static RegistryAddresses RegistriesOf(string? text)
    {
        try
        {
            return text is null ? RegistryAddresses.Default : RegistryAddresses.Parse(text);
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"{AgentFlags.Registries.Flag} {text}: {wrong.Message}");
        }
    }

    private static IPAddress ParseAddress(string text) =>
        IPAddress.TryParse(text, out var address) && address.AddressFamily == AddressFamily.InterNetwork
            && address.ToString() == text
            ? address : throw new FormatException("specify an IPv4 address of this host, such as 10.0.0.7");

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

    private static async Task<int> RunAsync(AgentOptions options, ConsoleLog log, CancellationToken stop)
    {
        await using var agent = new AgentHost(options);
        await agent.StartAsync(stop);
        log.LogInformation("registering {Nodes} …", Count(agent.NodeNames));
        try
        {
            await agent.WhenRegistered.WaitAsync(stop);
        }
        catch (NodeNameTakenException taken)
        {
            throw new CommandException(taken.Message);
        }

        Console.Out.WriteLine(
            $"Ready: {Count(agent.NodeNames)} in {ServerHost.SinceProcessStart().TotalSeconds:0.0} s");
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = stop.Register(cancelled.SetResult);
        await await Task.WhenAny(cancelled.Task, agent.WhenFailed);
        log.LogInformation(
            "stopping; {Count} pods keep running, and the next agent with this data directory adopts them",
            agent.PodCount);
        // The stop token is already canceled, and in-flight status updates should still be delivered.
        await agent.StopAsync(killPods: false, CancellationToken.None);
        return ExitCode.Success;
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
            throw new UsageException(NodeCredentials.ExpiryOf(directory, scope, TimeProvider.System)
                ?? $"{directory} has no certificate for node {scope} yet: specify --server URL and --token-file FILE "
                + "(or the token in CONTROLPLANE_TOKEN). Create a token with `controlplane token create`.");
        }

        var join = JoinToken.Parse(token.Trim());
        return await RetryUntilReachableAsync(async () => await NodeCredentials.JoinAsync(
            directory, scope, await join.DiscoverAsync(servers, stop), TimeProvider.System, stop), log, stop);
    }

    // A cluster's hosts often boot together, so an agent may start before the servers.
    private static async Task<T> RetryUntilReachableAsync<T>(
        Func<Task<T>> request, ConsoleLog log, CancellationToken stop)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            try
            {
                return await request();
            }
            catch (ServerUnreachableException unreachable)
            {
                if (isFirst) log.LogInformation("{Reason}; waiting for a server", unreachable.Message);
                await Task.Delay(JoinRetryInterval, stop);
            }
        }
    }

    private static async Task<string> ReadTokenAsync(string path, CancellationToken stop)
    {
        try
        {
            return await File.ReadAllTextAsync(path, stop);
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"--token-file {path}: {rejected.Message}");
        }
    }

    private static T? Read<T>(Settings given, Setting setting, Func<string, T> parse) where T : class
    {
        if (given[setting] is not { } text) return null;
        try
        {
            return parse(text);
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"{setting.Flag} {text}: {wrong.Message}");
        }
    }

    /// <exception cref="UsageException">The value is not a positive integer.</exception>
    public static int Positive(Setting setting, string text) => int.TryParse(text, out var number) && number > 0
        ? number
        : throw new UsageException($"{setting.Flag} {text}: expected a positive integer");

    private static string Count(IReadOnlyCollection<string> nodes) =>
        nodes.Count == 1
            ? $"node {nodes.First()}"
            : $"{nodes.Count} simulated nodes (they run nothing; pods go to real nodes first)";
}
