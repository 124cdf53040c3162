using System.Diagnostics;
using ControlPlane.Conformance.Etcd;
using ControlPlane.Harness;

namespace ControlPlane.Conformance;

public sealed class StoreFlagTests
{
    [Theory]
    [InlineData("--history-bytes 1Mi", "use at least 16Mi")]
    [InlineData("--history-bytes 1Gi --etcd-servers http://127.0.0.1:1", "no effect with --etcd-servers")]
    [InlineData("--election-timeout 1m", "from 500ms to 4s")]
    [InlineData("--election-timeout 100ms", "from 500ms to 4s")]
    [InlineData("--election-timeout 1s --etcd-servers http://127.0.0.1:1", "no effect with --etcd-servers")]
    public async Task An_unusable_value_is_rejected(string flags, string message)
    {
        using var scratch = new Scratch();
        var rejected = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, scratch.DirectoryPath, null, $"server --name s --data s {flags}".Split(' '));
        Assert.Equal(2, rejected.ExitCode);
        Assert.Contains(message, rejected.Error);
    }

    [SlowFact(budgetSeconds: 300)]
    public async Task History_is_cut_at_its_size_and_an_election_waits_for_its_timeout()
    {
        var deadline = TimeSpan.FromSeconds(60);
        using var scratch = new Scratch();
        await using var servers = await ServerGroup.StartAsync(
            scratch, 3, onEtcd: false, "--history-bytes", "16Mi", "--election-timeout", "3s");
        var leader = await servers.LeaderAsync(deadline);
        var etcdctl = Etcdctl.Find(servers.EtcdEndpoint((leader + 1) % 3), scratch);
        await etcdctl.OkAsync(["get", "a", "--rev=2"]);
        for (var count = 0; count < 150; count++) await etcdctl.OkAsync(["put", "a", new('x', 125_000)]);
        Assert.Contains("compacted", (await etcdctl.RunAsync(["get", "a", "--rev=2"])).Error);

        var clock = Stopwatch.StartNew();
        await servers.KillAsync(leader);
        await Eventually.BecomesAsync(() => etcdctl.RunAsync(["get", "b"]), read => read.ExitCode == 0, deadline);
        Assert.InRange(clock.Elapsed, TimeSpan.FromSeconds(2), deadline);
    }
}
