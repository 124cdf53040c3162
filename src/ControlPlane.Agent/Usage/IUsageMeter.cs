using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Usage;

/// <summary>Measures the resource usage of this agent's nodes and pods.</summary>
internal interface IUsageMeter
{
    /// <param name="node">A node name, or null for all of the agent's nodes.</param>
    UsageReport Read(string? node);

    /// <summary>Returns the recorded usage. Simulated nodes have none.</summary>
    IReadOnlyList<UsageSeries> ReadHistory(UsageHistoryQuery query) => [];
}
