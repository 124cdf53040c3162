using System.Net;
using System.Net.Sockets;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>The DNS records of Services and their endpoints, as CoreDNS serves them. Immutable.</summary>
internal sealed class ClusterZone
{
    /// <summary>The SOA record for negative responses.</summary>
    public static readonly (string Zone, DnsRecord Soa) Authority =
        (ClusterNetwork.Domain, DnsRecord.StartOfAuthority(ClusterNetwork.Domain));

    // Sets, since an address may be listed in two slices (RFC 2181, section 5).
    private readonly Dictionary<string, HashSet<DnsRecord>> _records = [];
    private readonly EndpointNames _endpoints = new();

    /// <param name="withoutSrv">The Services that get no SRV records, or null.</param>
    public ClusterZone(
        IEnumerable<Service> services, IEnumerable<EndpointSlice> slices, IReadOnlySet<Service>? withoutSrv = null)
    {
        Add(Authority.Zone, Authority.Soa);
        Add($"dns-version.{ClusterNetwork.Domain}", DnsRecord.Txt("1.1.0"));
        Declare($"pod.{ClusterNetwork.Domain}");
        var byService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        var aliased = new List<Service>();
        foreach (var service in services)
        {
            if (service.Metadata.Annotations?.ContainsKey(ServiceAliases.Annotation) == true) aliased.Add(service);
            var name = $"{service.Metadata.Name}.{service.Metadata.Namespace}.svc.{ClusterNetwork.Domain}";
            Declare(name[(name.IndexOf('.') + 1)..]);
            var hasSrv = withoutSrv?.Contains(service) != true;
            if (service.Spec is { Type: "ExternalName", ExternalName: { } other })
            {
                Add(name, DnsRecord.Cname(other.TrimEnd('.')));
                continue;
            }

            var address = ApiAddresses.ClusterIP(service.Spec.ClusterIP);
            var serviceSlices = byService[(service.Metadata.Namespace, service.Metadata.Name)];
            foreach (var slice in serviceSlices) AddPods(name, slice, isHeadless: address is null, hasSrv);
            if (address is null) continue;
            AddHost(name, address);
            if (!hasSrv) continue;
            foreach (var port in service.Spec.Ports) AddPort(name, port.Name, port.Protocol, port.Port, name);
        }

        // Last, so that an alias displaces no other name.
        foreach (var service in aliased) AddAliases(service);
    }

    /// <summary>Returns an upper bound. A headless Service has a record for each port of each pod.</summary>
    public static long SrvCountOf(Service service, IEnumerable<EndpointSlice> slices) => service.IsHeadless
        ? slices.Sum(slice => (long)slice.Ports.Length * slice.Endpoints.Length) : service.Spec.Ports.Length;

    /// <summary>Returns whether a name is in the cluster domain, for which this server is authoritative.</summary>
    public static bool IsInClusterDomain(string name) =>
        name == ClusterNetwork.Domain || name.EndsWith($".{ClusterNetwork.Domain}", StringComparison.Ordinal);

    /// <summary>Returns all records of a lowercase name, or null if the name does not exist.</summary>
    public IReadOnlyCollection<DnsRecord>? Find(string name)
    {
        if (_endpoints.Find(name) is { } addresses) return addresses;
        if (_records.TryGetValue(name, out var records)) return records;

        if (name.Split('.', 2) is [_, $"pod.{ClusterNetwork.Domain}"]) return [];

        // 10-244-0-7.shop.pod.cluster.local
        return name.Split('.', 3) is [var host, _, $"pod.{ClusterNetwork.Domain}"]
            && host.Count(character => character == '-') == 3
            && ApiAddresses.Address(host.Replace('-', '.')) is { } address
            ? [DnsRecord.Address(address)] : null;
    }

    /// <summary>Returns the name for an endpoint's PTR record, or null.</summary>
    public EndpointName? EndpointAt(IPAddress address) => _endpoints.Of(address);

    // Each ready pod gets a name under the Service's. A headless Service also resolves to them.
    private void AddPods(string service, EndpointSlice slice, bool isHeadless, bool hasSrv)
    {
        foreach (var endpoint in slice.Endpoints.Where(endpoint => endpoint.Conditions?.Ready != false))
        {
            if (ApiAddresses.Address(endpoint.Addresses.FirstOrDefault()) is not { } address) continue;
            var pod = new EndpointName(address, endpoint.Hostname, service, isHeadless);
            _endpoints.Add(pod);
            if (!isHeadless) continue;
            Add(service, DnsRecord.Address(address));
            if (!hasSrv) continue;
            var target = pod.FullName;
            foreach (var port in slice.Ports) AddPort(service, port.Name, port.Protocol, port.Port, target);
        }
    }

    // Ancestors are not declared: musl ends its search at a name without records, so the alias app.example.com would
    // hide the real example.com.
    private void AddAliases(Service service)
    {
        var domain = $"{service.Metadata.Namespace}.svc.{ClusterNetwork.Domain}";
        if (!_records.TryGetValue($"{service.Metadata.Name}.{domain}", out var records)) return;
        foreach (var alias in ServiceAliases.Of(service)) _records.TryAdd($"{alias}.{domain}", records);
    }

    private void AddHost(string name, IPAddress address)
    {
        Add(name, DnsRecord.Address(address));
        if (address.AddressFamily != AddressFamily.InterNetwork) return;
        var backwards = string.Join('.', Enumerable.Reverse(address.GetAddressBytes()));
        Add($"{backwards}.in-addr.arpa", DnsRecord.Ptr(name));
    }

    private void AddPort(string service, string? name, string? protocol, int port, string target)
    {
        var record = DnsRecord.Srv(port, target);
        Add(service, record);
        if (name is { Length: > 0 }) Add($"_{name}._{(protocol ?? "TCP").ToLowerInvariant()}.{service}", record);
    }

    private void Add(string name, DnsRecord record) => Declare(name).Add(record);

    /// <summary>
    /// Creates a name and its ancestors. NXDOMAIN for an ancestor would deny all names below it (RFC 8020).
    /// </summary>
    private HashSet<DnsRecord> Declare(string name)
    {
        if (_records.TryGetValue(name, out var records)) return records;
        if (name[(name.IndexOf('.') + 1)..] is var parent && IsInClusterDomain(parent)) Declare(parent);
        return _records[name] = [];
    }
}
