using ControlPlane.Api.Wire;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>One server's streams to the agents, which follow the state of their hosts.</summary>
internal sealed class SimulatedPings(IReadOnlyList<SimulatedHost> hosts) : IAgentPings
{
    private readonly Dictionary<string, PingResult> _results = [];

    /// <summary>A host that only this server cannot reach.</summary>
    public SimulatedHost? CutOff { get; set; }

    public int AgentCount => hosts.Count;

    public void Ping(IEnumerable<string>? nodes)
    {
        foreach (var host in hosts.Where(host => nodes?.Contains(host.NodeName) != false))
        {
            _results[host.NodeName] = host.Line!.IsDead ? PingResult.Disconnected
                : host.Line.IsCut || host == CutOff ? PingResult.Pending : PingResult.Responded;
        }
    }

    public PingResult ResultOf(string node) => _results.GetValueOrDefault(node);

    public IEnumerable<string> SilentNodes() => _results.Keys.Where(node => ResultOf(node) != PingResult.Responded);
}
