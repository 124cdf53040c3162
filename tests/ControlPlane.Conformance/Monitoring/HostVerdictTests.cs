using System.Net;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Machines;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>
/// The rows of <see cref="VerdictTests"/> that need several hosts or a real database: three servers and a node from
/// <c>setup</c>. The users ask host 2.
/// </summary>
public sealed class HostVerdictTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/monitoring.md")
{
    private const string Store = "/var/lib/controlplane/server";

    private static readonly HostFault[] Faults =
    [
        new(2, "node host-1 does not reach host-2", "on the pod network",
            "nft 'add table inet cut; add chain inet cut in { type filter hook input priority -9; }; "
            + "add rule inet cut in udp dport 4789 drop'", "nft delete table inet cut"),
        new(3, "server host-3 has an empty or reverted store", "has an empty or reverted store", $"""
            systemctl stop {Server}; cp -a {Store} earlier; systemctl start {Server}
            {Admin}until controlplane get namespaces; do sleep 1; done
            seq -f '{"{apiVersion: v1, kind: ConfigMap, metadata: {name: c%g}}"}' -s '
            ---
            ' 20 | controlplane apply -
            systemctl stop {Server}; rm -r {Store}; mv earlier {Store}; systemctl start {Server}
            until grep -q 'its disk was reverted' /var/log/{Server}.log; do sleep 1; done
            systemctl restart {Server}  # as Restart=always does
            """, "controlplane setup --replace-server"),
        new(4, "node/host-4 is not ready", "has lost the address 10.0.0.4", Readdress(4, 44), Readdress(44, 4)),
    ];

    private static readonly HostFault[] LostQuorum =
    [
        .. ((int[])[1, 3]).Select(host => new HostFault(
            host, $"server/host-{host} is unreachable", $"10.0.0.{host}:7000", $"systemctl stop {Server}",
            $"systemctl start {Server}")
        {
            Posted = "server/host-2 has no leader",
        }),
    ];

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task Every_outlet_names_each_fault_of_a_host_and_no_healthy_database()
    {
        await StartAsync(3);
        await JoinAsync(4, "10.0.0.1");
        await Hosts.OkAsync(2, $"""
            echo CONTROLPLANE_DASHBOARD_LISTEN=127.0.0.1:8080 > /etc/default/controlplane-server
            systemctl restart {Server}
            """);
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await using var relays = new LoopbackRelays(Hosts);
        await relays.ShareAsync(new Uri(inbox.Url).Port, 1, 2, 3);
        await RunAsync($"controlplane notify set {inbox.Url}; controlplane user add other --role edit -n default");
        var api = await relays.ExposeAsync(2, 6443);
        using var admin = new Outlets(Hosts.Scratch.DirectoryPath, KubeConfigOf($"{Store}/kubeconfig", api))
        {
            DashboardPort = await relays.ExposeAsync(2, 8080, "127.0.0.1"),
        };
        using var team = new Outlets(Hosts.Scratch.DirectoryPath, KubeConfigOf("/run/home/other.kubeconfig", api));

        await CreateAndStopDatabaseAsync(admin);
        await AssertClearAsync(admin);
        Assert.DoesNotMatch("Down|Problem", inbox.Text);

        await PlantAndAskAsync(Faults, admin, inbox);
        Assert.DoesNotContain("host-", (await team.RunAsync(0, null, "status", "--check")).Output);
        await RepairAsync(Faults, admin, inbox);

        await PlantAndAskAsync(LostQuorum, admin, inbox);
        Assert.Contains("no quorum", (await team.RunAsync(1, null, "status", "--check")).Error);
        await RepairAsync(LostQuorum, admin, inbox);
        Assert.DoesNotContain("blog", inbox.Text);
    }

    private static string Readdress(int from, int to) =>
        $"ip address delete 10.0.0.{from}/24 dev eth0; ip address add 10.0.0.{to}/24 dev eth0; "
        + "ip route replace default dev eth0";

    private static Task UntilPostedAsync(WebhookInbox inbox, string prefix, HostFault[] faults) =>
        Eventually.UntilAsync(
            () => faults.All(one => inbox.Text.Contains($"{prefix}: {one.Posted}")), () => inbox.Text);

    private static async Task AssertClearAsync(Outlets admin)
    {
        var views = await admin.AskAllAsync();
        Assert.True(views.Status.ExitCode == 0, $"{views.Status}");
        Assert.True(views.Doctor.ExitCode == 0, $"{views.Doctor}");
        Assert.All(views.Hub, problem => Assert.Equal("warning", problem.Text("severity")));
        Assert.Contains("No problems", views.Overview);
    }

    private string KubeConfigOf(string path, int port)
    {
        var copy = Hosts.Scratch[Path.GetFileName(path)];
        var text = File.ReadAllText(Hosts.PathOn(1, path));
        File.WriteAllText(copy, Regex.Replace(text, @"https://[\d.]+:6443", $"https://127.0.0.1:{port}"));
        return copy;
    }

    private async Task CreateAndStopDatabaseAsync(Outlets admin)
    {
        var deploy = RunAsync("""
            mkdir blog; head -n 1 shop/Procfile > blog/Procfile; head -n 1 shop/Appfile.yaml > blog/Appfile.yaml
            kubectl cordon host-4
            env $(cat /etc/default/controlplane-agent) controlplane deploy blog --from busybox
            """);
        while (!deploy.IsCompleted) await admin.RunAsync(0, null, "status", "--check", "-n", "default");
        await deploy;
        await RunAsync($"""
            kubectl scale statefulset blog-postgres --replicas 0
            kubectl wait --for delete pod/blog-postgres-0 {TestTimeout.Flag}
            """);
    }

    private async Task PlantAndAskAsync(HostFault[] faults, Outlets admin, WebhookInbox inbox)
    {
        foreach (var fault in faults) await Hosts.OkAsync(fault.Host, fault.Plant);
        await UntilPostedAsync(inbox, "Down", faults);
        var views = await admin.AskAllAsync();
        TestContext.Current.TestOutputHelper!.WriteLine($"{views.Status}\n{views.Doctor}\n{inbox.Text}");
        Assert.Equal(1, views.Status.ExitCode);
        Assert.Equal(1, views.Doctor.ExitCode);
        var hub = views.Hub.Select(one => $"{one.Text("subject")} {one.Text("symptom")} {one.Text("reason")}");
        foreach (var fault in faults)
        {
            string[] texts = [views.Status.Output, string.Join('\n', hub)];
            Assert.All(texts, text => Assert.Contains(fault.Summary, text));
            Assert.All([.. texts, views.Doctor.Output, views.Overview], text => Assert.Contains(fault.Cause, text));
        }
    }

    private async Task RepairAsync(HostFault[] faults, Outlets admin, WebhookInbox inbox)
    {
        foreach (var fault in faults) await Hosts.OkAsync(fault.Host, fault.Repair);
        await UntilPostedAsync(inbox, "Resolved", faults);

        // A node is ready once its agent reaches one server. It connects to each of the others on its own.
        await Eventually.BecomesAsync(
            () => admin.RunAsync(null, null, "status", "--check"), status => status.ExitCode == 0);
        await AssertClearAsync(admin);
    }

    /// <param name="Summary">The problem's subject and symptom.</param>
    /// <param name="Cause">What every outlet prints.</param>
    /// <param name="Plant">A script for the host, as is <paramref name="Repair"/>.</param>
    private sealed record HostFault(int Host, string Summary, string Cause, string Plant, string Repair)
    {
        public string Posted { get; init; } = Summary;
    }
}
