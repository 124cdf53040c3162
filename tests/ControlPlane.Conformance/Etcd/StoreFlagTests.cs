using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

[Trait("Runs", "Alone")]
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

    [SlowFact]
    public async Task Old_revisions_move_to_an_encrypted_file_and_stay_readable()
    {
        using var scratch = new Scratch();
        await using var servers = await ServerGroup.StartAsync(scratch, 1, onEtcd: false);
        var etcdctl = Etcdctl.Find(servers.EtcdEndpoint(0), scratch);
        var written = new List<(string Revision, string Value)>();
        foreach (var value in Enumerable.Range(0, 40).Select(number => $"{number}{new string('x', 125_000)}"))
        {
            var response = JsonNode.Parse(await etcdctl.OkAsync(["put", "a", value, "-w", "json"]))!;
            written.Add(($"{response["header"]!["revision"]}", value));
        }

        await Eventually.BecomesAsync(async () => (await ReadArchiveAsync()).Length, length => length > 2 << 20);

        Assert.Equal(-1, (await ReadArchiveAsync()).AsSpan().IndexOf("xxxxxxxxxxxxxxxx"u8));
        foreach (var (revision, value) in written)
        {
            Assert.Equal(value, (await etcdctl.OkAsync("get", "a", "--rev", revision, "--print-value-only")).Trim());
        }

        // The file is unlinked and locked, so only a copy through the server's descriptor can be read.
        async Task<byte[]> ReadArchiveAsync()
        {
            await BinaryProcess.RunAsync("find", scratch.DirectoryPath, null,
                $"/proc/{servers.Server(0).Id}/fd -lname *history.scratch* -exec cp {{}} copy ;".Split(' '));
            return File.Exists(scratch["copy"]) ? await File.ReadAllBytesAsync(scratch["copy"]) : [];
        }
    }

    [SlowFact]
    public async Task History_is_cut_at_its_size_and_an_election_waits_for_its_timeout_unless_the_leader_has_exited()
    {
        var latestElection = TimeSpan.FromSeconds(60);
        // The timeout counts from the last heartbeat, which a busy leader may have sent well before the fault.
        var earliestElection = TimeSpan.FromSeconds(3.5);
        using var scratch = new Scratch();
        await using var servers = await ServerGroup.StartAsync(
            scratch, 3, onEtcd: false, "--history-bytes", "16Mi", "--election-timeout", "4s");
        var leader = await servers.LeaderAsync();
        var etcdctl = Etcdctl.Find(servers.EtcdEndpoint((leader + 1) % 3), scratch);
        await etcdctl.OkAsync(["get", "a", "--rev=2"]);
        for (var count = 0; count < 150; count++) await etcdctl.OkAsync(["put", "a", new('x', 125_000)]);
        Assert.Contains("compacted", (await etcdctl.RunAsync(["get", "a", "--rev=2"])).Error);

        var clock = Stopwatch.StartNew();
        servers.Server(leader).Pause();
        await UntilServedAsync(etcdctl);
        Assert.InRange(clock.Elapsed, earliestElection, latestElection);

        servers.Server(leader).Resume();
        var formerLeader = Etcdctl.Find(servers.EtcdEndpoint(leader), scratch);
        await UntilServedAsync(formerLeader);
        await servers.KillAsync(await servers.LeaderAsync());
        clock.Restart();
        await UntilServedAsync(formerLeader);
        Assert.InRange(clock.Elapsed, TimeSpan.Zero, earliestElection);

        Task UntilServedAsync(Etcdctl client) =>
            Eventually.BecomesAsync(() => client.RunAsync(["get", "b"]), read => read.ExitCode == 0);
    }
}
