using System.Globalization;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>A host whose agent simulates one node. Its data directory survives agent crashes.</summary>
internal sealed class SimulatedHost(
    int number, string directory, IResourceClient api, SimulatedTime time, SeededRandom random, NodeLossTimes nodeLoss,
    Action<string> report)
{
    /// <summary>The CPU capacity in millicores.</summary>
    public const int Capacity = 4_000;

    private AgentHost? _agent;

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
            SimulatedCapacity = NodeCapacity.Parse("cpu=4,memory=64Gi,pods=20"),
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
}
