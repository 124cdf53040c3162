using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networking.State;

/// <summary>
/// The last known Services, EndpointSlices, nodes, policies and address ranges, in <c>&lt;data&gt;/network-cache</c>.
/// An agent that starts while the API is unavailable builds DNS, nftables rules and routes from them.
/// </summary>
internal sealed class NetworkCache(string data)
{
    private readonly string _directory = Path.Combine(data, "network-cache");
    private readonly CacheWriter _writer = new();

    public IReadOnlyList<Service>? Services => Load<Service>();

    public IReadOnlyList<EndpointSlice>? Slices => Load<EndpointSlice>();

    public IReadOnlyList<Node>? Nodes => Load<Node>();

    public string WireGuardKeyPath => Path.Combine(_directory, "wireguard.key");

    public ClusterRanges Ranges =>
        CacheFile.Read(PathOf("ranges"), json => ClusterRanges.Read(json.AsObject())) ?? ClusterRanges.Default;

    public IReadOnlyList<DnatRule> LoadBalancers => CacheFile.Read(PathOf("load-balancers"), json => json.Items()
        .Select(rule => new DnatRule(IPAddress.Parse(rule.Text("address")), (byte)rule.Number("protocol")!.Value,
            (int)rule.Number("port")!.Value, [.. rule.Texts("targets").Select(text => IPEndPoint.Parse(text))])
        {
            PortUse = LoadBalancerUse.Proxied,
            IsSticky = rule.Flag("sticky") == true,
            RequestedAddress = rule.TextOrNull("requested"),
            Sources = [.. rule.Texts("sources").Select(text => IPNetwork.Parse(text))],
        }).ToList()) ?? [];

    public PolicyInputs? Policies => CacheFile.Read(PathOf("policies"), json => new PolicyInputs(
        ListOf<NetworkPolicyView>(json["policies"]), ListOf<Pod>(json["pods"]), ListOf<Namespace>(json["namespaces"])));

    /// <summary>Whether the built-in load balancer's node ports have its address and source ranges.</summary>
    public bool ConfinesNodePorts
    {
        get => CacheFile.Read(PathOf("guards"), json => json).Flag("confinesNodePorts") == true;
        set => _writer.Write(PathOf("guards"), new JsonObject { ["confinesNodePorts"] = value });
    }

    public ExternalIpRanges ExternalIps
    {
        get => new(CacheFile.Read(PathOf("external-ips"), json => json).Text("ranges"));
        set => _writer.Write(PathOf("external-ips"), new JsonObject { ["ranges"] = value.Setting });
    }

    /// <summary>Null unless this node may hold the floating address.</summary>
    public FloatingPlan? Floating
    {
        get => CacheFile.Read(PathOf("floating-address"), json => json) is { } json ? FloatingPlan.Read(json) : null;
        set => _writer.Write(PathOf("floating-address"), value?.ToJson() ?? []);
    }

    /// <summary>The UIDs of the running pods whose host ports exceeded their budget.</summary>
    public IReadOnlyCollection<string> PodsWithoutHostPorts
    {
        get => CacheFile.Read(PathOf("host-ports"), json => json.Texts("skipped")) ?? [];
        set => _writer.Write(PathOf("host-ports"),
            new JsonObject { ["skipped"] = new JsonArray([.. value.Select(uid => JsonValue.Create(uid))]) });
    }

    /// <summary>The <c>namespace/name</c> of the LoadBalancer that has each port, by <c>protocol/port</c>.</summary>
    public IReadOnlyDictionary<string, string> PortOwners
    {
        get => ReadMap("port-owners", value => value.Text());
        set => WriteMap("port-owners", value, owner => owner);
    }

    /// <summary>The other address from which a node sends tunnel packets, by its node address.</summary>
    public Dictionary<IPAddress, IPAddress> TunnelAliases
    {
        get => CacheFile.Read(PathOf("tunnel-aliases"), json => json.AsObject()
            .ToDictionary(entry => IPAddress.Parse(entry.Key), entry => IPAddress.Parse(entry.Value.Text()))) ?? [];
        set => WriteMap("tunnel-aliases", value.ToDictionary(one => $"{one.Key}", one => $"{one.Value}"), text => text);
    }

    /// <summary>Returns a budget's <see cref="SharedBudget.Granted"/>.</summary>
    public IReadOnlyDictionary<string, long> GrantsOf(string budget) =>
        ReadMap($"{budget}-grants", value => value.Number() ?? 0);

    public void SaveGrants(string budget, IReadOnlyDictionary<string, long> granted) =>
        WriteMap($"{budget}-grants", granted, amount => amount);

    public void Save(PolicyInputs inputs) => _writer.Write(PathOf("policies"), new JsonObject
    {
        ["policies"] = ArrayOf(inputs.Policies.Select(policy => policy with { Metadata = Trim(policy.Metadata) })),
        ["pods"] = ArrayOf(inputs.Pods),
        ["namespaces"] = ArrayOf(inputs.Namespaces),
    });

    public void Save(IEnumerable<DnatRule> loadBalancers) => _writer.Write(PathOf("load-balancers"),
        new JsonArray([.. loadBalancers.Select(rule => new JsonObject
        {
            ["address"] = $"{rule.Address}",
            ["protocol"] = rule.Protocol,
            ["port"] = rule.Port,
            ["sticky"] = rule.IsSticky,
            ["requested"] = rule.RequestedAddress,
            ["targets"] = new JsonArray([.. rule.Targets.Select(target => $"{target}")]),
            ["sources"] = new JsonArray([.. rule.Sources.Select(source => $"{source}")]),
        })]));

    public void Save(ClusterRanges ranges) => _writer.Write(PathOf("ranges"), ranges.ToData());

    public void Save(IEnumerable<Service> services, IEnumerable<EndpointSlice> slices)
    {
        Write(services.Select(service => new Service
        {
            Metadata = Trim(service.Metadata) with
            {
                Labels = service.Metadata.Labels,
                Annotations = service.Metadata.Annotations?.Where(one => one.Key == ServiceAliases.Annotation)
                    .ToImmutableDictionary(),
            },
            Spec = service.Spec,
        }));
        Write(slices.Select(slice => slice with
        {
            Metadata = Trim(slice.Metadata) with { Labels = slice.Metadata.Labels },
        }));
    }

    // Omit conditions, so that heartbeats cause no writes.
    public void Save(IEnumerable<Node> nodes) => Write(nodes.Select(node => new Node
    {
        Metadata = Trim(node.Metadata) with { Annotations = node.Metadata.Annotations },
        Spec = new() { PodCIDR = node.Spec.PodCIDR },
        Status = new() { Addresses = node.Status.Addresses },
    }));

    private static ObjectMeta Trim(ObjectMeta metadata) =>
        new() { Name = metadata.Name, Namespace = metadata.Namespace, CreationTimestamp = metadata.CreationTimestamp };

    private static JsonArray ArrayOf<T>(IEnumerable<T> items) where T : class, IResource<T> =>
        new([.. items.Select(one => JsonSerializer.SerializeToNode(one, T.TypeInfo))]);

    private static List<T> ListOf<T>(JsonNode? json) where T : class, IResource<T> =>
        [.. (json?.AsArray() ?? []).Select(item => item.Deserialize(T.TypeInfo)).OfType<T>()];

    private Dictionary<string, T> ReadMap<T>(string name, Func<JsonNode?, T> read) => CacheFile.Read(
        PathOf(name), json => json.AsObject().ToDictionary(entry => entry.Key, entry => read(entry.Value))) ?? [];

    private void WriteMap<T>(string name, IReadOnlyDictionary<string, T> map, Func<T, JsonNode?> write) =>
        _writer.Write(
            PathOf(name), new JsonObject(map.Select(one => KeyValuePair.Create(one.Key, write(one.Value)))));

    private void Write<T>(IEnumerable<T> items) where T : class, IResource<T> =>
        _writer.Write(PathOf(T.Resource.Plural), ArrayOf(items));

    private List<T>? Load<T>() where T : class, IResource<T> => CacheFile.Read(PathOf(T.Resource.Plural), ListOf<T>);

    private string PathOf(string name) => Path.Combine(_directory, $"{name}.json");
}
