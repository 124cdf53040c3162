using System.Collections.Concurrent;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Client.Http;

/// <summary>Server a is down. The first request is dialing b, and five more have arrived since.</summary>
public sealed class FailoverGateTests : IDisposable
{
    private readonly HeldServers _servers = new();
    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _cancelFirst = new();
    private readonly ApiConnection _connection;
    private readonly Task _first, _others;

    public FailoverGateTests()
    {
        _connection = new(ClientConfig.ForToken("https://a,https://b", ""), _servers, _time);
        _first = _connection.FetchAsync(HttpMethod.Get, "/first", cancellationToken: _cancelFirst.Token);
        _others = Task.WhenAll(Enumerable.Range(0, 5).Select(_ => _connection.FetchAsync(HttpMethod.Post, "/other")))
            .OrTimeoutAsync();
    }

    [Fact]
    public async Task The_others_wait_and_then_use_the_server_that_was_found()
    {
        Assert.Equal("ab", _servers.Hosts);
        _servers.Held.SetResult();
        await Task.WhenAll(_first, _others);
        Assert.Equal("abbbbbb", _servers.Hosts);
    }

    [Fact]
    public async Task The_others_share_an_outage_and_the_next_request_dials_again()
    {
        _servers.Held.SetException(new HttpRequestException(HttpRequestError.ConnectionError));
        await Assert.ThrowsAsync<ServerUnreachableException>(() => _first);
        Assert.False((await Assert.ThrowsAsync<ServerUnreachableException>(() => _others)).WasSent);
        await _connection.FetchAsync(HttpMethod.Get, "/next");
        Assert.Equal("abb", _servers.Hosts);
    }

    [Fact]
    public async Task Canceling_the_first_request_does_not_fail_the_others()
    {
        await _cancelFirst.CancelAsync();
        await _others;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _first);
    }

    [Fact]
    public async Task A_slow_response_delays_the_others_no_longer_than_connecting_can_take()
    {
        _time.Advance(TimeSpan.FromSeconds(6));
        await _others;
        Assert.False(_first.IsCompleted);
    }

    public void Dispose()
    {
        _connection.Dispose();
        _cancelFirst.Dispose();
    }

    private sealed class HeldServers : HttpMessageHandler
    {
        private readonly ConcurrentQueue<string> _hosts = [];

        public TaskCompletionSource Held { get; } = new();

        public string Hosts => string.Concat(_hosts);

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            _hosts.Enqueue(request.RequestUri!.Host);
            if (request.RequestUri.Host == "a") throw new HttpRequestException(HttpRequestError.ConnectionError);
            if (request.RequestUri.AbsolutePath == "/first") await Held.Task.WaitAsync(cancellationToken);
            return new();
        }
    }
}
