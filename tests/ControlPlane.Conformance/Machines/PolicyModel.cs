using System.Net;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// Generates NetworkPolicies, each part as YAML and as a predicate, and decides connections as Kubernetes documents it.
/// Shares no code with the agent.
/// </summary>
internal sealed class PolicyModel(Random random, IReadOnlyList<PolicyEndpoint> endpoints)
{
    public static readonly string[] Namespaces = ["a", "b"], Colors = ["red", "green", "blue"];

    public List<Policy> Policies { get; } = [];

    public Dictionary<string, string> NamespaceColors { get; } = [];

    public bool Allows(PolicyFlow flow) => flow.From == flow.To
        || flow.From.Namespace is null && flow.From.Node == flow.To.Node
        || Allows(flow, flow.From, policy => policy.Egress) && Allows(flow, flow.To, policy => policy.Ingress);

    public T Pick<T>(params IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    public Policy NextPolicy()
    {
        var own = Pick(Namespaces);
        var pods = NextSelector();
        var ingress = Some(() => NextRule(own, "from", flow => flow.From));
        var egress = Some(() => NextRule(own, "to", flow => flow.To));
        var types = Pick("", "Ingress", "Egress", "Ingress, Egress");
        return new(own,
            $"{{podSelector: {pods.Yaml}, policyTypes: [{types}], ingress: {Yaml(ingress)}, egress: {Yaml(egress)}}}",
            pods.Matches,
            types == "Egress" ? null : ingress,
            types.Contains("Egress") || types == "" && egress.Count > 0 ? egress : null);
    }

    private bool Allows(PolicyFlow flow, PolicyEndpoint pod, Func<Policy, List<Part<PolicyFlow>>?> rulesOf)
    {
        var isolating = Policies.FindAll(
            policy => policy.Namespace == pod.Namespace && policy.Selects(pod.Color) && rulesOf(policy) is not null);
        return isolating.Count == 0 || isolating.Exists(policy => rulesOf(policy)!.Exists(rule => rule.Matches(flow)));
    }

    private Part<PolicyFlow> NextRule(string own, string field, Func<PolicyFlow, PolicyEndpoint> peerOf)
    {
        var peers = Some(() => NextPeer(own));
        var ports = Some(NextPort);
        return new($"{{{field}: {Yaml(peers)}, ports: {Yaml(ports)}}}",
            flow => (peers.Count == 0 || peers.Exists(peer => peer.Matches(peerOf(flow))))
                && (ports.Count == 0 || ports.Exists(port => port.Matches(flow))));
    }

    private Part<PolicyEndpoint> NextPeer(string own)
    {
        var pods = NextSelector();
        var namespaces = NextSelector();
        var address = Pick(endpoints).Address;
        var block = new IPNetwork(address, Pick(0, 16, 24));
        var hole = new IPNetwork(address, Pick(30, 31, 32));
        bool IsInNamespaces(PolicyEndpoint peer) =>
            peer.Namespace is { } name && namespaces.Matches(NamespaceColors[name]);
        return random.Next(5) switch
        {
            0 => new($"{{podSelector: {pods.Yaml}}}", peer => peer.Namespace == own && pods.Matches(peer.Color)),
            1 => new($"{{namespaceSelector: {namespaces.Yaml}}}", IsInNamespaces),
            2 => new($"{{namespaceSelector: {namespaces.Yaml}, podSelector: {pods.Yaml}}}",
                peer => IsInNamespaces(peer) && pods.Matches(peer.Color)),
            3 => new($"{{ipBlock: {{cidr: {hole}}}}}", peer => hole.Contains(peer.Address)),
            _ => new($"{{ipBlock: {{cidr: {block}, except: [{address}/32, {hole}]}}}}",
                peer => block.Contains(peer.Address) && !hole.Contains(peer.Address)),
        };
    }

    private Part<PolicyFlow> NextPort()
    {
        var protocol = Pick("TCP", "TCP", "UDP");
        var port = Pick(PolicyEndpoint.Ports);
        return random.Next(4) switch
        {
            0 => new($"{{port: {port}}}", flow => flow.Protocol == "TCP" && flow.Port == port),
            1 => new($"{{protocol: {protocol}}}", flow => flow.Protocol == protocol),
            2 => new($"{{protocol: {protocol}, port: {port}, endPort: {port + 1}}}",
                flow => flow.Protocol == protocol && flow.Port - port is 0 or 1),
            _ => new($"{{protocol: {protocol}, port: web}}",
                flow => protocol == "TCP" && flow.Protocol == "TCP" && flow.Port == flow.To.WebPort),
        };
    }

    private Part<string?> NextSelector()
    {
        var color = Pick(Colors);
        return random.Next(4) switch
        {
            0 => new("{}", _ => true),
            1 => new($"{{matchLabels: {{color: {color}}}}}", label => label == color),
            2 => new("{matchExpressions: [{key: color, operator: Exists}]}", label => label is not null),
            _ => new($"{{matchExpressions: [{{key: color, operator: NotIn, values: [{color}]}}]}}",
                label => label != color),
        };
    }

    private List<T> Some<T>(Func<T> next) => [.. Enumerable.Range(0, Pick(0, 1, 1, 2)).Select(_ => next())];

    private static string Yaml<T>(List<Part<T>> parts) => $"[{string.Join(", ", parts.Select(part => part.Yaml))}]";

    internal sealed record Part<T>(string Yaml, Func<T, bool> Matches);

    /// <param name="Ingress">Null if the policy does not isolate in this direction.</param>
    internal sealed record Policy(string Namespace, string Spec, Func<string?, bool> Selects,
        List<Part<PolicyFlow>>? Ingress, List<Part<PolicyFlow>>? Egress);
}
