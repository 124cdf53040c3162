using System.Net;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>A real server surveys its cluster, and posts to a mock of a webhook.</summary>
public sealed class NotificationTests
{
    private const string NoBackups = "Warning: the cluster has no backup schedule";
    private const string Held = "Warning: all CronJobs and Workflows are held";

    [SlowFact]
    public async Task A_warning_is_posted_once_and_a_silenced_one_only_after_its_silence()
    {
        using var scratch = new Scratch();
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await using var cluster = await Operator.LaunchAsync(scratch, 1);
        await cluster.StartAsync("s1");
        await cluster.ApplyAsync("s1",
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: controlplane-schedule-hold, namespace: kube-system}}");
        await cluster.OkAsync("s1", "notify", "silence", "schedules", "--for", "1h");
        await cluster.OkAsync("s1", "notify", "set", inbox.Url);

        // The same surveys find both, so without the silence they would share a message.
        await Eventually.UntilAsync(() => inbox.Text.Contains(NoBackups), () => inbox.Text);
        Assert.DoesNotContain(Held, inbox.Text);
        Assert.Matches("schedules +warning +20", await cluster.OkAsync("s1", "notify", "silences"));

        await cluster.OkAsync("s1", "notify", "unsilence", "schedules");
        await Eventually.UntilAsync(() => inbox.Text.Contains(Held), () => inbox.Text);
        Assert.Equal(1, inbox.Text.AsSpan().Count(NoBackups));
        Assert.Contains("has no backup schedule (ID: backup)", await cluster.OkAsync("s1", "notify", "status"));
    }

    [SlowFact]
    public async Task A_lost_quorum_fails_the_first_check_and_is_posted_by_a_server_without_a_leader()
    {
        using var scratch = new Scratch();
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await using var cluster = await Operator.LaunchAsync(scratch, 2);
        string[] members = ["--initial-cluster", cluster.List("s1", "s2")];
        await Task.WhenAll(cluster.StartAsync("s1", members), cluster.StartAsync("s2", members));
        await cluster.OkAsync("s1", "notify", "set", inbox.Url, "--heartbeat-url", $"{inbox.Url}/beat");
        Assert.Contains("GET /beat", inbox.Text);

        await cluster.StopAsync("s2");
        await Eventually.UntilAsync(() => inbox.Text.Contains("Down: server/s1 has no leader"), () => inbox.Text);
        await using var status = await cluster.LaunchAsync("s1", "status", "--check");
        Assert.Equal(1, await status.WaitForExitAsync());
        Assert.Matches("outage: this server is not current\n.*it has no quorum", status.Output);
        Assert.Contains("server/s2 is unreachable", status.Output);

        await cluster.StartAsync("s2", members);
        await Eventually.UntilAsync(() => inbox.Text.Contains("Resolved: server/s1 has no leader"), () => inbox.Text);
    }
}
