using System.Collections.Immutable;
using System.Globalization;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>A host whose agent simulates one node. Its data directory survives agent crashes.</summary>
internal sealed class SimulatedHost(
    int number, string directory, IResourceClient api, SimulatedTime time, SeededRandom random, NodeLossTimes nodeLoss,
    Action<string> report)
{
    /// <summary>The CPU capacity in millicores.</summary>
    public const int Capacity = 4_000;

    public const int GpuCount = 2;

    private static readonly ImmutableDictionary<string, string> IngressLabels =
        ImmutableDictionary<string, string>.Empty
            .Add(BuiltInIngress.NodeLabel, "true").Add(RuntimeLabels.Runtime, "process");

    private AgentHost? _agent;

    /// <summary>Whether the node has GPUs, runs the ingress proxy's pod, and gives each pod an address.</summary>
    public bool IsMixed { get; init; }

    public FaultyApiClient? Line { get; private set; }

    public string NodeName { get; } = $"m{number}-00000";

    public void Start()
    {
        if (_agent is not null) return;
        File.WriteAllText(
            Path.Combine(directory, "agent-id"), string.Create(CultureInfo.InvariantCulture, $"agent-{number}"));
        Line = new FaultyApiClient(api, time, random);
        _agent = new AgentHost(new AgentOptions
        {
            Client = Line,
            DataDirectory = directory,
            NodeName = string.Create(CultureInfo.InvariantCulture, $"m{number}"),
            Runtime = AgentRuntime.Simulated,
            SimulatedCapacity = NodeCapacity.Parse(
                IsMixed ? $"cpu=4,memory=64Gi,pods=32,{GpuTenant.Gpu}={GpuCount}" : "cpu=4,memory=64Gi,pods=20"),
            SimulatedPodAddress = IsMixed ? AddressOf : null,
            Labels = IsMixed ? IngressLabels : ImmutableDictionary<string, string>.Empty,
            NodeGracePeriod = nodeLoss.GracePeriod,
            Time = time,
            Random = new Random((int)(random.Next() >> 33)),
            Logger = new LineLogger(line => report($"m{number}: {line}")),
        });
        _ = _agent.StartAsync(CancellationToken.None);
    }

    /// <summary>Crashes the agent, possibly between any two status updates.</summary>
    public void Crash()
    {
        if (_agent is not { } agent) return;
        _agent = null;
        Line!.IsDead = true;
        _ = agent.DisposeAsync().AsTask();
    }

    private static string AddressOf(Pod pod) => $"10.{string.Join('.', Convert.FromHexString(pod.Metadata.Uid[..6]))}";
}
