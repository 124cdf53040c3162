using System.Net;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Limits;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Limits;

public sealed class StreamLimiterTests
{
    // Enough for 100 streams.
    private const long HeapBytes = 100 * (256 << 10);

    private readonly StreamLimiter _limiter = new(HeapBytes);

    [Fact]
    public void A_user_gets_four_fifths_of_what_the_others_leave()
    {
        var held = Exhaust("ann");

        Assert.Equal(80, held.Count);
        Assert.Equal(16, Exhaust("bob").Count);
        foreach (var slot in held) slot.Dispose();
        Assert.Equal(67, Exhaust("ann").Count);
    }

    [Fact]
    public void The_accounts_of_a_namespace_have_one_share()
    {
        Exhaust("system:serviceaccount:shop:a");

        Assert.Empty(Exhaust("system:serviceaccount:shop:b"));
        Assert.NotEmpty(Exhaust("system:serviceaccount:blog:a"));
    }

    [Fact]
    public void Agents_and_ingress_proxies_keep_their_streams_on_a_full_server()
    {
        var full = new StreamLimiter(heapBytes: 0);
        var proxy = $"system:serviceaccount:{BuiltInIngress.Namespace}:{BuiltInIngress.Name}";

        Assert.Null(full.Acquire(new Caller("system:node:n1", [Caller.Nodes]), null));
        Assert.Null(full.Acquire(new Caller(proxy, []), null));
        Assert.Throws<ApiException>(() => full.Acquire(new Caller("ann", []), null));
    }

    [Fact]
    public async Task A_watch_beyond_the_share_gets_429_until_another_ends()
    {
        const string Watch = "/api/v1/configmaps?watch=1";
        await using var server = new ServerFixture
        {
            StartOptions = ServerFixture.Options() with { HeapBytes = HeapBytes / 20 },
        };
        await server.InitializeAsync();
        var open = new List<HttpResponseMessage>();
        for (var count = 0; count < 4; count++) open.Add((await WatchAsync()).EnsureSuccessStatusCode());

        using var rejected = await WatchAsync();

        Assert.Equal(HttpStatusCode.TooManyRequests, rejected.StatusCode);
        Assert.Contains("has 4 watches and other streams open", await rejected.Content.ReadAsStringAsync());
        Assert.Equal(200, (await server.SendAsync("GET", "/api/v1/configmaps")).Code);
        foreach (var watch in open) watch.Dispose();
        await Eventually.UntilAsync(() => server.Host.Streams.Count == 0, () => "the watches still count");
        using var accepted = await WatchAsync();
        Assert.Equal(HttpStatusCode.OK, accepted.StatusCode);

        Task<HttpResponseMessage> WatchAsync() =>
            server.Admin.GetAsync(Watch, HttpCompletionOption.ResponseHeadersRead);
    }

    private List<IDisposable> Exhaust(string user)
    {
        var slots = new List<IDisposable>();
        while (true)
        {
            try
            {
                slots.Add(_limiter.Acquire(new Caller(user, []), null)!);
            }
            catch (ApiException rejection) when (rejection.Status.Code == 429)
            {
                return slots;
            }
        }
    }
}
