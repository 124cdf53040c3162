using System.Net;
using System.Net.Sockets;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>The DNS records of Services and their endpoints, per the Kubernetes DNS specification. Immutable.</summary>
internal sealed class ClusterZone
{
    /// <summary>The SOA record for negative responses.</summary>
    public static readonly (string Zone, DnsRecord Soa) Authority =
        (ClusterNetwork.Domain, DnsRecord.StartOfAuthority(ClusterNetwork.Domain));

    // Sets, since an address may be listed in two slices (RFC 2181, section 5).
    private readonly Dictionary<string, HashSet<DnsRecord>> _records = [];

    /// <param name="withoutSrv">The Services that get no SRV records, or null.</param>
    public ClusterZone(
        IEnumerable<Service> services, IEnumerable<EndpointSlice> slices, IReadOnlySet<Service>? withoutSrv = null)
    {
        Add(Authority.Zone, Authority.Soa);
        Add($"dns-version.{ClusterNetwork.Domain}", DnsRecord.Txt("1.1.0"));
        Declare($"pod.{ClusterNetwork.Domain}");
        var byService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        foreach (var service in services)
        {
            var name = $"{service.Metadata.Name}.{service.Metadata.Namespace}.svc.{ClusterNetwork.Domain}";
            Declare(name[(name.IndexOf('.') + 1)..]);
            var hasSrv = withoutSrv?.Contains(service) != true;
            if (service.Spec is { Type: "ExternalName", ExternalName: { } other })
            {
                Add(name, DnsRecord.Cname(other.TrimEnd('.')));
            }
            else if (ApiAddresses.ClusterIP(service.Spec.ClusterIP) is { } address)
            {
                AddHost(name, address);
                if (!hasSrv) continue;
                foreach (var port in service.Spec.Ports) AddPort(name, port.Name, port.Protocol, port.Port, name);
            }
            else
            {
                var serviceSlices = byService[(service.Metadata.Namespace, service.Metadata.Name)];
                foreach (var slice in serviceSlices) AddPods(name, slice, hasSrv);
            }
        }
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
        if (_records.TryGetValue(name, out var records)) return records;

        if (name.Split('.', 2) is [_, $"pod.{ClusterNetwork.Domain}"]) return [];

        // 10-244-0-7.shop.pod.cluster.local
        return name.Split('.', 3) is [var host, _, $"pod.{ClusterNetwork.Domain}"]
            && host.Count(character => character == '-') == 3
            && ApiAddresses.Address(host.Replace('-', '.')) is { } address
            ? [DnsRecord.Address(address)] : null;
    }

    // A headless Service resolves to its ready pods, and each pod gets a name under the Service's.
    private void AddPods(string service, EndpointSlice slice, bool hasSrv)
    {
        foreach (var endpoint in slice.Endpoints.Where(endpoint => endpoint.Conditions?.Ready != false))
        {
            if (ApiAddresses.Address(endpoint.Addresses.FirstOrDefault()) is not { } address) continue;
            var pod = $"{endpoint.Hostname ?? address.ToString().Replace('.', '-').Replace(':', '-')}.{service}";
            Add(service, DnsRecord.Address(address));
            AddHost(pod, address);
            if (!hasSrv) continue;
            foreach (var port in slice.Ports) AddPort(service, port.Name, port.Protocol, port.Port, pod);
        }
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
