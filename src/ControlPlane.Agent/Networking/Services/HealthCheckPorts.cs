using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Services;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Services;

/// <summary>
/// Serves each Service's <c>healthCheckNodePort</c> as kube-proxy does: 200 if this node has a ready endpoint, and
/// otherwise 503. Not thread-safe.
/// </summary>
internal sealed class HealthCheckPorts(IPAddress address, string node, TimeProvider time, ILogger logger)
    : IAsyncDisposable
{
    private readonly Dictionary<int, Listener> _listeners = [];

    /// <summary>Opens, updates and closes ports. Returns those that failed, which the next call retries.</summary>
    public async Task<List<NetworkWarning<Service>>> SetAsync(
        IEnumerable<Service> services, IEnumerable<EndpointSlice> slices)
    {
        var byService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        var problems = new List<NetworkWarning<Service>>();
        var unused = _listeners.Keys.ToHashSet();
        foreach (var service in services)
        {
            if (service is not { IsProxied: true, Spec.HealthCheckNodePort: > 0 and <= 65_535 and var port }) continue;
            var response = ResponseOf(service, byService[(service.Metadata.Namespace, service.Metadata.Name)]);
            try
            {
                if (unused.Remove(port)) _listeners[port].Response = response;
                else _listeners[port] = new(new IPEndPoint(address, port), response, time, logger);
            }
            catch (SocketException error)
            {
                problems.Add(new(service, $"cannot listen on healthCheckNodePort {port}: {error.Message}; free the "
                    + "port, or recreate the Service with another", "PortUnavailable"));
            }
        }

        foreach (var port in unused)
        {
            if (_listeners.Remove(port, out var listener)) await listener.DisposeAsync();
        }

        return problems;
    }

    public async ValueTask DisposeAsync() => await SetAsync([], []);

    private byte[] ResponseOf(Service service, IEnumerable<EndpointSlice> slices)
    {
        var count = slices.SelectMany(slice => slice.Endpoints)
            .Where(endpoint => endpoint.NodeName == node && endpoint.Conditions?.Ready != false)
            .SelectMany(endpoint => endpoint.Addresses.Take(1)).Distinct().Count();
        var name = new JsonObject { ["namespace"] = service.Metadata.Namespace, ["name"] = service.Metadata.Name };
        var body = new JsonObject { ["service"] = name, ["localEndpoints"] = count, ["serviceProxyHealthy"] = true }
            .ToJsonString();
        return Encoding.ASCII.GetBytes($"HTTP/1.1 {(count > 0 ? "200 OK" : "503 Service Unavailable")}\r\n"
            + $"Content-Type: application/json\r\nContent-Length: {body.Length}\r\nConnection: close\r\n"
            + $"X-Load-Balancing-Endpoint-Weight: {count}\r\n\r\n{body}");
    }

    private sealed class Listener : IAsyncDisposable
    {
        // A load balancer has a few probers, and each check is one round trip.
        private const int ClientsMax = 256;

        private static readonly TimeSpan ConnectionTimeMax = TimeSpan.FromSeconds(5);

        private readonly Socket _socket;
        private readonly ConnectionLimiter _limiter;

        public Listener(IPEndPoint endpoint, byte[] response, TimeProvider time, ILogger logger)
        {
            Response = response;
            _limiter = new("health-check-port", ClientsMax, time, logger);
            _socket = PortGuard.Bind(endpoint, SocketType.Stream);
            _socket.Listen();
            _limiter.StartAccepting(AcceptAsync);
        }

        public byte[] Response { get; set; }

        public async ValueTask DisposeAsync()
        {
            await _limiter.DisposeAsync();
            ListeningSocket.Close(_socket);
        }

        private async Task AcceptAsync()
        {
            var client = await _socket.AcceptAsync(_limiter.Stopping);
            if (!_limiter.TryServe(() => RespondAsync(client))) client.Dispose();
        }

        // All requests get the same response, so none is parsed.
        private async Task RespondAsync(Socket accepted)
        {
            using var client = accepted;
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(_limiter.Stopping);
            deadline.CancelAfter(ConnectionTimeMax);
            var buffer = new byte[1024];
            var received = await client.ReceiveAsync(buffer, deadline.Token);
            await client.SendAsync(Response, deadline.Token);
            client.Shutdown(SocketShutdown.Send);

            // Closing with unread input would reset the connection, and the client could lose the response.
            while (received > 0) received = await client.ReceiveAsync(buffer, deadline.Token);
        }
    }
}
