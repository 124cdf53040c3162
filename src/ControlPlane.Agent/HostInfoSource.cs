using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Streams;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent;

/// <summary>Provides what containers learn about their node and about the address of the API.</summary>
/// <param name="relay">Null if the agent's client is in process.</param>
internal sealed class HostInfoSource(AgentOptions options, NodeIdentity identity, KnownServers servers, ApiRelay? relay)
    : IAgentComponent
{
    private DateTimeOffset? _registeredAt;
    private volatile Node? _node;

    public Dictionary<string, Quantity> Capacity() =>
        identity.Capacity.Resources.ToDictionary(pair => pair.Key, pair => Quantity.Parse(pair.Value));

    public void OnNodeChanged(Node node)
    {
        _registeredAt = node.Metadata.CreationTimestamp;
        _node = node;
    }

    public HostInfo Read()
    {
        var server = options.Client is HttpResourceClient http
            ? http.Connection.CurrentServer : servers.All.FirstOrDefault();

        // The margins allow for clock skew between servers, and between them and this host.
        var installedAt = new DateTimeOffset(File.GetLastWriteTimeUtc(AgentId.PathIn(options.DataDirectory)));
        return new(identity.Name, identity.Address, server?.Host, server?.Port, Allocatable())
        {
            OpenApiRelay = relay is not null && server?.Scheme == Uri.UriSchemeHttps ? relay.Open : null,
            HasApiEndpoints = servers.All.Any(
                known => known is { HostNameType: UriHostNameType.IPv4, Host: not "0.0.0.0" }),
            InstalledAt = new[] { installedAt.AddMinutes(-5), _registeredAt?.AddSeconds(-5) }.Max(),
        };
    }

    private Dictionary<string, Quantity> Allocatable()
    {
        var amounts = Capacity();
        foreach (var name in (string[])["cpu", "memory"])
        {
            var reported = _node?.Status.Allocatable?.GetValueOrDefault(name);
            if (Quantity.TryParse(reported ?? "", out var amount)) amounts[name] = amount;
        }

        return amounts;
    }
}
