using System.Collections.Concurrent;
using System.Net;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.IngressProxy.Traffic;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>The endpoints of one Service port. Thread-safe.</summary>
/// <param name="terminating">Endpoints that are being deleted but still pass their readiness probe.</param>
internal sealed class Upstream(IPEndPoint[] ready, IPEndPoint[] terminating, bool isHttp2)
{
    public static readonly Upstream Empty = new([], [], isHttp2: false);

    // Starts at a random position, since every endpoint change creates a new instance.
    private uint _next = (uint)Random.Shared.Next();

    /// <summary>Whether the endpoints expect HTTP/2 without TLS.</summary>
    public bool IsHttp2 => isHttp2;

    public bool HasReadyEndpoints => ready.Length > 0;

    /// <summary>The set of endpoints that run none of the <see cref="WsgiServers"/>, as far as known.</summary>
    public ConcurrentDictionary<IPEndPoint, bool> ChunkedReaders { get; } = new(concurrencyLevel: 1, capacity: 1);

    /// <summary>The UIDs of the ready endpoints' pods.</summary>
    public string[] ReadyPods { get; private init; } = [];

    /// <summary>Null if the Service or its port does not exist.</summary>
    public string? ServiceUid { get; private init; }

    /// <summary>Null unless the Service is that of an app.</summary>
    public ServedApp? App { get; private init; }

    public static Upstream Of(ServicePort port, IEnumerable<EndpointSlice> slices, Service? service = null)
    {
        IPEndPoint[] Select(Func<EndpointConditions?, bool> isWanted) =>
        [
            .. (from slice in slices
                from target in slice.Ports
                where (target.Name ?? "") == (port.Name ?? "") && target.Port is > 0 and <= IPEndPoint.MaxPort
                from endpoint in slice.Endpoints
                where isWanted(endpoint.Conditions)
                from address in endpoint.Addresses.Take(1).Select(ApiAddresses.Address).OfType<IPAddress>()
                select new IPEndPoint(address, target.Port)).Distinct(),
        ];

        return new(Select(state => state?.Ready != false),
            Select(state => state is { Ready: false, Serving: not false, Terminating: true }),
            port.AppProtocol is "kubernetes.io/h2c" or "h2c" or "grpc")
        {
            ServiceUid = service?.Metadata.Uid,
            App = service is null ? null : ServedApp.Of(service),
            ReadyPods = [.. slices.SelectMany(slice => slice.Endpoints).Where(one => one.Conditions?.Ready != false)
                .Select(one => one.TargetRef?.Uid ?? "none")],
        };
    }

    /// <summary>
    /// Returns a ready endpoint in round-robin order, or else a terminating one, or null. One that is avoided is used
    /// only if there is no other of its kind.
    /// </summary>
    /// <param name="failed">The endpoints to skip, or null.</param>
    public IPEndPoint? Next(List<IPEndPoint>? failed, EndpointHealth? health = null) =>
        Next(ready, failed, health) ?? Next(ready, failed, null)
            ?? Next(terminating, failed, health) ?? Next(terminating, failed, null);

    /// <summary>Returns a ready endpoint that is not avoided, or null.</summary>
    public IPEndPoint? NextHealthy(List<IPEndPoint> failed, EndpointHealth health) => Next(ready, failed, health);

    private IPEndPoint? Next(IPEndPoint[] endpoints, List<IPEndPoint>? failed, EndpointHealth? health)
    {
        if (endpoints.Length == 0) return null;

        // A retry does not advance the position, which could send every first attempt to the failed endpoint.
        if (failed is null)
        {
            var next = endpoints[Interlocked.Increment(ref _next) % endpoints.Length];
            if (health?.IsAvoided(next) != true) return next;
        }

        // Reservoir sampling. Taking the next in order would double the load of one endpoint.
        IPEndPoint? chosen = null;
        var count = 0;
        foreach (var endpoint in endpoints)
        {
            if (failed?.Contains(endpoint) == true || health?.IsAvoided(endpoint) == true) continue;
            if (Random.Shared.Next(++count) == 0) chosen = endpoint;
        }

        return chosen;
    }
}
