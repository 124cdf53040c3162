using System.Text.Json.Nodes;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.Agent.Runtimes;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Usage;

/// <summary>Tests the memory that no sample of a running container's current usage shows.</summary>
public sealed class PodMemoryTests
{
    private const string Spike = "dd if=/dev/zero of=/dev/null bs=40M count=1";

    [Fact]
    public async Task The_history_has_a_brief_peak_a_short_run_and_an_OOM_kill()
    {
        if (ImageSupport.Missing() is { } missing) Assert.Skip(missing);
        await using var agent = new TestAgent(
            change: options => options with { UsageInterval = TimeSpan.FromSeconds(1) });
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("brief", Sh($"{Spike}; exec sleep 600"));
        agent.Api.AddPod("short", Sh(Spike));
        agent.Api.AddPod("killed", Sh($"exec {Spike}",
            container: main => main["resources"] = RuntimeNode.Parse("limits: {memory: 20Mi}")));

        var file = $"{agent.Data}/usage-history";
        await UntilAsync(() => Has("brief", one => one.MemoryBytes >> 20 is >= 40 and < 60)
            && Has("short", one => one is { MemoryBytes: >= 40 << 20, Failed: false })
            && Has("killed", one => one is { MemoryBytes: >= 15 << 20, OomKilled: true }),
            () => string.Join('\n', Series().Select(one => $"{one.Pod}: {string.Join(' ', one.Samples)}")));

        List<UsageSeries> Series() => File.Exists(file) ? UsageHistoryFormat.Decode(File.ReadAllBytes(file), "n1") : [];

        bool Has(string pod, Func<UsageSample, bool> matches) =>
            Series().Exists(one => one.Pod == pod && one.Samples.Any(matches));
    }

    [Fact]
    public async Task A_borrower_between_runs_holds_its_volume_and_is_evicted_for_it()
    {
        if ((ImageSupport.Missing() ?? RunCgroups.FindReclaimObstacle()) is { } missing) Assert.Skip(missing);
        var first = new TestAgent();
        await first.Host.StartAsync(default);
        var spec = Sh($"[ -e {first.Shared}/f ] || head -c 8M /dev/zero >{first.Shared}/f; exit 1", "OnFailure");
        spec["volumes"] = JsonNode.Parse("""[{"name": "m", "emptyDir": {"medium": "Memory"}}]""");
        spec["containers"]![0]!["volumeMounts"] =
            JsonNode.Parse($$"""[{"name": "m", "mountPath": "{{first.Shared}}"}]""");
        var document = RuntimeNode.Parse("metadata: {name: b, namespace: default}");
        document["spec"] = spec;
        var pod = first.Api.Create(Pod.Resource, document).As<Pod>();
        var marks = new Dictionary<string, string> { [Reclaiming.RevocableAnnotation] = "true" };
        await first.Api.BindAsync([new("default", "b", pod.Metadata.Uid, "n1", marks)], default);
        var memory = new PodMemory(first.Data, pod);
        await first.UntilAsync("b", status => State(status).Text("waiting", "reason") == "CrashLoopBackOff", "backoff");
        Assert.Equal(8 << 20, memory.UsedBytes([]));
        await first.Host.StopAsync(killPods: false, default);

        // No host has this much available.
        await using var second = new TestAgent(
            first.Api, first.Data, options => options with { FreeMinBytes = (1L << 60, 0) });
        await second.Host.StartAsync(default);
        Assert.Contains("Revocable capacity was revoked", (await second.UntilAsync("b", "Failed")).Text("message"));
        Assert.Equal(0, memory.VolumeBytes);
    }
}
