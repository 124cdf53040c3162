using ControlPlane.Client.Informers;
using ControlPlane.Harness;
using static ControlPlane.Tests.Client.Informers.ScriptedClient;

namespace ControlPlane.Tests.Client.Informers;

public sealed class ListWatchTests
{
    private readonly ScriptedClient _client = new();
    private readonly ListWatch _stream = new(new Backoff(TimeSpan.Zero, TimeSpan.Zero, 0),
        TimeProvider.System, new Random(1));

    [Fact]
    public async Task It_resumes_after_transient_errors_relists_after_410_and_fails_on_others()
    {
        _client.WillList(5);
        _client.WillWatch(Added(Pod("a", 6)), Bookmark(8)).Complete(new IOException("reset"));
        _client.WillWatch().Complete(Rejection(429));
        _client.WillWatch().Complete(Rejection(410));
        _client.WillList(20);
        _client.WillWatch().Complete(Rejection(403));
        var names = new List<string>();
        Assert.Equal(403, (await Assert.ThrowsAsync<ApiException>(() => RunAsync(names.Add))).Status.Code);
        Assert.Equal(["a"], names);
        Assert.Equal(["list", "watch 5", "watch 8", "watch 8", "list", "watch 20"], Requests());
    }

    [Fact]
    public async Task A_caller_can_start_at_a_revision_ask_for_a_list_and_stop()
    {
        _stream.Revision = 3;
        _client.WillWatch(Deleted(Pod("relist", 4)));
        _client.WillList(9);
        _client.WillWatch(Added(Pod("stop", 10)));
        await RunAsync(name =>
        {
            if (name == "relist") _stream.Revision = null;
            else _stream.Stop();
        });
        Assert.Equal(["watch 3", "list", "watch 9"], Requests());
    }

    private static ApiException Rejection(int code) => new(new ApiStatus(code, "Test", "rejected"));

    private Task RunAsync(Action<string> onChange) =>
        _stream.RunAsync(_client, Pods, ListQuery.All, _ => { }, (_, item) => onChange(item.Name), default)
            .OrTimeoutAsync();

    private List<string> Requests()
    {
        var requests = new List<string>();
        while (_client.Requests.Reader.TryRead(out var request)) requests.Add(request);
        return requests;
    }
}
