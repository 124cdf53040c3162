using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Soak;

/// <summary>Counts the resources of a cluster at rest.</summary>
/// <param name="steady">The host that never restarts. Only its daemons are measured.</param>
internal sealed class Census(VisitedCluster cluster, VisitedHost steady)
{
    private const int SampleCount = 5;
    private const int MillisecondsPerTick = 10;
    private const string Disk = "/proc/$(cat /run/agent.pid)/cwd";

    // The leader creates it when a node first falls silent, which can be in any cycle.
    private const string SuspectList = "lease.coordination.k8s.io/controlplane-silent-nodes";

    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(2);
    private static readonly string[] Daemons = ["server", "agent"];
    private static readonly string[] KindsWithRetention = ["events", "volumebackups"];

    // How many processes a pod has is up to the pod: PostgreSQL's primary has one for each connection, and moves.
    private static readonly Probe[] HostProbes =
    [
        // Faults move one mount between the hosts.
        new("mounts", new Tolerance(0, 1, NeedsWarmUp: false), "wc -l </proc/self/mountinfo"),
        new("cgroups", Tolerance.None, "find /sys/fs/cgroup -type d | wc -l"),
        new("links", Tolerance.None, "ip -o link | wc -l"),
        new("nftables rules", Tolerance.None, "nft -a list ruleset | grep -c '# handle'"),
        new("processes outside pods", Tolerance.None, "grep -ls '/system.slice$' /proc/[0-9]*/cgroup | wc -l"),
        new("processes", Tolerance.TenthOr(20), "ls -d /proc/[0-9]* | wc -l"),
        new("disk MiB", null, $"df -m --output=used {Disk}/ | tail -1"),

        // A team's blobs stay for up to a minute, and its unpacked images until the disk is nearly full.
        new("registry MiB", Tolerance.TenthOr(256), $"du -sm {Disk}/server/registry 2>&- | cut -f 1"),
        new("MiB besides images and volumes", Tolerance.TenthOr(16),
            $"du -sxm --exclude registry --exclude images --exclude volumes {Disk}/ 2>&- | cut -f 1"),
    ];

    private static readonly Probe Memory =
        new("private KiB", Tolerance.TenthOr(2048), "grep ^RssAnon: status | tr -dc 0-9");

    // Each runs in the daemon's directory of /proc.
    private static readonly Probe[] DaemonProbes =
    [
        Memory,
        new("threads", Tolerance.TenthOr(4), "ls task | wc -l"),
        new("sockets", Tolerance.TenthOr(8), "ls -l fd | grep -c socket:"),

        // The store opens more segments until its log and its history have their full size.
        new("other descriptors", new Tolerance(0, 2, NeedsWarmUp: false),
            "ls -l fd | grep -vc -e socket: -e ^total -e /store/wal- -e /store/history.scratch"),
        new("all descriptors", Tolerance.TenthOr(8), "ls fd | wc -l"),
    ];

    // The lowest sample of each probe since the last census.
    private readonly Dictionary<Measure, long> _lowest = [];

    /// <summary>Samples memory until a task ends. Only its value after a collection is free of garbage.</summary>
    public async Task SampleMemoryAsync(Task until)
    {
        while (!until.IsCompleted)
        {
            await SampleDaemonsAsync([Memory]);
            await Task.Delay(SampleInterval);
        }
    }

    public async Task<Dictionary<Measure, long>> CountAsync()
    {
        await Task.WhenAll(SpreadAsync("shop"), SpreadAsync("orders"));
        foreach (var host in cluster.Hosts) await UntilPodDirectoriesMatchAsync(host);

        await SampleHostsAsync();
        var census = new Dictionary<Measure, long>(_lowest);
        _lowest.Clear();
        await MeasureIdleCpuAsync(census);
        await CountSeriesAsync(census, "server", "/metrics");
        await CountSeriesAsync(census, "agent", $"/api/v1/nodes/{steady.Name}/proxy/metrics");
        await CountObjectsAsync(census);
        return census;
    }

    private static string[] LinesOf(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string NodeOf(JsonObject pod) => pod.Text("spec", "nodeName");

    // A fault moves replicas, and their mounts, links and descriptors with them.
    private async Task SpreadAsync(string app)
    {
        const string Pods = "/api/v1/namespaces/default/pods";
        await Eventually.UntilAsync(async () =>
        {
            var pods = (await cluster.Api.FindAsync(Pods)).Items("items");
            var replicas = pods.Where(pod => pod.Text("metadata", "name").StartsWith($"{app}-web-")).ToList();
            if (replicas.Count != cluster.Hosts.Count || !replicas.TrueForAll(VisitedCluster.IsServing)) return false;

            var surplus = replicas.Except(replicas.DistinctBy(NodeOf)).FirstOrDefault();
            if (surplus is not null) await cluster.Api.DeleteAsync($"{Pods}/{surplus.Text("metadata", "name")}");
            return surplus is null;
        }, () => $"{app} does not have one replica on each host");
    }

    private async Task UntilPodDirectoriesMatchAsync(VisitedHost host)
    {
        string[] surplus = [];
        await Eventually.UntilAsync(async () =>
        {
            var pods = await cluster.Api.FindAsync($"/api/v1/pods?fieldSelector=spec.nodeName={host.Name}");
            var uids = pods.Items("items").Select(pod => pod.Text("metadata", "uid"));
            surplus = [.. LinesOf(await host.InsideAsync($"ls {Disk}/agent/pods")).Except(uids)];
            return surplus.Length == 0;
        }, () => $"leak: {host.Name} has the directories of deleted pods: {string.Join(", ", surplus)}");
    }

    // The lowest of several samples leaves out what a probe or a request holds for a moment.
    private async Task SampleHostsAsync()
    {
        for (var index = 0; index < SampleCount; index++)
        {
            await Task.Delay(SampleInterval);
            foreach (var host in cluster.Hosts) await SampleAsync(host, host.Name, "/", HostProbes);
            await SampleDaemonsAsync(DaemonProbes);
        }
    }

    private async Task SampleDaemonsAsync(Probe[] probes)
    {
        foreach (var daemon in Daemons) await SampleAsync(steady, daemon, $"/proc/$(cat /run/{daemon}.pid)", probes);
    }

    private async Task SampleAsync(VisitedHost host, string subject, string directory, Probe[] probes)
    {
        var script = $"cd {directory}" + string.Concat(probes.Select(probe => $"; echo $({probe.Script})"));
        var values = LinesOf(await host.InsideAsync(script)).Select(line => long.Parse(line)).ToList();
        Assert.Equal(probes.Length, values.Count);
        foreach (var (probe, value) in probes.Zip(values))
        {
            Assert.True(value > 0, $"{subject} has no {probe.Name}, so `{probe.Script}` does not count them");
            var measure = new Measure($"{subject} {probe.Name}", probe.Tolerance);
            _lowest[measure] = Math.Min(value, _lowest.GetValueOrDefault(measure, long.MaxValue));
        }
    }

    private async Task MeasureIdleCpuAsync(Dictionary<Measure, long> census)
    {
        var before = await Task.WhenAll(Daemons.Select(ReadCpuTicksAsync));
        var clock = Stopwatch.StartNew();
        await Task.Delay(SampleCount * SampleInterval);
        var after = await Task.WhenAll(Daemons.Select(ReadCpuTicksAsync));
        foreach (var (daemon, start, end) in Daemons.Zip(before, after))
        {
            var milli = (end - start) * MillisecondsPerTick / clock.Elapsed.TotalSeconds;
            census[new($"{daemon} idle millicores", Tolerance.TenthOr(15))] = (long)milli;
        }
    }

    // The fields are utime and stime.
    private async Task<long> ReadCpuTicksAsync(string daemon) => long.Parse(
        await steady.InsideAsync($"set -- $(cat /proc/$(cat /run/{daemon}.pid)/stat); echo $((${{14}} + ${{15}}))"));

    private async Task CountSeriesAsync(Dictionary<Measure, long> census, string daemon, string path)
    {
        var page = await cluster.Kubectl.OkAsync("get", "--raw", path, "--kubeconfig", cluster.KubeConfigOf(steady));
        census[new($"{daemon} metric series", Tolerance.TenthOr(0))] = LinesOf(page).Count(line => line[0] != '#');
    }

    private async Task CountObjectsAsync(Dictionary<Measure, long> census)
    {
        var served = LinesOf(await cluster.Kubectl.OkAsync("api-resources", "--verbs=watch", "-o=name"));
        var kinds = served.Where(kind => !KindsWithRetention.Contains(kind.Split('.')[0]));
        var names = LinesOf(await cluster.Kubectl.OkAsync("get", string.Join(',', kinds), "-A", "-o=name"));
        foreach (var (kind, count) in names.Where(name => name != SuspectList).CountBy(name => name.Split('/')[0]))
        {
            census[new($"objects of {kind}", Tolerance.None)] = count;
        }
    }

    /// <param name="Script">Prints one positive number.</param>
    private sealed record Probe(string Name, Tolerance? Tolerance, string Script);
}
