using System.Net.Sockets;
using System.Text;
using ControlPlane.ApiServer.Backends;
using ControlPlane.Harness.Backends;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Backends;

public sealed class BackendClientTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private BackendClient _client = null!;
    private FakeBackend _backend = null!;
    private int _dialCount;

    internal static async Task<Stream> DialAsync(FakeBackend backend, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(backend.Address.Host, backend.Address.Port, cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }

    public async ValueTask InitializeAsync()
    {
        _backend = await FakeBackend.StartAsync();
        _backend.Routes["/"] = http => http.Response.WriteAsync("{}");
        _client = new(_time)
        {
            Dialer = (_, cancellationToken) =>
            {
                _dialCount++;
                return DialAsync(_backend, cancellationToken);
            },
        };
    }

    public ValueTask DisposeAsync()
    {
        _client.CloseConnections();
        return _backend.DisposeAsync();
    }

    [Fact]
    public async Task Calls_to_a_Service_share_a_connection()
    {
        for (var i = 0; i < 3; i++) Assert.Equal("{}", await PostAsync(FakeBackend.CaBundle));
        Assert.Equal(1, _dialCount);
    }

    [Fact]
    public async Task The_certificate_must_chain_to_the_bundle_and_name_the_Service()
    {
        Assert.Equal("{}", await PostAsync(FakeBackend.IntermediateBundle));
        foreach (var bundle in (string[])[FakeBackend.ForeignBundle, FakeBackend.UnrelatedBundle, ""])
        {
            Assert.Contains("failed to verify certificate", await ErrorAsync(PostAsync(bundle)));
        }

        Assert.Contains("not valid for other.default.svc", await ErrorAsync(PostAsync(FakeBackend.CaBundle, "other")));
        Assert.Contains("caBundle must be base64 of PEM", await ErrorAsync(PostAsync("Cg==")));
    }

    [Fact]
    public async Task A_certificate_with_the_subject_of_its_CA_is_trusted_only_if_that_CA_signed_it()
    {
        await _backend.DisposeAsync();
        _backend = await FakeBackend.StartAsync(hasRootName: true);
        _backend.Routes["/"] = http => http.Response.WriteAsync("{}");
        Assert.Equal("{}", await PostAsync(FakeBackend.CaBundle));
        Assert.Contains("unknown authority", await ErrorAsync(PostAsync(FakeBackend.UnrelatedBundle)));
        Assert.Contains("caBundle is empty", await ErrorAsync(PostAsync("")));
    }

    [Fact]
    public async Task A_redirect_is_not_followed()
    {
        _backend.Routes["/"] = http =>
        {
            http.Response.Redirect("/other", permanent: false, preserveMethod: true);
            return Task.CompletedTask;
        };
        _backend.Routes["/other"] = http => http.Response.WriteAsync("{}");
        Assert.EndsWith("status 307", await ErrorAsync(PostAsync(FakeBackend.CaBundle)));
    }

    [Fact]
    public async Task An_endless_response_is_cut_off()
    {
        _backend.Routes["/"] = async http =>
        {
            var chunk = new byte[1 << 20];
            while (!http.RequestAborted.IsCancellationRequested) await http.Response.Body.WriteAsync(chunk);
        };
        Assert.Contains("16777216", await ErrorAsync(PostAsync(FakeBackend.CaBundle)));
    }

    [Fact]
    public async Task A_response_that_stalls_after_its_headers_times_out()
    {
        _backend.Routes["/"] = async http =>
        {
            await http.Response.Body.FlushAsync();
            _time.Advance(TimeSpan.FromSeconds(10));
            await new TaskCompletionSource().Task.WaitAsync(http.RequestAborted);
        };
        Assert.Equal("Post \"https://backend.default.svc:443?timeout=10s\": context deadline exceeded",
            await ErrorAsync(PostAsync(FakeBackend.CaBundle)));
    }

    [Fact]
    public async Task A_call_survives_the_closing_of_its_pooled_connection()
    {
        await PostAsync(FakeBackend.CaBundle);
        _backend.Routes["/"] = http =>
        {
            _backend.Routes["/"] = next => next.Response.WriteAsync("[]");
            http.Abort();
            return Task.CompletedTask;
        };
        Assert.Equal("[]", await PostAsync(FakeBackend.CaBundle));
    }

    private static async Task<string> ErrorAsync(Task call) =>
        (await Assert.ThrowsAsync<BackendException>(() => call)).Message;

    private async Task<string> PostAsync(string bundle, string service = "backend") => Encoding.UTF8.GetString(
        await _client.PostAsync(
            new($"https://{service}.default.svc:443", new ServiceTarget("default", service, 443), bundle, false),
                "{}"u8.ToArray(),
            TimeSpan.FromSeconds(10), default));
}
