using System.Collections.Concurrent;
using System.Net;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Client.Http;

public sealed class OutageTests : IDisposable
{
    private readonly ScriptedServers _servers = new();
    private readonly ApiConnection _connection;

    public OutageTests() =>
        _connection = new(ClientConfig.ForToken("https://a,https://b", ""), _servers, new FakeTimeProvider());

    [Fact]
    public async Task An_outage_lasts_until_a_server_responds_with_any_status()
    {
        Assert.True(_connection.WhenReachable.IsCompleted);
        await DialsOfFailureAsync(new HttpRequestException(HttpRequestError.ConnectionError));
        var reachable = _connection.WhenReachable;
        await DialsOfFailureAsync(new TaskCanceledException());
        Assert.False(reachable.IsCompleted);

        _servers.Respond = () => Task.FromResult(new HttpResponseMessage(HttpStatusCode.Forbidden));
        await Assert.ThrowsAsync<ApiException>(GetAsync);
        Assert.True(reachable.IsCompleted);
    }

    [Fact]
    public async Task The_round_with_short_timeouts_is_skipped_from_a_timed_out_search_until_a_response()
    {
        Assert.Equal(4, await DialsOfFailureAsync(new TaskCanceledException()));
        Assert.Equal(2, await DialsOfFailureAsync(new TaskCanceledException()));
        _servers.Respond = () => Task.FromResult(new HttpResponseMessage());
        await GetAsync();
        Assert.Equal(4, await DialsOfFailureAsync(new TaskCanceledException()));
    }

    [Fact]
    public async Task After_a_timed_out_search_only_one_request_dials_at_a_time()
    {
        await DialsOfFailureAsync(new TaskCanceledException());
        var held = new TaskCompletionSource();
        _servers.Dials.Clear();
        _servers.Respond = async () =>
        {
            await held.Task;
            return new();
        };

        var requests = Task.WhenAll(GetAsync(), GetAsync(), GetAsync());
        Assert.Single(_servers.Dials);
        held.SetResult();
        await requests.OrTimeoutAsync();
        Assert.Equal(3, _servers.Dials.Count);
    }

    [Fact]
    public async Task After_a_timed_out_search_a_canceled_dial_moves_on_to_the_next_server()
    {
        await DialsOfFailureAsync(new TaskCanceledException());
        var dead = _connection.CurrentServer;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => _connection.FetchAsync(HttpMethod.Get, "/", cancellationToken: new(canceled: true)));
        Assert.NotEqual(dead, _connection.CurrentServer);
    }

    public void Dispose() => _connection.Dispose();

    private Task GetAsync() => _connection.FetchAsync(HttpMethod.Get, "/");

    private async Task<int> DialsOfFailureAsync(Exception error)
    {
        _servers.Dials.Clear();
        _servers.Respond = () => Task.FromException<HttpResponseMessage>(error);
        await Assert.ThrowsAsync<ServerUnreachableException>(GetAsync);
        return _servers.Dials.Count;
    }

    private sealed class ScriptedServers : HttpMessageHandler
    {
        public ConcurrentQueue<Uri?> Dials { get; } = [];

        public Func<Task<HttpResponseMessage>>? Respond { get; set; }

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Dials.Enqueue(request.RequestUri);
            return Respond!();
        }
    }
}
