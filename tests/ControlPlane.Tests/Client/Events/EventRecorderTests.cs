using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Events;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Client.Events;

public sealed class EventRecorderTests
{
    [Theory]
    [InlineData("leaving")]
    [InlineData("absent")]
    public async Task An_event_in_a_terminating_or_missing_namespace_is_dropped_without_a_log_line(string space)
    {
        var api = new TestApi();
        var lines = new List<string>();
        var metadata = new JsonObject { ["name"] = "leaving" };
        api.Delete(api.Create(Namespace.Resource, new() { ["metadata"] = metadata }).Key);
        var recorder = new EventRecorder(api, TimeProvider.System, new LineLogger(lines.Add));
        recorder.Record("test", new(new ResourceKey(Pod.Resource, space, "p"), "uid", null,
            "Normal", "Killing", "Stopping"));
        await recorder.WriteBatchAsync(default);
        Assert.Empty(api.All<Event>());
        Assert.Empty(lines);
    }

    [Fact]
    public async Task A_long_message_is_truncated()
    {
        var api = new TestApi();
        var recorder = new EventRecorder(api, TimeProvider.System, new LineLogger(Assert.Fail));
        recorder.Record("test", new(new ResourceKey(Pod.Resource, "ns", "p"), "uid", null,
            "Warning", "Failed", new string('x', 1_000_000)));
        await recorder.WriteBatchAsync(default);
        Assert.Equal($"{new string('x', 4096)}…", Assert.Single(api.All<Event>()).Message);
    }
}
