using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations;

namespace ControlPlane.Conformance.Operations;

/// <summary>
/// Runs the documented operating procedures: growing, transferring leadership, backup, restore and shrinking, and
/// recovery from a wiped server and a lost quorum.
/// </summary>
public sealed class OperatingTests
{
    [SlowFact]
    public async Task A_cluster_grows_from_one_to_three_moves_its_leader_is_saved_restored_and_shrinks()
    {
        using var scratch = new Scratch();
        await using var group = await Operator.LaunchAsync(scratch, 4);
        await group.StartAsync("s1");
        Assert.Contains("controlplane server --name s2 --data DIR --listen HOST:PORT --peer-listen "
            + $"{group.PeerAddress("s2")} --join {group.List("s1")}",
            await group.OkAsync("s1", "member", "add", "s2", "--peer-address", group.PeerAddress("s2")));
        Assert.Contains("s2 has not started yet", await group.RejectedAsync("s1", "member", "promote", "s2"));
        Assert.Contains("the name s2 belongs to",
            await group.RejectedAsync("s1", "member", "add", "s2", "--peer-address", "127.0.0.1:1"));
        Assert.Contains("'nowhere' is not host:port",
            await group.RejectedAsync("s1", "member", "add", "s9", "--peer-address", "nowhere"));
        await group.StartAsync("s2", "--join", group.List("s1"));
        Assert.Contains("s2 promoted", await group.OkAsync("s1", "member", "promote", "s2", "--wait", "30"));
        await group.OkAsync("s2", "member", "add", "s3", "--peer-address", group.PeerAddress("s3"));
        await group.StartAsync("s3", "--join", group.List("s1", "s2"));
        await group.OkAsync("s3", "member", "promote", "s3", "--wait", "30");
        Assert.Equal(3, (await group.RolesAsync("s3")).Count);

        Assert.Contains("s3 is now the leader", await group.OkAsync("s1", "move-leader", "s3"));
        Assert.Equal("leader", (await group.RolesAsync("s2"))["s3"]);
        Assert.Contains("there is no member s9", await group.RejectedAsync("s1", "move-leader", "s9"));

        Assert.Contains("checksums verified", await group.OkAsync("s2", "snapshot", "save", scratch["backup.snap"]));
        var inspected = await group.RunAsync("snapshot", "inspect", scratch["backup.snap"]);
        Assert.Equal(0, inspected.ExitCode);
        Assert.Contains("/registry/core/namespaces/", inspected.Output);
        var restore = new[] { "snapshot", "restore",
            scratch["backup.snap"], "--data", group.Data("s4"), "--name", "s4", "--initial-cluster", group.List("s4") };
        Assert.Contains("nothing was written", (await group.RunAsync([.. restore, "--dry-run"])).Output);
        Assert.False(Directory.Exists(Path.Combine(group.Data("s4"), "store")));
        var restored = await group.RunAsync(restore);
        Assert.Equal(0, restored.ExitCode);
        Assert.Contains("Repeat those revocations", restored.Error);
        Assert.Contains("is not empty", (await group.RunAsync(restore)).Error);
        Assert.Equal(2, (await group.RunAsync([.. restore[..^1], group.List("s3")])).ExitCode);
        await group.StartAsync("s4");
        Assert.Equal(["s4"], (await group.RolesAsync("s4")).Keys);
        Assert.Contains("kube-system", await group.OkAsync("s4", "get", "namespaces"));

        await group.OkAsync("s2", "member", "remove", "s1");
        Assert.Equal(1, await group.ExitAsync("s1"));
        Assert.Contains("was removed from the cluster", group.Server("s1").Output);
        Assert.Equal(2, (await group.RolesAsync("s3")).Count);
    }

    [SlowFact]
    public async Task A_cluster_without_settings_finishes_its_upgrade_and_opens_no_port_by_itself()
    {
        using var scratch = new Scratch();
        await using var group = await Operator.LaunchAsync(scratch, 1);
        await group.StartAsync("s1");

        // A cluster from 0.1 has none.
        await group.OkAsync("s1", "delete", "configmap", "controlplane-features", "-n", "kube-system",
            "--grace-period", "0", "--wait=false");
        await Eventually.BecomesAsync(() => group.OkAsync("s1", "get", "configmaps", "-n", "kube-system", "-o", "yaml"),
            maps => Regex.IsMatch(maps, $"migrations: .{MigrationList.All.Length}"));

        var list = await group.OkAsync("s1", "feature", "list");
        Assert.Matches("(?m)^log-retention +enabled", list);
        Assert.Matches("(?m)^ingress +disabled", list);
        Assert.Contains("needs no command", await group.OkAsync("s1", "feature", "enable", "0.7"));
        await group.OkAsync("s1", "feature", "enable", "ingress");
        var features = JsonNode.Parse(await group.OkAsync("s1", "feature", "list", "-o", "json")).Items("items");
        Assert.Equal("enabled", features.Single(feature => feature.Text("name") == "ingress").Text("state"));
    }

    [SlowFact]
    public async Task A_wiped_server_is_rejected_until_re_added_and_a_lost_quorum_is_recovered_by_force()
    {
        using var scratch = new Scratch();
        await using var group = await Operator.LaunchAsync(scratch, 4);
        var list = group.List("s1", "s2", "s3");
        foreach (var name in new[] { "s2", "s3" }) group.Start(name, "--initial-cluster", list);
        // Servers without data do not bootstrap a cluster while one of them is unreachable.
        await group.Server("s2").WaitForLineAsync("start one server, only this once, with --initial-cluster-state new");
        group.Start("s1", "--initial-cluster", list, "--initial-cluster-state", "new");
        foreach (var name in new[] { "s1", "s2", "s3" })
        {
            await group.Server(name).WaitForLineAsync("Ready: ");
        }

        await Eventually.BecomesAsync(() => group.OkAsync("s1", "member", "list"),
            text => !text.Contains("not started"));
        await group.StopAsync("s2");
        Directory.Delete(Path.Combine(group.Data("s2"), "store"), recursive: true);
        group.Start("s2", "--initial-cluster", list);
        Assert.Equal(1, await group.ExitAsync("s2"));
        Assert.Contains("the data of member s2 is gone", group.Server("s2").Output);
        Assert.Contains("the data of member s2 is gone", group.Server("s1").Output + group.Server("s3").Output);
        Directory.Delete(Path.Combine(group.Data("s2"), "store"), recursive: true);
        await group.OkAsync("s1", "member", "remove", "s2");
        await group.OkAsync("s1", "member", "add", "s2", "--peer-address", group.PeerAddress("s2"));
        await group.StartAsync("s2", "--join", group.List("s1", "s3"));
        await group.OkAsync("s1", "member", "promote", "s2", "--wait", "30");

        await group.OkAsync("s1", "move-leader", "s3");
        await group.StopAsync("s1");
        await group.StopAsync("s2");
        await group.StopAsync("s3");
        var force = new[] { "member", "force-new-cluster", "--data", group.Data("s2"), "--name", "s2" };
        Assert.Equal(2, (await group.RunAsync(force)).ExitCode);
        var forced = await group.RunAsync([.. force, "--yes-i-accept-data-loss"]);
        Assert.True(forced.ExitCode == 0, forced.ToString());
        Assert.Contains("LOST: every write that a majority without s2 acknowledged", forced.Output);
        await group.StartAsync("s2");
        Assert.Equal(["s2"], (await group.RolesAsync("s2")).Keys);
        Assert.Contains("kube-system", await group.OkAsync("s2", "get", "namespaces"));
    }
}
