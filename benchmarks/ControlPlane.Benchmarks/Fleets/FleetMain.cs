using System.Net;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Benchmarks.Fleets;

/// <summary>
/// A generator process of <see cref="FleetScenario"/>. Each of its nodes is a whole agent with a simulated runtime: it
/// joins with its own key, and has its own connections, heartbeats and watches.
/// </summary>
/// <remarks>Responds to each line of input with that line and its state, and exits when the input ends.</remarks>
internal static class FleetMain
{
    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var first = arguments.Number("first", 0);
        var count = arguments.Number("count", 1);
        var servers = arguments.Word("servers", "").Split(',').Select(url => new Uri(url)).ToArray();
        var admin = KubeConfig.Load(arguments.Word("kubeconfig", "")).Resolve();
        var capacity = NodeCapacity.Parse($"pods={arguments.Number("pods", 32)}");
        arguments.RejectOthers();
        var input = Task.Factory.StartNew(Console.ReadLine, TaskCreationOptions.LongRunning);
        var nodes = new (AgentHost Agent, NetworkWatches Network)[count];
        await StartNodeAsync(0, default);
        await Parallel.ForAsync(1, count, StartNodeAsync);
        Console.WriteLine("Ready");
        while (await input is { } line)
        {
            var (routes, endpoints) = nodes[0].Network.Counts();
            Console.WriteLine($"{line} {nodes.Sum(node => node.Agent.PodCount)} "
                + $"{nodes.Count(node => node.Network.IsConnected)} {routes} {endpoints}");
            input = Task.Factory.StartNew(Console.ReadLine, TaskCreationOptions.LongRunning);
        }

        return 0;

        async ValueTask StartNodeAsync(int index, CancellationToken _)
        {
            if (input.IsCompleted) return;
            // Spread the agents over the servers, as a load balancer would.
            var preferred = (first + index) % servers.Length;
            var config = admin with { Servers = [.. servers[preferred..], .. servers[..preferred]] };
            nodes[index] = await StartAsync(first + index, config, capacity, index == 0 ? null : nodes[0].Network);
        }
    }

    private static async Task<(AgentHost, NetworkWatches)> StartAsync(
        int number, ClientConfig admin, NodeCapacity capacity, NetworkWatches? decoder)
    {
        var name = $"n{number}";
        var high = number >> 8;
        var low = number & 255;
        var podCount = 0;
        var directory = Directory.CreateDirectory(name).FullName;
        var connector = new AgentConnector(
            await NodeCredentials.JoinAsync(directory, new($"{name}-00000"), admin, TimeProvider.System, default),
            NullLogger.Instance);
        var options = connector.Options(directory);
        var addresses = new Dictionary<string, string>();
        var agent = new AgentHost(options with
        {
            NodeName = name,
            NodeAddress = IPAddress.Parse($"198.18.{high}.{low}"),
            Runtime = AgentRuntime.Simulated,
            SimulatedCapacity = capacity,
            // The node then gets a pod CIDR, and every other node a route to it.
            Labels = options.Labels.Add(Node.SimulatedLabel, "false"),
            SimulatedPodAddress = pod =>
            {
                lock (addresses)
                {
                    return addresses.GetValueOrDefault(pod.Metadata.Uid)
                        ?? (addresses[pod.Metadata.Uid] = $"10.{128 + high}.{low}.{1 + (podCount++ % 250)}");
                }
            },
        });
        await agent.StartAsync(default);
        await agent.WhenRegistered;
        return (agent, new(connector.Client, decoder));
    }
}
