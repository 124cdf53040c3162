using System.Net;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client;

namespace ControlPlane.IngressProxy;

/// <summary>The endpoints of one Service port. Thread-safe.</summary>
/// <param name="terminating">Endpoints that are being deleted but still pass their readiness probe.</param>
internal sealed class Upstream(IPEndPoint[] ready, IPEndPoint[] terminating, bool isHttp2)
{
    public static readonly Upstream Empty = new([], [], isHttp2: false);

    // Starts at a random position, since every endpoint change creates a new instance.
    private uint _next = (uint)Random.Shared.Next();

    /// <summary>Whether the endpoints expect HTTP/2 without TLS.</summary>
    public bool IsHttp2 => isHttp2;

    /// <summary>The UIDs of the ready endpoints' pods.</summary>
    public string[] ReadyPods { get; private init; } = [];

    public static Upstream Of(ServicePort port, IEnumerable<EndpointSlice> slices)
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
            ReadyPods = [.. slices.SelectMany(slice => slice.Endpoints).Where(one => one.Conditions?.Ready != false)
                .Select(one => one.TargetRef?.Uid ?? "none")],
        };
    }

    /// <summary>Returns a ready endpoint in round-robin order, or else a terminating one, or null.</summary>
    /// <param name="failed">The endpoints to skip, or null.</param>
    public IPEndPoint? Next(List<IPEndPoint>? failed) => Next(ready, failed) ?? Next(terminating, failed);

    private IPEndPoint? Next(IPEndPoint[] endpoints, List<IPEndPoint>? failed)
    {
        if (endpoints.Length == 0) return null;

        // A retry does not advance the position, which could send every first attempt to the failed endpoint.
        var start = failed is null ? Interlocked.Increment(ref _next) : (uint)Random.Shared.Next();
        for (var i = 0; i < endpoints.Length; i++)
        {
            var endpoint = endpoints[(start + i) % endpoints.Length];
            if (failed?.Contains(endpoint) != true) return endpoint;
        }

        return null;
    }
}
