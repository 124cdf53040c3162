using ControlPlane.Api.Kinds.Events;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>Tests host processes under an agent that runs as root.</summary>
public sealed class ProcessCgroupTests
{
    [Fact]
    public async Task A_process_that_left_its_session_does_not_outlive_the_container()
    {
        if (ImageSupport.Missing() is { } missing) Assert.Skip(missing);
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("p", Sh("setsid sh -c 'echo $$$$; touch up; exec sleep 999' & until [ -e up ]; do :; done"));
        await agent.UntilAsync("p", "Succeeded");
        var process = $"/proc/{int.Parse(agent.Log("p"))}";
        await UntilAsync(() => !Directory.Exists(process), () => $"{process} exits");
    }

    [Fact]
    public async Task A_process_that_exceeds_its_memory_limit_is_OOM_killed_and_its_termination_message_is_reported()
    {
        if (ImageSupport.Missing() is { } missing) Assert.Skip(missing);
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("p", Sh("echo growing > /tmp/why; head -c 200M /dev/zero | tail -c 1G > /dev/null",
            container: main =>
            {
                main["resources"] = RuntimeNode.Parse("limits: {memory: 20Mi}");
                main["terminationMessagePath"] = "/tmp/why";
            }));
        var end = State(await agent.UntilAsync("p", "Failed")).At("terminated");
        Assert.Equal(("OOMKilled", "growing\n"), (end.Text("reason"), end.Text("message")));
        await Eventually.UntilAsync(
            () => Messages().Any(text => text.StartsWith("Container main ran out of memory, with a limit of 20Mi")),
            () => string.Join('\n', Messages()));

        IEnumerable<string> Messages() => agent.Api.All<Event>().Select(happened => happened.Message ?? "");
    }
}
