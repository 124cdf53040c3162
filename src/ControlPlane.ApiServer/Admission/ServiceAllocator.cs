using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Allocates unique cluster IPs and node ports to Services.</summary>
internal sealed class ServiceAllocator
{
    private const string HealthCheckPort = "healthCheckNodePort";

    private static readonly byte[] Start = ObjectKeys.Prefix(Service.Resource, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);
    private static readonly ConditionalWeakTable<Store.Record, Allocations> Parsed = [];

    private readonly JsonObject _spec;
    private readonly JsonObject _before;
    private readonly string _name;
    private readonly StoreView _view;
    private readonly FieldErrors _errors = new();
    private readonly Lazy<Allocations> _allocations;
    private bool _hasAllocated;

    private ServiceAllocator(JsonObject service, JsonObject? existing, StoreView view)
    {
        _spec = service.Object("spec") ?? [];
        _before = existing?.Object("spec") ?? [];
        var metadata = service.Metadata();
        _name = $"{metadata.Text("namespace")}/{metadata.Text("name")}";
        _view = view;
        _allocations =
            new(() => AllocationsOfOthers(
                ObjectKeys.Of(Service.Resource, metadata.Text("namespace"), metadata.Text("name"))));
    }

    /// <summary>Allocates missing addresses and ports, and validates requested ones.</summary>
    /// <param name="existing">The stored Service, or null on create.</param>
    /// <returns>The comparison that guarantees they are still free at commit, or null if none was allocated.</returns>
    /// <exception cref="ApiException">422 for an address or port that is already allocated or out of range.</exception>
    public static Compare? Admit(JsonObject service, JsonObject? existing, StoreView view)
    {
        var admission = new ServiceAllocator(service, existing, view);
        admission.AdmitAddress();
        admission.AdmitPorts();
        if (admission._errors.Any)
        {
            throw ApiErrors.Invalid(Service.Resource.Kind, service.Metadata().Text("name"), admission._errors);
        }

        return admission._hasAllocated
            ? new Compare.ModifiedRevision(Start, Comparison.Less, view.Revision.Next) { End = End }
            : null;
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
        var (given, before) = (_spec.Text("clusterIP"), _before.Text("clusterIP"));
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

        if (given.Length == 0) given = _spec.Texts("clusterIPs").FirstOrDefault(before);
        if (given.Length == 0) given = AllocateAddress();
        else if (given != before && given != "None") CheckAddress(given);
        _spec["clusterIP"] = given;
        _spec["clusterIPs"] = new JsonArray(given);
    }

    private string AllocateAddress()
    {
        _hasAllocated = true;
        foreach (var pool in StoredRanges.OfServices(_view).Select(AddressPool.ClusterIpsOf))
        {
            if (pool.Allocate(_name, _allocations.Value.Addresses) is { } number) return Ipv4Range.AddressOf(number);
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
        if (!AddressPool.TryNumber(given, out var number))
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
        else if (_allocations.Value.Addresses.Contains(number))
        {
            _errors.Invalid(
                "spec.clusterIPs", value, $"failed to allocate IP {given}: provided IP is already allocated");
        }
    }

    private void AdmitPorts()
    {
        var ports = PortsOf(_spec).ToList();
        var own = new HashSet<long>();
        for (var i = 0; i < ports.Count; i++)
        {
            var port = ports[i];
            var before = PortsOf(_before).FirstOrDefault(old => IsSame(old, port)).Number("nodePort") ?? 0;
            var given = port.Number("nodePort") ?? 0;
            if (!HasNodePorts(_spec))
            {
                var isKept = _spec.Text("type") == "LoadBalancer" && given > 0;
                if (!isKept && given > 0 && given != before)
                {
                    _errors.Forbidden($"spec.ports[{i}].nodePort", "may not be used when `type` is 'ClusterIP'");
                }

                if (!isKept) port.Remove("nodePort");
                continue;
            }

            if (given == 0) given = before;
            if (given == 0) given = AllocatePort(ports, port, own);
            else if (given != before) CheckPort(given, $"spec.ports[{i}].nodePort");
            own.Add(given);
            port["nodePort"] = given;
        }

        if (!ServiceTypes.HasHealthCheck(_spec)) return;
        var stored = _before.Number(HealthCheckPort);
        var wanted = _spec.Number(HealthCheckPort) ?? stored;
        if (wanted is { } number && number != stored) CheckPort(number, $"spec.{HealthCheckPort}");
        _spec[HealthCheckPort] = wanted ?? AllocatePort([], [], own);
    }

    // Entries with the same port and different protocols share a node port.
    private long AllocatePort(List<JsonObject> ports, JsonObject port, HashSet<long> own)
    {
        _hasAllocated = true;
        var twin = ports.Find(
            other => other != port && other.Number("port") == port.Number("port") && other.Number("nodePort") is > 0);
        if (twin.Number("nodePort") is { } shared) return shared;
        if (AddressPool.NodePorts.Allocate(
            $"{_name}:{port.Number("port")}", new HashSet<long>(_allocations.Value.Ports.Concat(own))) is { } number)
        {
            return number;
        }

        _errors.Invalid(
            "spec.ports", "[]", "failed to allocate a nodePort: range is full; delete services that are not used");
        return 0;
    }

    private void CheckPort(long given, string path)
    {
        _hasAllocated = true;
        if (!AddressPool.NodePorts.Contains(given))
        {
            _errors.Invalid(
                path, $"{given}", "provided port is not in the valid range. The range of valid ports is 30000-32767");
        }
        else if (_allocations.Value.Ports.Contains(given))
        {
            _errors.Invalid(path, $"{given}", "provided port is already allocated");
        }
    }

    private static IEnumerable<JsonObject> PortsOf(JsonObject? spec) =>
        (spec?["ports"] as JsonArray ?? []).OfType<JsonObject>();

    private static bool IsSame(JsonObject left, JsonObject right) =>
        left.Number("port") == right.Number("port") && left.Text("protocol") == right.Text("protocol");

    // Visits all other Services, but parses each stored version only once.
    private Allocations AllocationsOfOthers(byte[] self)
    {
        var taken = new Allocations([], []);
        foreach (var record in _view.Range(Start, End))
        {
            if (record.Key.Span.SequenceEqual(self)) continue;
            var own = Parsed.GetValue(record, AllocationsOf);
            foreach (var address in own.Addresses) taken.Addresses.Add(address);
            foreach (var port in own.Ports) taken.Ports.Add(port);
        }

        return taken;
    }

    private static Allocations AllocationsOf(Store.Record service)
    {
        var spec = StoredObjects.ToDocument(service).Object("spec");
        var ports = PortsOf(spec).Select(port => port.Number("nodePort")).Append(spec.Number(HealthCheckPort));
        return new(AddressPool.TryNumber(spec.Text("clusterIP"), out var address) ? [address] : [],
            [.. ports.OfType<long>()]);
    }

    private sealed record Allocations(HashSet<long> Addresses, HashSet<long> Ports);
}
