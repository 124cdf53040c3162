using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Rules;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Allocates unique cluster IPs and node ports to Services.</summary>
internal sealed class ServiceAllocator
{
    /// <summary>About a fifth of the range.</summary>
    public const int NodePortsPerNamespaceMax = 500;

    private const string HealthCheckPort = "healthCheckNodePort";

    private readonly JsonObject _spec;
    private readonly JsonObject _before;
    private readonly string _name;
    private readonly StoreView _view;
    private readonly List<string> _warnings;
    private readonly FieldErrors _errors = new();
    private readonly AllocationIndex<ServiceAllocation> _index;
    private readonly Store.Record? _stored;
    private ILookup<ServiceAllocation, ServiceAllocation>? _own;
    private bool _hasAllocated;

    private ServiceAllocator(AdmissionRequest request, AllocationIndex<ServiceAllocation> index)
    {
        _spec = request.Object.Object("spec") ?? [];
        _before = request.OldObject.Object("spec") ?? [];
        var metadata = request.Object!.Metadata();
        _name = $"{metadata.Text("namespace")}/{metadata.Text("name")}";
        _view = request.View;
        _warnings = request.Warnings;
        _index = index;
        _stored = _view.Get(ObjectKeys.Of(Service.Resource, metadata.Text("namespace"), metadata.Text("name")));
    }

    /// <summary>Allocates missing addresses and ports, and validates requested ones.</summary>
    /// <returns>Whether any was allocated.</returns>
    /// <exception cref="ApiException">422 for an address or port that is already allocated or out of range.</exception>
    public static bool Admit(AdmissionRequest request, AllocationIndex<ServiceAllocation> index)
    {
        var admission = new ServiceAllocator(request, index);
        var service = request.Object!;
        admission.AdmitAddress();
        admission.AdmitPorts();
        admission.CheckNamespaceLimit(service.Text("metadata", "namespace"));
        if (admission._errors.Any)
        {
            throw ApiErrors.Invalid(Service.Resource.Kind, service.Metadata().Text("name"), admission._errors);
        }

        return admission._hasAllocated;
    }

    public static IEnumerable<ServiceAllocation> AllocationsOf(Store.Record service)
    {
        var document = StoredObjects.ToDocument(service);
        var spec = document.Object("spec");
        if (NetworkAddress.ReadLegacyIpv4(spec.Text("clusterIP")) is { } address)
        {
            yield return new ServiceAllocation.ClusterIp((long)address.Value);
        }

        foreach (var port in ReservedPortsOf(spec))
        {
            yield return new ServiceAllocation.ReservedPort(port);
            yield return new ServiceAllocation.PortOfNamespace(document.Text("metadata", "namespace"));
        }
    }

    private static bool HasNodePorts(JsonObject spec) => spec.Text("type") switch
    {
        "NodePort" => true,
        "LoadBalancer" => spec["allocateLoadBalancerNodePorts"] is not JsonValue flag
            || !flag.TryGetValue<bool>(out var allocates) || allocates,
        _ => false,
    };

    private void AdmitAddress()
    {
        var given = _spec.Text("clusterIP");
        var before = _before.Text("clusterIP");
        if (_spec.Text("type") == "ExternalName")
        {
            // Release the previous address, but reject one that this request set.
            if (given.Length > 0 && given != before)
            {
                _errors.Invalid("spec.clusterIPs", $"[\"{given}\"]", "may not be set when `type` is 'ExternalName'");
            }

            foreach (var field in (ReadOnlySpan<string>)["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"])
            {
                _spec.Remove(field);
            }

            return;
        }

        if (_spec.Count("clusterIPs") > 1)
        {
            _warnings.Add("spec.clusterIPs[1]: has no effect: a Service has one cluster IP, of the family IPv4");
        }

        if (given.Length == 0) given = _spec.Texts("clusterIPs").FirstOrDefault(before);
        if (given != before) given = WithoutLeadingZeros(given);
        if (given.Length == 0) given = AllocateAddress();
        else if (given != before && given != "None") CheckAddress(given);
        _spec["clusterIP"] = given;
        _spec["clusterIPs"] = new JsonArray(given);
    }

    // Kubernetes reads such digits as decimal, and .NET as octal. Storing the canonical form leaves no doubt.
    private string WithoutLeadingZeros(string address)
    {
        var canonical = NetworkAddress.Read(address)?.ToText() ?? address;
        if (canonical != address) _warnings.Add($"spec.clusterIP: \"{address}\" is read and stored as \"{canonical}\"");
        return canonical;
    }

    private string AllocateAddress()
    {
        _hasAllocated = true;
        foreach (var pool in StoredRanges.OfServices(_view).Select(AddressPool.ClusterIpsOf))
        {
            if (pool.Allocate(_name, IsAddressTaken) is { } number) return Ipv4Range.AddressOf(number);
        }

        _errors.Invalid("spec.clusterIPs",
            "[]", "failed to allocate a serviceIP: range is full; delete services that are not used, or create a "
                + "ServiceCIDR");
        return "";
    }

    private void CheckAddress(string given)
    {
        _hasAllocated = true;
        var value = $"[\"{given}\"]";
        if (Ipv4Range.TryParse($"{given}/32") is not { First: var number })
        {
            _errors.Invalid(
                "spec.clusterIPs[0]", $"\"{given}\"", "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)");
        }
        else if (StoredRanges.OfServices(_view) is var ranges
            && !ranges.Any(range => AddressPool.ClusterIpsOf(range).Contains(number)))
        {
            _errors.Invalid("spec.clusterIPs", value, $"failed to allocate IP {given}: the provided IP is not "
                + $"in the valid range. The range of valid IPs is {string.Join(", ", ranges)}");
        }
        else if (IsAddressTaken(number))
        {
            _errors.Invalid(
                "spec.clusterIPs", value, $"failed to allocate IP {given}: provided IP is already allocated");
        }
    }

    private void AdmitPorts()
    {
        var ports = PortsOf(_spec).ToList();
        var stored = PortsOf(_before).ToLookup(KeyOf, port => port.Number("nodePort") ?? 0);

        // Entries with the same port and different protocols share a node port.
        var twins = ports.ToLookup(port => port.Number("port"));
        var own = new HashSet<long>();
        for (var i = 0; i < ports.Count; i++)
        {
            var port = ports[i];
            var given = port.Number("nodePort") ?? 0;
            var before = stored[KeyOf(port)].FirstOrDefault();
            // A LoadBalancer that allocates no node ports can still request some.
            if (!HasNodePorts(_spec) && !(_spec.Text("type") == "LoadBalancer" && given > 0))
            {
                if (given > 0 && given != before)
                {
                    _errors.Forbidden($"spec.ports[{i}].nodePort", "may not be used when `type` is 'ClusterIP'");
                }

                port.Remove("nodePort");
                continue;
            }

            if (given == 0) given = before;
            if (given == 0) given = AllocatePort(twins[port.Number("port")], $"{port.Number("port")}", own);
            else if (given != before) CheckPort(given, $"spec.ports[{i}].nodePort");
            if (given == 0) return;
            own.Add(given);
            port["nodePort"] = given;
        }

        if (!ServiceTypes.HasHealthCheck(_spec)) return;
        var kept = _before.Number(HealthCheckPort);
        var wanted = _spec.Number(HealthCheckPort) ?? kept;
        if (wanted is { } number && number != kept) CheckPort(number, $"spec.{HealthCheckPort}");
        _spec[HealthCheckPort] = wanted ?? AllocatePort([], "", own);
    }

    /// <returns>0 if the range is full.</returns>
    private long AllocatePort(IEnumerable<JsonObject> twins, string port, HashSet<long> own)
    {
        _hasAllocated = true;
        if (twins.Select(twin => twin.Number("nodePort")).FirstOrDefault(number => number > 0) is { } shared)
        {
            return shared;
        }

        if (AddressPool.NodePorts.Allocate(
            $"{_name}:{port}", number => own.Contains(number) || IsPortTaken(number)) is { } free)
        {
            return free;
        }

        _errors.Invalid(
            "spec.ports", "[]", "failed to allocate a nodePort: range is full; delete services that are not used");
        return 0;
    }

    // A namespace that is over the limit keeps its ports, and can exchange them.
    private void CheckNamespaceLimit(string @namespace)
    {
        var count = ReservedPortsOf(_spec).Count;
        var before = ReservedPortsOf(_before).Count;
        if (count <= before) return;
        var used = CountInOthers(new ServiceAllocation.PortOfNamespace(@namespace));
        if (used + count <= NodePortsPerNamespaceMax) return;
        _errors.Forbidden("spec.ports", $"needs {count} node ports, and the namespace's other Services have {used} of "
            + $"the {NodePortsPerNamespaceMax} that it may use; remove ports, or set allocateLoadBalancerNodePorts: "
            + "false on LoadBalancers and keep their ports outside 30000-32767");
    }

    private void CheckPort(long given, string path)
    {
        _hasAllocated = true;
        if (!AddressPool.NodePorts.Contains(given))
        {
            _errors.Invalid(
                path, $"{given}", "provided port is not in the valid range. The range of valid ports is 30000-32767");
        }
        else if (IsPortTaken(given))
        {
            _errors.Invalid(path, $"{given}", "provided port is already allocated");
        }
    }

    private static IEnumerable<JsonObject> PortsOf(JsonObject? spec) =>
        (spec?["ports"] as JsonArray ?? []).OfType<JsonObject>();

    private static (long?, string) KeyOf(JsonObject port) => (port.Number("port"), port.Text("protocol"));

    private static HashSet<long> NodePortsOf(JsonObject? spec) =>
        [.. PortsOf(spec).Select(port => port.Number("nodePort")).Append(spec.Number(HealthCheckPort)).OfType<long>()];

    // A node port would displace the built-in load balancer's listener on the same port.
    private static HashSet<long> ReservedPortsOf(JsonObject? spec) =>
        spec.Text("type") != "LoadBalancer" || spec.Text("loadBalancerClass") != "" ? NodePortsOf(spec) :
        [
            .. NodePortsOf(spec),
            .. PortsOf(spec).Select(port => port.Number("port") ?? 0).Where(AddressPool.NodePorts.Contains),
        ];

    private bool IsAddressTaken(long address) => CountInOthers(new ServiceAllocation.ClusterIp(address)) > 0;

    private bool IsPortTaken(long port) => CountInOthers(new ServiceAllocation.ReservedPort(port)) > 0;

    private int CountInOthers(ServiceAllocation allocation)
    {
        if (_own is null)
        {
            _index.MoveTo(_view);
            _own = (_stored is null ? [] : AllocationsOf(_stored)).ToLookup(one => one);
        }

        return _index.CountOf(allocation) - _own[allocation].Count();
    }
}

/// <summary>Something that a stored Service holds.</summary>
internal closed record ServiceAllocation
{
    public sealed record ClusterIp(long Address) : ServiceAllocation;

    /// <summary>A node port, or a port of the built-in load balancer in the same range.</summary>
    public sealed record ReservedPort(long Port) : ServiceAllocation;

    /// <summary>Held once for each reserved port.</summary>
    public sealed record PortOfNamespace(string Namespace) : ServiceAllocation;
}
