using System.Text.Json.Nodes;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Visitors;

/// <summary>
/// A <see cref="VisitedCluster"/> with a floating address, and a second app whose PostgreSQL has three members. See
/// <c>orders.py</c>.
/// </summary>
public sealed class WritingApp : IAsyncDisposable
{
    internal const string Host = "orders.example";

    private const string Members = "controlplane.dev/database-member";
    private const string Psql = "/usr/lib/postgresql/17/bin/psql";

    private readonly FakeRegistry _hub = new();
    private IAsyncDisposable? _registry;
    private BinaryProcess? _relay;
    private Task? _started;

    internal VisitedCluster Cluster { get; } = new();

    internal string Address => $"{Cluster.Network}.100";

    /// <summary>The flags with which <c>deploy</c> finds the image of <c>orders.py</c>.</summary>
    internal string[] ImageFlags { get; private set; } = [];

    /// <summary>The hosts whose kernel has the floating address.</summary>
    internal List<VisitedHost> Holders => Cluster.Hosts.FindAll(host => host.HasAddress(Address));

    /// <summary>Deploys at the first call. Skips the test if a prerequisite is missing.</summary>
    internal Task EnsureStartedAsync() => _started ??= StartAsync();

    /// <summary>Waits for three ready members and one holder, and returns the primary's host.</summary>
    internal async Task<VisitedHost> UntilHealthyAsync()
    {
        await Cluster.UntilHealthyAsync();
        var members = await Eventually.BecomesAsync(() => ListMembersAsync(),
            pods => pods.Count(VisitedCluster.IsServing) == 3 && pods.Count(IsPrimary) == 1);
        await Eventually.UntilAsync(() => Holders.Count == 1, () => $"{Holders.Count} hosts hold the address");
        return Cluster.Hosts.Single(host => host.Name == members.Single(IsPrimary).Text("spec", "nodeName"));
    }

    /// <summary>Makes a host the Raft leader and the holder of the address.</summary>
    internal async Task ConcentrateOnAsync(VisitedHost host)
    {
        if (await Cluster.LeaderAsync() != host) await Cluster.RunAsync("move-leader", host.Name);
        var others = Cluster.Hosts.Where(other => other != host).Select(other => other.Name).ToList();
        await Cluster.Kubectl.OkAsync(["cordon", .. others]);
        await Eventually.UntilAsync(() => Holders.SequenceEqual([host]), () => "a cordoned node holds it");
        await Cluster.Kubectl.OkAsync(["uncordon", .. others]);
    }

    /// <summary>Waits until all members have the same rows, and returns them.</summary>
    internal async Task<HashSet<long>> ReadRowsAsync()
    {
        var members = await ListMembersAsync();
        HashSet<long>[] copies = [];
        await Eventually.UntilAsync(async () =>
        {
            copies = await Task.WhenAll(members.Select(ReadCopyAsync));
            return copies.Length == 3 && copies.All(copies[0].SetEquals);
        }, () => $"the members differ, with {string.Join(", ", copies.Select(copy => copy.Count))} rows");
        return copies[0];
    }

    /// <summary>Runs a script in the member on a host, through that host's server.</summary>
    internal async Task<string> InMemberAsync(VisitedHost host, string script)
    {
        using var api = Cluster.ApiOf(host);
        var member = (await ListMembersAsync(api)).Single(pod => pod.Text("spec", "nodeName") == host.Name);
        return await Cluster.Kubectl.OkAsync("exec", "--kubeconfig", Cluster.KubeConfigOf(host),
            member.Text("metadata", "name"), "--", "sh", "-ec", script);
    }

    /// <summary>Runs each statement as the superuser in the member on a host. None may have a single quote.</summary>
    internal async Task<string> SqlAsync(VisitedHost host, params string[] statements)
    {
        var commands = string.Concat(statements.Select(statement => $" -c '{statement}'"));
        var printed = await InMemberAsync(host, $"{Psql} -U controlplane -v ON_ERROR_STOP=1 -qAt{commands}");
        return printed.Trim();
    }

    /// <summary>Waits until another host has the primary, and returns that host.</summary>
    internal async Task<VisitedHost> UntilReplacedAsync(VisitedHost former)
    {
        using var api = Cluster.ApiOf(Cluster.Hosts.First(host => host != former));
        var members = await Eventually.BecomesAsync(() => ListMembersAsync(api), pods => pods.Exists(IsSuccessor));
        return Cluster.Hosts.Single(host => host.Name == members.Single(IsSuccessor).Text("spec", "nodeName"));

        bool IsSuccessor(JsonObject pod) => IsPrimary(pod) && pod.Text("spec", "nodeName") != former.Name;
    }

    /// <summary>Returns the pods and the ends of all logs.</summary>
    internal async Task<string> DescribeAsync()
    {
        if (Cluster.Api is null) return Cluster.Output;
        var pods = await Cluster.Kubectl.RunAsync("get", "pods", "-o", "wide", "--show-labels");
        var logs = await Cluster.Kubectl.RunAsync("logs", "-l", Members, "--prefix", "--tail=300");
        return $"{pods}\n{logs}\n{Cluster.Output}";
    }

    public async ValueTask DisposeAsync()
    {
        _relay?.KillTree();
        if (_relay is not null) await _relay.DisposeAsync();
        await Cluster.DisposeAsync();
        if (_registry is not null) await _registry.DisposeAsync();
        _hub.Dispose();
    }

    private static bool IsPrimary(JsonObject pod) =>
        pod.Text("metadata", "labels", "controlplane.dev/database-role") == "primary";

    private static async Task<List<JsonObject>> ListMembersAsync(JsonCluster api) =>
        [.. (await api.FindAsync($"/api/v1/namespaces/default/pods?labelSelector={Members}")).Items("items")];

    private Task<List<JsonObject>> ListMembersAsync() => ListMembersAsync(Cluster.Api);

    private async Task<HashSet<long>> ReadCopyAsync(JsonObject member)
    {
        string[] query =
        [
            "exec", member.Text("metadata", "name"), "-c", "postgres", "--",
            Psql, "-d", "app", "-Atc", "SELECT id FROM orders",
        ];

        // A pod stays ready through a lost quorum or a short fault, after which its agent must first reconnect.
        var rows = await Eventually.BecomesAsync(() => Cluster.Kubectl.RunAsync(query), run => run.ExitCode == 0);
        return [.. rows.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(row => long.Parse(row))];
    }

    private async Task StartAsync()
    {
        Assert.SkipWhen(TestImage.FindBinary("keepalived") is null, "keepalived is not installed");
        var patroni = PatroniImage.Build();
        await Cluster.EnsureStartedAsync();
        await Cluster.Api.PatchAsync("/api/v1/namespaces/kube-system/configmaps/controlplane-features",
            $"data: {{floating-address: {Address}}}");
        var mirror = await ServeImagesAsync(patroni);
        ImageFlags = ["--image", "orders:1", "--registries", $"docker.io=http://{mirror}"];
        Directory.CreateDirectory(Cluster.Scratch["orders"]);
        File.WriteAllText(Cluster.Scratch["orders/Procfile"], """
            release: python3 /orders.py migrate
            web: exec python3 /orders.py
            """);
        File.WriteAllText(Cluster.Scratch["orders/Appfile.yaml"], """
            processes: {web: {replicas: 3}}
            databases: {postgres: {version: 17, replicas: 3, image: 'patroni:17'}}
            """);
        foreach (var host in Cluster.Hosts) host.Limits.LimitCpu(1);
        var advice = await Cluster.RunAsync(["deploy", "orders", "--host", Host, .. ImageFlags]);
        foreach (var host in Cluster.Hosts) host.Limits.LimitCpu(VisitedCluster.HostCores);
        Assert.Contains($"The name must resolve to {Address}.", advice);
    }

    private async Task<string> ServeImagesAsync(TestImage patroni)
    {
        var code = TestImage.Text("orders.py", File.ReadAllText($"{AppContext.BaseDirectory}/Visitors/orders.py"));
        _hub.Add("library/patroni:17", patroni);
        _hub.Add("library/orders:1", TestImage.Of([], [.. patroni.Layers, TestImage.Layer(code)]));
        var (registry, mirror) = await _hub.ServeAsync();
        _registry = registry;
        _relay = BinaryProcess.Start("socat", Cluster.Scratch.DirectoryPath, null,
            ["-d", "-d", "UNIX-LISTEN:registry.sock,fork", $"TCP:{mirror}"]);
        await _relay.WaitForLineAsync("listening on");
        return mirror;
    }
}
