using System.Buffers.Binary;
using System.Net;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>Resolves the cluster's names and addresses, and forwards all other queries unchanged.</summary>
/// <param name="upstreams">Returns the upstream servers, in the order to try them.</param>
internal sealed class ClusterResolver(Func<IEnumerable<IPEndPoint>> upstreams, TimeProvider time)
{
    public const int Port = 53;

    // ExternalName Services can form a CNAME loop.
    private const int AliasesMax = 8;

    // libc resolvers wait five seconds.
    private static readonly TimeSpan SyncTimeout = TimeSpan.FromSeconds(2);

    private readonly DnsForwarder _forwarder = new(upstreams, time);
    private readonly TaskCompletionSource _synced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile ClusterZone? _zone;

    /// <summary>Reverse lookups in these ranges are never forwarded.</summary>
    public ClusterRanges? Ranges { get; set; }

    /// <summary>Returns the host's name servers.</summary>
    public static IEnumerable<IPEndPoint> HostServers() => ResolvConf.OfHost().Servers
        .Where(server => IPAddress.IsValid(server)).Select(server => new IPEndPoint(IPAddress.Parse(server), Port));

    /// <summary>Returns whether a lowercase name in the cluster domain has a record.</summary>
    public bool Resolves(string name) => _zone?.Find(name) is { Count: > 0 };

    public void Set(ClusterZone names)
    {
        _zone = names;
        _synced.TrySetResult();
    }

    /// <returns>The response, or null if the message is not a query and should be dropped.</returns>
    public async Task<byte[]?> ResolveAsync(byte[] message, bool isTcp, CancellationToken cancellationToken)
    {
        if (DnsQuery.Read(message) is not { } question) return null;
        var sizeMaxBytes = isTcp ? ushort.MaxValue : question.DatagramSizeBytes;
        if (question.Rejection is { } rejection) return question.BuildResponse(rejection, [], sizeMaxBytes);
        var isInside = ClusterZone.IsInClusterDomain(question.Name) || IsInRanges(AddressIn(question.Name));

        // The first pod on a node can send a query before the agent has listed the Services.
        if (isInside && _zone is null)
        {
            await Task.WhenAny(_synced.Task, Task.Delay(SyncTimeout, time, cancellationToken));
        }

        var names = _zone;
        if (names is not null && (isInside || Find(names, question.Name) is not null))
        {
            return await ResolveInZoneAsync(names, question, sizeMaxBytes, cancellationToken);
        }

        var response = isInside ? null : await _forwarder.ForwardAsync(message, isTcp, cancellationToken);
        return response ?? question.BuildResponse(DnsRcode.ServerFailure, [], sizeMaxBytes);
    }

    private static IPAddress? AddressIn(string reverseName) =>
        reverseName.Split('.') is [var fourth, var third, var second, var first, "in-addr", "arpa"]
            ? ApiAddresses.Ipv4Address($"{first}.{second}.{third}.{fourth}") : null;

    private bool IsInRanges(IPAddress? address)
    {
        if (address is null || Ranges is not { } ranges) return false;
        var single = new Ipv4Range(BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes()), 32);
        return ranges.Services.Overlaps(single) || ranges.Pods.Any(single.Overlaps);
    }

    private IReadOnlyCollection<DnsRecord>? Find(ClusterZone names, string name)
    {
        if (names.Find(name) is { } records) return records;
        if (AddressIn(name) is not { } address || names.EndpointAt(address) is not { } endpoint) return null;

        // A host behind a cluster IP, such as a server behind the Service `kubernetes`, keeps its upstream name.
        return endpoint.IsHeadless || IsInRanges(address) ? [DnsRecord.Ptr(endpoint.FullName)] : null;
    }

    private async Task<byte[]> ResolveInZoneAsync(
        ClusterZone names, DnsQuery question, int sizeMaxBytes, CancellationToken cancellationToken)
    {
        // Stub resolvers do not follow CNAMEs themselves.
        var records = Find(names, question.Name);
        var aliases = new List<DnsRecord>();
        while (question.Type is not (RecordType.Cname or RecordType.Any) && aliases.Count < AliasesMax
            && records?.FirstOrDefault() is { Type: RecordType.Cname, Target: { } target } alias)
        {
            aliases.Add(alias);
            if (!ClusterZone.IsInClusterDomain(target))
            {
                var upstream = await LookUpAsync(target, question.Type, cancellationToken);
                return question.BuildResponse(upstream?.Code ?? DnsRcode.ServerFailure,
                    [.. aliases, .. upstream?.Records ?? []], sizeMaxBytes);
            }

            records = names.Find(target);
        }

        // Shuffle, since most clients use the first address.
        var found = (records ?? []).Where(record => record.Type == question.Type || question.Type == RecordType.Any)
            .Shuffle().ToList();
        return question.BuildResponse(
            records is null ? DnsRcode.NoSuchName : DnsRcode.Found, [.. aliases, .. found],
            sizeMaxBytes, found.Count == 0 && ClusterZone.IsInClusterDomain(question.Name)
                ? ClusterZone.Authority : null);
    }

    /// <returns>Null if no upstream server returned a usable response.</returns>
    private async Task<DnsResponse?> LookUpAsync(string name, RecordType type, CancellationToken cancellationToken)
    {
        var query = DnsQuery.NewQuery(name, type);
        var response = await QueryAsync(isTcp: false);
        if (response is { IsTruncated: true }) response = await QueryAsync(isTcp: true);
        return response is { IsTruncated: false, Code: DnsRcode.Found or DnsRcode.NoSuchName }
            ? response : null;

        async Task<DnsResponse?> QueryAsync(bool isTcp) =>
            await _forwarder.ForwardAsync(query, isTcp, cancellationToken) is { } bytes
                ? DnsResponse.Read(bytes, query) : null;
    }
}
