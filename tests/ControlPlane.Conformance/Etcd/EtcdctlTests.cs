using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

/// <summary>
/// Runs stock etcdctl against three real servers. Expected output is in the <c>*.txt</c> files in this directory
/// (regenerate with <c>UPDATE_GOLDEN=1</c>), and asynchronous cases are tested here. Keys are under <c>t/</c>,
/// alongside the cluster's objects.
/// </summary>
public sealed class EtcdctlTests(EtcdGroup group) : IClassFixture<EtcdGroup>
{
    [Theory]
    [InlineData("keys")]
    [InlineData("transactions")]
    [InlineData("leases")]
    [InlineData("group")]
    [InlineData("refusals")]
    public async Task Etcdctl_output_matches_its_transcript(string name)
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        var path = Path.Combine(AppContext.BaseDirectory, "Etcd", $"{name}.txt");
        var expected = await File.ReadAllTextAsync(path);
        // Each server publishes its etcd endpoint once there is a leader.
        await Eventually.BecomesAsync(
            () => etcdctl.OkAsync("member", "list"), list => list.Split(", http://").Length == 4);
        var actual = await Transcript.ReplayAsync(expected, etcdctl);
        if (Environment.GetEnvironmentVariable("UPDATE_GOLDEN") == "1")
        {
            await File.WriteAllTextAsync(Path.Combine(SourceDirectory(), $"{name}.txt"), actual);
        }
        else Assert.Equal(expected, actual);
    }

    [Fact]
    public async Task A_watch_prints_history_from_its_revision_and_then_new_events()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        await etcdctl.OkAsync("put", "t/watch/a", "1");
        var revision = Between(await etcdctl.OkAsync("get", "t/watch/a", "-w", "json"), "\"mod_revision\":", ",");
        await using var watch = etcdctl.Start("watch", "t/watch/", "--prefix", "--rev", revision, "--prev-kv");
        await watch.WaitForLineAsync("t/watch/a");

        await etcdctl.At(group.Servers.EtcdEndpoint(1)).OkAsync("put", "t/watch/b", "2");
        await etcdctl.At(group.Servers.EtcdEndpoint(2)).OkAsync("put", "t/watch/b", "3");
        await etcdctl.OkAsync("del", "t/watch/a");

        await watch.WaitForLineAsync("DELETE");
        await watch.WaitForLineAsync("t/watch/a");
        Assert.StartsWith(
            "PUT\nt/watch/a\n1\nPUT\nt/watch/b\n2\nPUT\nt/watch/b\n2\nt/watch/b\n3\nDELETE\nt/watch/a\n1\n",
            watch.Output.Replace("PUT\n\n\n", "PUT\n"));
    }

    [Fact]
    public async Task A_lock_is_held_by_one_at_a_time_and_an_election_has_one_leader()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        await using var first = etcdctl.Start("lock", "t/lock");
        var held = await first.WaitForLineAsync("t/lock/");
        await using var second = etcdctl.Start("lock", "t/lock");
        // The second client is queued and does not hold the lock.
        await Eventually.BecomesAsync(() => etcdctl.OkAsync("get", "t/lock", "--prefix", "--keys-only"),
            keys => keys.Split("t/lock/").Length == 3);
        Assert.DoesNotContain("t/lock/", second.Output);
        first.Interrupt();
        Assert.NotEqual(held, await second.WaitForLineAsync("t/lock/"));
        second.Interrupt();

        await using var leader = etcdctl.Start("elect", "t/election", "one");
        await leader.WaitForLineAsync("one");
        await using var listener = etcdctl.Start("elect", "--listen", "t/election");
        await listener.WaitForLineAsync("one");
        await using var candidate = etcdctl.Start("elect", "t/election", "two");
        leader.Interrupt();
        await candidate.WaitForLineAsync("two");
        await listener.WaitForLineAsync("two");
        candidate.Interrupt();
    }

    [SlowFact]
    public async Task A_renewed_lease_survives_and_an_expired_one_deletes_its_key()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        // The TTL leaves a busy host time to start the next commands. The renewed lease is older, so it has outlived
        // its TTL when the other one expires.
        var kept = Between(await etcdctl.OkAsync("lease", "grant", "10"), "lease ", " granted");
        await using var keeping = etcdctl.Start("lease", "keep-alive", kept);
        await keeping.WaitForLineAsync("keepalived");
        var left = Between(await etcdctl.OkAsync("lease", "grant", "10"), "lease ", " granted");
        await etcdctl.OkAsync("put", "t/lease/left", "1", "--lease", left);
        await etcdctl.OkAsync("put", "t/lease/kept", "1", "--lease", kept);
        Assert.Contains(kept, await etcdctl.OkAsync("lease", "list"));
        Assert.Contains("attached keys([t/lease/kept])", await etcdctl.OkAsync("lease", "timetolive", kept, "--keys"));

        var keys = await Eventually.BecomesAsync(() => etcdctl.OkAsync("get", "t/lease/", "--prefix", "--keys-only"),
            keys => !keys.Contains("left"));

        Assert.Contains("t/lease/kept", keys);
        await etcdctl.OkAsync("lease", "revoke", kept);
        Assert.DoesNotContain("kept", await etcdctl.OkAsync("get", "t/lease/", "--prefix", "--keys-only"));
    }

    [Fact]
    public async Task A_mirror_receives_existing_and_new_keys()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        await etcdctl.OkAsync("put", "t/source/a", "1");
        await using var mirror = etcdctl.Start(
            "make-mirror", "--prefix", "t/source/", "--dest-prefix", "t/mirror/", group.Servers.EtcdEndpoint(1));
        await Eventually.BecomesAsync(
            () => etcdctl.OkAsync("get", "t/mirror/", "--prefix"), got => got == "t/mirror/a\n1\n");
        await etcdctl.OkAsync("put", "t/source/b", "2");
        await Eventually.BecomesAsync(() => etcdctl.OkAsync("get", "t/mirror/", "--prefix"),
            got => got == "t/mirror/a\n1\nt/mirror/b\n2\n");
        await etcdctl.OkAsync("del", "t/source/a");
        await Eventually.BecomesAsync(
            () => etcdctl.OkAsync("get", "t/mirror/", "--prefix"), got => got == "t/mirror/b\n2\n");
    }

    [Fact]
    public async Task All_members_have_equal_hashes_at_a_revision()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        var revision = Between(await etcdctl.OkAsync("put", "t/hash", "1", "-w", "json"), "\"revision\":", ",");
        // Read from each member first, so that each has applied the revision.
        for (var index = 0; index < group.Servers.Count; index++)
        {
            await etcdctl.At(group.Servers.EtcdEndpoint(index)).OkAsync("get", "t/hash");
        }

        var lines = (await etcdctl.OkAsync("endpoint", "hashkv", "--rev", revision))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(3, lines.Length);
        Assert.Single(lines.Select(line => line.Split(", ")[1]).Distinct());
    }

    [Fact]
    public async Task A_member_is_added_as_a_learner_updated_and_removed()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        var added = await etcdctl.OkAsync("member", "add", "s9", "--peer-urls=http://127.0.0.1:1");
        var id = added.Split([' '], StringSplitOptions.RemoveEmptyEntries)[1];
        Assert.Contains("ETCD_NAME=\"s9\"", added);

        await etcdctl.OkAsync("member", "update", id, "--peer-urls=http://127.0.0.1:2");
        Assert.Contains($"{id}, unstarted, , https://127.0.0.1:2, , true", await etcdctl.OkAsync("member", "list"));
        var rejected = await etcdctl.RunAsync(["member", "promote", id]);
        Assert.Contains("etcdserver: can only promote a learner member which is in sync with leader", rejected.Error);

        await etcdctl.OkAsync("member", "remove", id);
        Assert.DoesNotContain(id, await etcdctl.OkAsync("member", "list"));
    }

    [Fact]
    public async Task Leadership_moves_to_the_member_that_is_named()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        var target = await Eventually.BecomesAsync(() => FollowerAsync(etcdctl), found => found.Id.Length > 0);
        Assert.Contains("Leadership transferred", await etcdctl.OkAsync("move-leader", target.Id));
        await Eventually.BecomesAsync(() => etcdctl.At(target.Endpoint).OkAsync("endpoint", "status"),
            status => status.Split(", ")[4] == "true");
        await etcdctl.OkAsync("put", "t/moved", "1");
    }

    [Fact]
    public async Task A_snapshot_is_saved_in_the_form_that_etcdctl_checks()
    {
        var etcdctl = Etcdctl.Find(group.Endpoints, group.Scratch);
        await etcdctl.OkAsync("put", "t/snapshot", new string('x', 100_000));
        var file = group.Scratch["saved.snapshot"];
        Assert.Contains(
            "Snapshot saved at", await etcdctl.At(group.Servers.EtcdEndpoint(0)).OkAsync("snapshot", "save", file));
        var bytes = await File.ReadAllBytesAsync(file);
        Assert.Equal(32, bytes.Length % 512);
        Assert.Equal(System.Security.Cryptography.SHA256.HashData(bytes.AsSpan(0, bytes.Length - 32)), bytes[^32..]);
        Assert.True(bytes.Length > 100_000);
        var inspected = await ControlPlane.Harness.BinaryProcess.RunAsync(
            ControlPlane.Harness.BinaryProcess.BinaryPath, group.Scratch.DirectoryPath,
            null, ["snapshot", "inspect", file]);
        Assert.True(inspected.ExitCode == 0, inspected.ToString());
    }

    private static async Task<(string Id, string Endpoint)> FollowerAsync(Etcdctl etcdctl)
    {
        // Columns: endpoint, ID, version, size, is leader, is learner, term, index, applied index, errors.
        var lines = (await etcdctl.OkAsync("endpoint", "status"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(", ")).ToList();
        if (lines.All(fields => fields[4] != "true")) return ("", "");
        var follower = lines.First(fields => fields[4] == "false");
        return (follower[1], follower[0]);
    }

    private static string Between(string text, string before, string after)
    {
        var start = text.IndexOf(before, StringComparison.Ordinal) + before.Length;
        return text[start..text.IndexOfAny([after[0], '}'], start)];
    }

    private static string SourceDirectory([System.Runtime.CompilerServices.CallerFilePath] string path = "")
    {
        // The build maps the repository root to /_/, so search upward from the output directory.
        var root = new DirectoryInfo(AppContext.BaseDirectory);
        while (root is not null && !File.Exists(Path.Combine(root.FullName, "ControlPlane.sln"))) root = root.Parent;
        return Path.GetDirectoryName(
            path.StartsWith("/_/", StringComparison.Ordinal) ? Path.Combine(root!.FullName, path[3..]) : path)!;
    }
}
