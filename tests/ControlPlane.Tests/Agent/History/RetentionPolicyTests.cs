using ControlPlane.Agent.History;

namespace ControlPlane.Tests.Agent.History;

public sealed class RetentionPolicyTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch;
    private static readonly RetentionPolicy Policy = new(TimeSpan.FromDays(7), 400 << 20);

    [Theory]
    [InlineData("ReplicaSet/loud-N", "Deployment/loud")]
    [InlineData("WorkflowRun/loud", "Job/step-N")]
    public void Outside_apps_a_flood_counts_against_its_top_owner(string first, string second)
    {
        var quiet = Unowned(1)[0] with { To = Start.AddDays(-1) };
        var flood = Unowned(200).ConvertAll(log =>
            log with { Owners = [$"Pod/loud-{log.Id}", first.Replace("N", log.Id), second.Replace("N", log.Id)] });
        Assert.Equal(flood[..101], Policy.Excess([quiet, .. flood]));
    }

    [Fact]
    public void Among_equal_workloads_the_oldest_logs_go_first()
    {
        var logs = Unowned(150);
        Assert.Equal(logs[..50], Policy.Excess(logs));
    }

    [Fact]
    public void A_flood_displaces_only_its_own_oldest_logs()
    {
        var flood = Logs("loud", "worker", 1000);
        Assert.Equal(flood[..910], Policy.Excess([.. Logs("quiet", "web", 90), .. Logs("loud", "web", 10), .. flood]));
    }

    [Fact]
    public void On_a_full_node_the_largest_namespaces_shrink_equally()
    {
        List<StoredLog> logs = [.. "abcde".SelectMany(name => Logs($"{name}", "web", 100)), .. Logs("f", "web", 50)];
        Assert.Equal([70, 70, 70, 70, 70, 50], SizesOf(logs.Except(Policy.Excess(logs))));
    }

    [Fact]
    public void A_low_disk_takes_from_above_the_share_first_and_leaves_a_floor()
    {
        List<StoredLog> logs = [.. Logs("a", "web", 10), .. Logs("b", "web", 90), .. Logs("c", "web", 200)];
        Assert.Equal([10, 90, 100], SizesOf(logs.Except(Policy.Expendable(logs).Take(100))));
        Assert.Equal([10, 16, 16], SizesOf(logs.Except(Policy.Expendable(logs))));
    }

    [Fact]
    public void A_log_expires_a_week_after_its_end()
    {
        var logs = Logs("a", "web", 5);
        Assert.Equal(logs[..2], Policy.Expired(logs, Start.AddDays(7).AddMinutes(2)));
    }

    private static List<StoredLog> Unowned(int count) =>
        Logs("team", "p", count).ConvertAll(log => log with { Source = null, Owners = [$"Pod/{log.Id}"] });

    private static IEnumerable<int> SizesOf(IEnumerable<StoredLog> logs) =>
        logs.CountBy(log => log.Namespace).Select(count => count.Value);

    // One log of 1 MiB for each minute.
    private static List<StoredLog> Logs(string team, string source, int count) =>
    [
        .. Enumerable.Range(0, count).Select(index => new StoredLog($"{source}{index}", team, Start)
        {
            Source = source,
            To = Start.AddMinutes(index),
            SizeBytes = 1 << 20,
        }),
    ];
}
