using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Pki;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>Sends the server's own requests to aggregated APIs. Thread-safe.</summary>
internal sealed class AggregatedApiClient(
    ApiServiceRegistry services, BackendClient backends, FrontProxyIdentity? identity)
{
    // Each request holds a session with an agent, so a backend that hangs must not collect one per autoscaler.
    private const int RequestsPerServiceMax = 32;

    // Shorter than the autoscalers' period.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, SemaphoreSlim> _slots = [];

    /// <param name="path">What follows <c>/apis/GROUP/VERSION/</c>, escaped and with any query.</param>
    /// <param name="replacement">The document to put, or null to get one.</param>
    /// <exception cref="ApiException">404 without an APIService, and 503 for any failure of its backend.</exception>
    public async Task<JsonObject> SendAsync(
        string group, string version, string path, JsonObject? replacement, CancellationToken cancellationToken)
    {
        var service = services.Find(group, version) ?? throw ApiErrors.NotServed(
            $"there is no APIService {version}.{group}; install an adapter that serves it");
        services.RequireAvailable(service);
        var json = replacement is null ? default(ReadOnlyMemory<byte>?) : JsonBytes.Of(replacement);
        var slots = _slots.GetOrAdd(service.Name, _ => new SemaphoreSlim(RequestsPerServiceMax));
        await slots.WaitAsync(cancellationToken);
        try
        {
            var body = await backends.SendAsync(
                service.Backend, identity?.Client, $"/apis/{group}/{version}/{path}", json,
                headers => RemoteUserHeaders.Set(headers, Caller.Server), Timeout, cancellationToken);
            return DocumentReader.Parse(body, []);
        }
        catch (Exception failure) when (failure is BackendException or ApiException)
        {
            throw ApiErrors.ServiceUnavailable($"APIService {service.Name}: {failure.Message}", failure);
        }
        finally
        {
            slots.Release();
        }
    }
}
