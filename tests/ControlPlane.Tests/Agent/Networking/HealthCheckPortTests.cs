using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using static ControlPlane.Tests.ApiServer.Writes.TestPipeline;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class HealthCheckPortTests : IDisposable
{
    // Must be a node port, so the kernel cannot choose it.
    private const int Port = 31_150;

    private static readonly TimeProvider Clock = TimeProvider.System;

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    [Fact]
    public async Task The_port_follows_the_local_ready_endpoints_and_closes_with_the_policy()
    {
        var api = new TestApi();
        api.Create(Node.Resource, Parse("metadata: {name: here}"));
        api.Create(Service.Resource, Parse("metadata: {name: s}, spec: {type: LoadBalancer, loadBalancerClass: a/b, "
            + $"ports: [{{port: 80}}], externalTrafficPolicy: Local, healthCheckNodePort: {Port}}}"));
        api.Create(EndpointSlice.Resource,
            Parse("metadata: {name: s, labels: {kubernetes.io/service-name: s}}, addressType: IPv4"));
        await using var network =
            new HostNetworking(_data.FullName, IPAddress.Loopback, "here", null!, Clock, NullLogger.Instance);
        var warnings = new NetworkWarnings(new(api, Clock, NullLogger.Instance), "test", "here");
        using var stopping = new CancellationTokenSource();
        var running = new LoadBalancerController(api, network, warnings, Clock, NullLogger.Instance)
            .RunAsync(stopping.Token);
        try
        {
            await UntilAsync("503 0");
            SetEndpoints("true");
            await UntilAsync("200 1");
            SetEndpoints("false");
            await UntilAsync("503 0");
            api.Patch(new(Service.Resource, "ns", "s"), Parse("spec: {externalTrafficPolicy: Cluster}"));
            await UntilAsync(nameof(HttpRequestError.ConnectionError));
        }
        finally
        {
            await stopping.CancelAsync();
            await running;
        }

        void SetEndpoints(string ready) => api.Patch(new(EndpointSlice.Resource, "ns", "s"), Parse(
            "endpoints: [{addresses: [192.0.2.1], nodeName: there}, "
            + $"{{addresses: [192.0.2.2], nodeName: here, conditions: {{ready: {ready}}}}}]"));
    }

    [Fact]
    public async Task A_port_in_use_is_reported_and_opened_once_it_is_free()
    {
        using var occupant = new TcpListener(IPAddress.Loopback, Port);
        occupant.Start();
        await using var ports = new HealthCheckPorts(IPAddress.Loopback, "here", Clock, NullLogger.Instance);
        Service[] services = [new() { Spec = new() { HealthCheckNodePort = Port } }];
        Assert.Equal("PortUnavailable", Assert.Single(await ports.SetAsync(services, [])).Reason);
        ListeningSocket.Close(occupant.Server);
        Assert.Empty(await ports.SetAsync(services, []));
        Assert.Equal("503 0", await CheckAsync());
    }

    public void Dispose()
    {
        _http.Dispose();
        _data.Delete(recursive: true);
    }

    private Task UntilAsync(string expected) => Eventually.UntilAsync(
        async () => await CheckAsync() == expected, () => $"expected {expected}");

    private async Task<string> CheckAsync()
    {
        try
        {
            using var response = await _http.GetAsync(new Uri($"http://127.0.0.1:{Port}/healthz"));
            var body = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
            return $"{(int)response.StatusCode} {body["localEndpoints"]}";
        }
        catch (HttpRequestException error)
        {
            return $"{error.HttpRequestError}";
        }
        catch (SocketException error) when (error.SocketErrorCode == SocketError.NotConnected)
        {
            // HttpClient does not wrap this error of a connection that the closing port has reset.
            return $"{error.SocketErrorCode}";
        }
    }
}
