using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Cli.Installation;

/// <summary>Distinguishes this host's Node from a successor with its name (ADR 247).</summary>
/// <param name="AgentId">Null if the agent's directory is lost, or it has never started.</param>
internal sealed record OwnNode(string Name, string Address, string? AgentId)
{
    /// <summary>Call it before the agent's data is deleted.</summary>
    public static OwnNode Of(SetupState host)
    {
        var path = Path.Combine(SetupState.AgentDirectory, "agent-id");
        return new(host.Name, host.Address, File.Exists(path) ? File.ReadAllText(path).Trim() : null);
    }

    public bool IsOfAnotherAgent(Node node) =>
        AgentId is not null && node.Metadata.Annotations?.GetValueOrDefault(Node.AgentAnnotation) is { } other
        && other != AgentId;

    /// <summary>Returns false for a successor, and for a node that has moved to a copy of this host.</summary>
    public bool Matches(Node node) => !IsOfAnotherAgent(node) && node.InternalAddress == Address;
}
