using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Pods;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.Agent.Runtimes;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Logs;

/// <summary>Tests the logs of real processes, as a shipper finds them.</summary>
[Collection(ImageSupport.OneAtATime)]
public sealed class ShimLogTests : IDisposable
{
    private readonly Scratch _logs = new();

    public void Dispose() => _logs.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Output_from_while_the_agent_is_stopped_keeps_its_streams_lines_and_times(bool hasImage)
    {
        if (hasImage && RuntimeNode.Missing(AgentRuntime.Images) is { } missing) Assert.Skip(missing);
        using var registry = new FakeRegistry();
        if (hasImage) registry.Add("box:1", RuntimeNode.Busybox([]));
        var (server, host) = await registry.ServeAsync();
        await using var serving = server;
        AgentOptions Change(AgentOptions options) =>
            WithLogs(options) with { Runtime = hasImage ? AgentRuntime.Images : AgentRuntime.Process };
        var first = new TestAgent(change: Change);
        await first.Host.StartAsync(default);

        // Each stream gets more than a pipe holds. Stderr outlives stdout.
        var pod = Sh($"""
            cd {first.Shared}; until [ -e go ]; do sleep 0.05; done
            i=0; while [ $i -lt 200 ]; do printf '%0500d' 1; printf '%0500d\n' 2 >&2; echo; i=$((i + 1)); done
            exec >&-; printf last >/dev/stderr; : >done
            """);
        if (hasImage)
        {
            var main = pod["containers"]![0]!;
            main["image"] = $"{host}/box:1";
            main["volumeMounts"] = JsonNode.Parse($$"""[{"name": "s", "mountPath": "{{first.Shared}}"}]""");
            pod["volumes"] = JsonNode.Parse($$"""[{"name": "s", "hostPath": {"path": "{{first.Shared}}"} }]""");
        }

        first.Api.AddPod("p", pod);
        var id = IdOf(await first.UntilAsync("p", "Running"));
        await first.Host.StopAsync(killPods: false, default);
        var stoppedAt = DateTimeOffset.UtcNow;
        File.WriteAllText($"{first.Shared}/go", "");
        await UntilAsync(() => File.Exists($"{first.Shared}/done"), () => first.Log("p"));
        var writtenAt = DateTimeOffset.UtcNow;
        await using var second = new TestAgent(first.Api, first.Data, Change);
        await second.Host.StartAsync(default);

        Assert.Equal(id, IdOf(await second.UntilAsync("p", "Succeeded")));
        var link = _logs[$"containers/p_default_main-{id["process://".Length..]}.log"];
        await UntilAsync(() => File.Exists(link) && File.ReadAllText(link).EndsWith(" last\n"), () => second.Log("p"));
        Assert.Equal(["1 stderr F last", $"200 stderr F {2:d500}", $"200 stdout F {1:d500}"],
            LogExporterTests.Records(link).CountBy(one => one).Select(one => $"{one.Value} {one.Key}").Order());
        Assert.InRange(DateTimeOffset.Parse(File.ReadLines(link).First().Split(' ')[0]), stoppedAt, writtenAt);

        // This is all that an earlier release reads.
        Assert.Equal((2 * 200 * 501) + 4, second.Log("p").Length);
    }

    [Fact]
    public async Task A_run_that_an_earlier_release_started_keeps_its_ID_and_the_next_gets_that_of_its_file()
    {
        var first = new TestAgent(change: WithLogs);
        await first.Host.StartAsync(default);
        var end = $"{first.Shared}/end";
        var uid = first.Api.AddPod("p", Sh($"until rm {end} 2>/dev/null; do sleep 0.05; done", "Always")).Metadata.Uid;
        await first.UntilAsync("p", "Running");
        await first.Host.StopAsync(killPods: false, default);
        var directory = new PodDirectory(first.Data, uid);
        var state = directory.LoadState()!;
        directory.SaveState(state.With(0, state.Containers[0] with { FirstHashedAttempt = null }));

        await using var second = new TestAgent(first.Api, first.Data, WithLogs);
        await second.Host.StartAsync(default);
        var oldId = $"process://{uid}/main/0";
        await second.UntilAsync("p", status => IdOf(status) == oldId, "the old ID");
        File.WriteAllText(end, "");
        var restarted = await second.UntilAsync("p", status => IdOf(status) != oldId, "a restart");

        Assert.Equal(oldId, restarted["containerStatuses"]![0].Text("lastState", "terminated", "containerID"));
        var link = _logs[$"containers/p_default_main-{IdOf(restarted)["process://".Length..]}.log"];
        await UntilAsync(() => File.Exists(link), () => link);
    }

    private static string IdOf(JsonObject status) => status["containerStatuses"]![0].Text("containerID");

    private AgentOptions WithLogs(AgentOptions options) => options with { LogDirectory = _logs.DirectoryPath };
}
