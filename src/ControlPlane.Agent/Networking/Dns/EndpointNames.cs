using System.Net;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>The name of a ready endpoint, which is one label below its Service's.</summary>
/// <param name="Service">The Service's full name.</param>
internal sealed record EndpointName(IPAddress Address, string? Hostname, string Service, bool IsHeadless)
{
    public string FullName => $"{Hostname ?? Address.ToString().Replace('.', '-').Replace(':', '-')}.{Service}";

    /// <summary>Orders an address's names, so that its PTR is the same on every node and at every lookup.</summary>
    public bool Precedes(EndpointName other)
    {
        if (Hostname is null != other.Hostname is null) return Hostname is not null;
        if (IsHeadless != other.IsHeadless) return IsHeadless;
        return string.CompareOrdinal(FullName, other.FullName) < 0;
    }
}

/// <summary>Indexes the endpoints of all Services. Their records are built for each query, to save memory.</summary>
internal sealed class EndpointNames
{
    private readonly Dictionary<string, List<EndpointName>> _byService = [];
    private readonly Dictionary<IPAddress, EndpointName> _byAddress = [];

    public void Add(EndpointName endpoint)
    {
        if (!_byService.TryGetValue(endpoint.Service, out var endpoints)) _byService[endpoint.Service] = endpoints = [];
        endpoints.Add(endpoint);
        if (Of(endpoint.Address) is not { } known || endpoint.Precedes(known)) _byAddress[endpoint.Address] = endpoint;
    }

    /// <summary>Returns the preferred name of an address, or null.</summary>
    public EndpointName? Of(IPAddress address) => _byAddress.GetValueOrDefault(address);

    /// <summary>Returns the address records of a lowercase name, or null if no endpoint has that name.</summary>
    public HashSet<DnsRecord>? Find(string name)
    {
        if (name.Split('.', 2) is not [var label, var service]) return null;
        if (!_byService.TryGetValue(service, out var endpoints)) return null;
        var spelled = AddressIn(label);
        var records = endpoints
            .Where(endpoint => endpoint.Hostname?.Equals(label, StringComparison.Ordinal)
                ?? (endpoint.Address.Equals(spelled) && endpoint.FullName == name))
            .Select(endpoint => DnsRecord.Address(endpoint.Address)).ToHashSet();
        return records.Count == 0 ? null : records;
    }

    private static IPAddress? AddressIn(string label) =>
        ApiAddresses.Address(label.Replace('-', '.')) ?? ApiAddresses.Address(label.Replace('-', ':'));
}
