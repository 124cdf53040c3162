using System.Net.Sockets;
using System.Text;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Limits;

public sealed class NoisyClientTests
{
    private const string Reviews = "/apis/authentication.k8s.io/v1/selfsubjectreviews";

    [Fact]
    public async Task A_noisy_ServiceAccount_gets_429_while_others_and_heartbeats_are_served()
    {
        var tokens = ServerFixture.Options().Tokens.ToDictionary();
        tokens["noisy"] = new("system:serviceaccount:a:noisy", ["system:masters"]);
        tokens["quiet"] = new("system:serviceaccount:a:quiet", []);
        // The clock stands still, so no request times out in the queue.
        var options = ServerFixture.Options() with { Tokens = tokens, Time = new FakeTimeProvider() };
        await using var host = await ApiServerHost.StartAsync(options, new LocalStore(), CancellationToken.None);
        await host.Ready;

        // Each request comes from its own address, like those of many pods, and holds its seat by sending half a body.
        var pods = Enumerable.Range(1, 250)
            .Select(last => new TcpClient(System.Net.IPEndPoint.Parse($"127.0.1.{last}:0"))).ToList();
        try
        {
            var rejection = await await Task.WhenAny(pods.Select(FloodAsync)).OrTimeoutAsync();
            Assert.StartsWith("HTTP/1.1 429", rejection);
            Assert.Contains("Retry-After: 1\r\n", rejection);
            Assert.Equal(201, await CreateAsync("quiet", Reviews, "{}"));
            Assert.Equal(201, await CreateAsync(ServerFixture.NodeToken,
                "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", """{"metadata":{"name":"n1"}}"""));
        }
        finally
        {
            pods.ForEach(pod => pod.Dispose());
        }

        async Task<string> FloodAsync(TcpClient pod)
        {
            await pod.ConnectAsync("127.0.0.1", host.Addresses[0].Port);
            await pod.GetStream().WriteAsync(Encoding.ASCII.GetBytes("POST /api/v1/namespaces HTTP/1.1\r\nHost: a\r\n"
                + $"Authorization: Bearer noisy\r\nContent-Length: 20000\r\n\r\n{new string(' ', 10_000)}"));
            var response = new byte[4096];
            return Encoding.ASCII.GetString(response, 0, await pod.GetStream().ReadAsync(response));
        }

        async Task<int> CreateAsync(string token, string path, string body)
        {
            using var client = new HttpClient { BaseAddress = host.Addresses[0], Timeout = TestTimeout.Value };
            client.DefaultRequestHeaders.Authorization = new("Bearer", token);
            return (await ServerFixture.SendAsync(client, "POST", path, body)).Code;
        }
    }
}
