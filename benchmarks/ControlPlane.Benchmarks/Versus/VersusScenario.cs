using System.Diagnostics;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Benchmarks.Served;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Versus;

/// <summary>
/// Gives ControlPlane and the real Kubernetes control plane the same loads in alternating turns, and prints the ratios.
/// Each part starts new clusters. <c>--alone</c> leaves Kubernetes out, for profiling.
/// </summary>
internal sealed class VersusScenario(VersusTable table, string? kubernetes, int nodeCount, int podCount)
{
    private static readonly string[] Verbs = ["create", "get", "patch", "list"];
    private static readonly Version EtcdVersionMin = new(3, 5, 13);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var part = arguments.OneOf("all", "idle", "api", "charts", "watch", "pods", "store");
        var table = new VersusTable(Math.Max(1, arguments.Number("turns", 5)));
        var nodes = arguments.Number("nodes", 5000);
        var pods = arguments.Number("pods", 2000);
        var isAlone = arguments.Has("alone");
        var chart = arguments.Word("chart", "");
        arguments.RejectOthers();
        var kubernetes = isAlone ? null : Environment.GetEnvironmentVariable("KUBE_BIN");
        if (!isAlone && (!File.Exists($"{kubernetes}/kube-apiserver") || ServedStore.Etcd is null))
        {
            throw new WrongWordException("versus needs etcd on the PATH, and KUBE_BIN=DIR/bin after "
                + "`micromamba create -p DIR -c conda-forge kubernetes-server=1.34`");
        }

        if (!isAlone) await RequireCurrentEtcdAsync();
        var scenario = new VersusScenario(table, kubernetes is null ? null : Path.GetFullPath(kubernetes), nodes, pods);
        if (part is "all" or "api") await scenario.OnNewClustersAsync(scenario.MeasureApiAsync);
        if (part is "all" or "charts") await scenario.OnNewClustersAsync(scenario.MeasureChartsAsync);
        if (part is "all" or "watch") await scenario.OnNewClustersAsync(scenario.MeasureWatchesAsync);
        if (part is "all" or "pods") await scenario.OnNewClustersAsync(scenario.MeasurePodsAsync);
        if (part is "all" or "idle") await scenario.OnNewClustersAsync(scenario.MeasureIdleAsync);
        if (part is "all" or "store") await scenario.MeasureStoreAsync();
        if (chart.Length > 0) await File.WriteAllTextAsync(chart, table.ToSvg());
        return 0;
    }

    private static async Task RequireCurrentEtcdAsync()
    {
        var version = await ServedStore.Etcd!.ReadVersionAsync();
        if (version >= EtcdVersionMin) return;
        throw new WrongWordException($"the etcd on the PATH is {version}, and kube-apiserver needs {EtcdVersionMin} to "
            + "list from its cache; run `.ci/debian unpack trixie etcd-server DIR`, and put DIR/usr/bin first");
    }

    private async Task OnNewClustersAsync(Func<Contender[], Task> measure)
    {
        await using Contender ours = new(), theirs = new();
        await Task.WhenAll(ours.StartControlPlaneAsync(),
            kubernetes is null ? Task.CompletedTask : theirs.StartKubernetesAsync(kubernetes));
        await measure(kubernetes is null ? [ours] : [ours, theirs]);
    }

    private async Task MeasureIdleAsync(Contender[] contenders)
    {
        await Task.Delay(TimeSpan.FromSeconds(30));
        table.Add("Idle memory", " MiB", [.. contenders.Select(one => one.ResidentMebibytes())]);
    }

    private async Task MeasureApiAsync(Contender[] contenders)
    {
        var loads = Array.ConvertAll(
            contenders, one => new ConfigMapLoad(one.Connect(), Contender.ClientCount, one.ProcessorTime));
        foreach (var load in loads) await load.PrepareListAsync();
        var rows = Verbs.Select(
            verb => ($"CPU per {verb}" + (verb == "list" ? $" of {ConfigMapLoad.ListedCount}" : ""), " µs"));
        await table.MeasureAsync(loads, warmUpCount: 5, [.. rows], async (load, turn) =>
        {
            var costs = new List<double>();
            foreach (var verb in Verbs)
            {
                costs.Add((await load.RunAsync(verb, turn, TimeSpan.FromSeconds(1))).CpuMicroseconds);
            }

            return [.. costs];
        });
    }

    private async Task MeasureChartsAsync(Contender[] contenders)
    {
        var loads = Array.ConvertAll(contenders, one => new ChartLoad(one, podCount));
        foreach (var load in loads) Console.Error.WriteLine($"a pod has {await load.PrepareAsync():N0} bytes in JSON");
        foreach (var row in ChartLoad.Rows)
        {
            await table.MeasureAsync(loads, warmUpCount: 1, [(row.Name, " µs")], async (load, turn) =>
            {
                await WaitUntilIdleAsync(contenders, CancellationToken.None);
                return [await row.MeasureAsync(load, turn)];
            });
        }

        foreach (var load in loads) load.Dispose();
    }

    private Task MeasureWatchesAsync(Contender[] contenders) => table.MeasureAsync(
        contenders, warmUpCount: 4,
        [("CPU per watch delivery", " µs"), ("Median watch latency", " ms"), ("p99 of watch latency", " ms")],
        (contender, turn) => WatchLoad.RunAsync(contender, turn, seconds: 3));

    private async Task MeasurePodsAsync(Contender[] contenders)
    {
        var clusters = Array.ConvertAll(contenders, one => (Contender: one, Api: one.Connect()));
        foreach (var (_, api) in clusters)
        {
            await Parallel.ForAsync(0, nodeCount, new ParallelOptions { MaxDegreeOfParallelism = 32 },
                async (number, token) => await api.CreateAsync("/api/v1/nodes", $$"""
                    {"metadata":{"name":"n{{number}}",
                    "labels":{"kubernetes.io/hostname":"n{{number}}","topology.kubernetes.io/zone":"z{{number % 3}}"} },
                    "status":{"conditions":[{"type":"Ready","status":"True"}],
                    "capacity":{"cpu":"32","memory":"128Gi","pods":"110"},
                    "allocatable":{"cpu":"32","memory":"128Gi","pods":"110"} } }
                    """, token));
        }

        // Plain pods go first, because their scoring must consider the terms of all pods that are already bound.
        await table.MeasureAsync(
            clusters, warmUpCount: 1,
            [($"Plain pods bound on {nodeCount:N0} nodes", "/s"), ("CPU per plain pod", " µs")],
            (cluster, turn) => BindAsync(cluster, $"p{turn}-", (prefix, at) => ScaleScenario.Pod(prefix, at, false)));
        await table.MeasureAsync(
            clusters, warmUpCount: 0, [("Pods with preferences bound", "/s"), ("CPU per pod with preferences", " µs")],
            (cluster, turn) => BindAsync(cluster, $"c{turn}-", PreferringPod));

        async Task<double[]> BindAsync(
            (Contender Contender, ApiConnection Api) cluster, string name, Func<string, int, string> pod)
        {
            using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(10));
            await WaitUntilIdleAsync(contenders, timeout.Token);
            var before = cluster.Contender.ProcessorTime();
            var clock = Stopwatch.StartNew();
            await ScaleScenario.CreateAndBindAsync(
                cluster.Api, name, podCount, Contender.ClientCount, at => pod(name, at), null, timeout.Token);
            var cpu = cluster.Contender.ProcessorTime() - before;
            return [podCount / clock.Elapsed.TotalSeconds, cpu.TotalMicroseconds / podCount];
        }
    }

    // Apps of three pods, which prefer different hosts and zones.
    private static string PreferringPod(string prefix, int number)
    {
        var labels = $$"""{"app.kubernetes.io/name":"web","app.kubernetes.io/instance":"{{prefix}}{{number / 3}}"}""";
        return $$"""
            {"apiVersion":"v1","kind":"Pod","metadata":{"name":"{{prefix}}{{number}}","labels":{{labels}} },
            "spec":{"affinity":{"podAntiAffinity":{"preferredDuringSchedulingIgnoredDuringExecution":[{"weight":1,
            "podAffinityTerm":{"topologyKey":"kubernetes.io/hostname","labelSelector":{"matchLabels":{{labels}} } } }]}
            },"topologySpreadConstraints":[{"maxSkew":1,"topologyKey":"topology.kubernetes.io/zone",
            "whenUnsatisfiable":"ScheduleAnyway","labelSelector":{"matchLabels":{{labels}} } }],
            "containers":[{"name":"c","image":"busybox","command":["sleep","3600"],
            "resources":{"requests":{{ScaleScenario.RequestsOf(number)}} } }]} }
            """;
    }

    // A scheduler is still writing Events after its last binding, which would slow the other contender's turn.
    private static async Task WaitUntilIdleAsync(Contender[] contenders, CancellationToken cancellationToken)
    {
        double before;
        do
        {
            before = Used();
            await Task.Delay(250, cancellationToken);
        }
        while (Used() - before > 50);

        double Used() => contenders.Sum(one => one.ProcessorTime().TotalMilliseconds);
    }

    private async Task MeasureStoreAsync()
    {
        using Scratch first = new(), second = new();
        await using var ours = await ServedGroup.StartAsync(ServedStore.ControlPlane, 3, first);
        await using var etcd = kubernetes is null ? null : await ServedGroup.StartAsync(ServedStore.Etcd!, 3, second);
        (string, string)[] rows =
            [("Puts on 3 members, against etcd", "/s"), ("Memory of a member under those puts", " MiB")];
        await table.MeasureAsync<ServedGroup>(etcd is null ? [ours] : [ours, etcd], 3, rows, async (group, _) =>
        {
            var (load, _, resident) =
                await ServedLoads.PutAsync(group, await group.LeaderAsync(), Contender.ClientCount, seconds: 4);
            return [load.PerSecond, resident];
        });
    }
}
