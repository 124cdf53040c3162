using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Benchmarks.Reclaim;

/// <summary>A server with a preemptible queue for the namespace <c>batch</c>, and an image on loopback.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- reclaim cpu|memory</c>, as root, with nginx
/// and perl installed. Exits with 1 if a target is missed.
/// </remarks>
internal sealed class ReclaimCluster(Scratch scratch, string kubeConfig, ApiConnection api, string image)
{
    /// <summary>A service's <c>GLIBC_TUNABLES</c>. With 4 KiB pages, the faults alone take a second per GiB.</summary>
    public const string HugePages = "glibc.malloc.hugetlb=1";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    public ApiConnection Api => api;

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var port = arguments.Number("port", 21080);
        var seconds = arguments.Number("seconds", 30);

        // Only one such pod fits next to the service, which leaves a seventh of the CPUs for the load generator.
        var batchMilli = arguments.Number("batch-milli", 155 * Environment.ProcessorCount);
        var within = TimeSpan.FromSeconds(arguments.Number("within", 1));
        var resource = arguments.OneOf("cpu", "memory");
        arguments.RejectOthers();
        using var scratch = new Scratch();
        using var registry = new FakeRegistry();
        registry.Add("tools:1",
            TestImage.Of([], [TestImage.Binaries("nginx", "perl"), CpuScenario.Site(port)], TestImage.Gzip));
        var (server, address) = await registry.ServeAsync();
        await using var serving = server;
        await using var group = await ServerGroup.StartAsync(scratch, 1);
        using var api = new ApiConnection(group.Url(0), scratch["seed/pki"], connectSecondsMax: 30);
        await api.CreateAsync("/apis/controlplane.dev/v1/queues",
            """{"metadata":{"name":"batch"},"spec":{"tier":"preemptible"}}""", default);
        await api.CreateAsync("/api/v1/namespaces",
            """{"metadata":{"name":"batch","labels":{"controlplane.dev/queue":"batch"}}}""", default);
        var cluster = new ReclaimCluster(scratch, group.KubeConfig(0), api, $"{address}/tools:1");
        var isMet = resource == "cpu" ? await new CpuScenario(cluster, port, seconds, batchMilli).RunAsync()
            : await MemoryScenario.RunAsync(cluster, port, within);
        return isMet ? 0 : 1;
    }

    /// <summary>Sends a request on a new connection, and returns the size of the response.</summary>
    public static int Exchange(int port, ReadOnlySpan<byte> request)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.ReceiveTimeout = 30_000;
        socket.Connect(IPAddress.Loopback, port);
        socket.Send(request);
        Span<byte> buffer = stackalloc byte[32 << 10];
        var size = 0;
        while (socket.Receive(buffer) is > 0 and var count) size += count;
        return size;
    }

    public static bool IsBorrowing(Pod pod) => Reclaiming.IsRevocable(pod) && pod.Status.Phase == "Running";

    public CappedNode StartNode(string name, int limitMebibytes) =>
        new(name, scratch[name], kubeConfig, limitMebibytes);

    /// <summary>Starts a regular pod with the node's name.</summary>
    /// <param name="requests">A JSON object.</param>
    public async Task StartServiceAsync(CappedNode node, string requests, params string[] command)
    {
        var spec = SpecOf(node, $$"""{"requests":{{requests}} }""", command, HugePages);
        await api.CreateAsync(
            "/api/v1/namespaces/default/pods", $$"""{"metadata":{"name":"{{node.Name}}"},"spec":{{spec}} }""", default);
        await UntilAsync(node, "the service runs", pods => pods.Exists(pod => pod.Status.Phase == "Running"));
    }

    /// <summary>Runs one batch pod until it finishes.</summary>
    public async Task<Pod> RunBatchPodAsync(CappedNode node, string limits, string perl)
    {
        await api.CreateAsync("/api/v1/namespaces/batch/pods",
            $$"""{"metadata":{"name":"{{node.Name}}"},"spec":{{BatchSpecOf(node, limits, perl)}} }""", default);
        var pods = await UntilAsync(node, "the batch pod finishes", all => all.Exists(pod => pod.IsFinished));
        return pods.Single(pod => pod.IsFinished);
    }

    /// <summary>Creates a Job with the node's name, which has more work than fits and no retries.</summary>
    /// <param name="limits">A JSON object. The requests are the same.</param>
    public Task SubmitBatchAsync(CappedNode node, string limits, string perl) =>
        api.CreateAsync("/apis/batch/v1/namespaces/batch/jobs", $$"""
            {"metadata":{"name":"{{node.Name}}"},"spec":{"parallelism":10,"completions":10000,"backoffLimit":0,
            "template":{"spec":{{BatchSpecOf(node, limits, perl)}} } } }
            """, default);

    public async Task<List<Pod>> PodsOnAsync(CappedNode node)
    {
        using var list = await api.GetAsync($"/api/v1/pods?fieldSelector=spec.nodeName={node.Name}", default);
        var items = list.RootElement.GetProperty("items").EnumerateArray();
        return [.. items.Select(pod => pod.Deserialize(Pod.TypeInfo)!)];
    }

    public async Task<List<Pod>> UntilAsync(CappedNode node, string what, Func<List<Pod>, bool> holds)
    {
        using var timeout = new CancellationTokenSource(WaitTimeout);
        while (true)
        {
            var pods = await PodsOnAsync(node);
            if (holds(pods)) return pods;
            if (timeout.IsCancellationRequested)
            {
                var states = pods.Select(pod => $"{pod.Metadata.Name}: {pod.Status.Phase} {pod.Status.Message}\n");
                throw new TimeoutException($"{node.Name}: waited until {what}\n{string.Concat(states)}{node.Output}");
            }

            await Task.Delay(500);
        }
    }

    private string BatchSpecOf(CappedNode node, string limits, string perl) =>
        SpecOf(node, $$"""{"limits":{{limits}} }""", ["perl", "-e", perl]);

    private string SpecOf(CappedNode node, string resources, string[] command, string tunables = "") => $$"""
        {"restartPolicy":"Never","hostNetwork":true,"automountServiceAccountToken":false,
        "nodeSelector":{"kubernetes.io/hostname":"{{node.Name}}"},"containers":[
        {"name":"c","image":"{{image}}","env":[{"name":"GLIBC_TUNABLES","value":"{{tunables}}"}],
        "resources":{{resources}},"command":{{JsonSerializer.Serialize(command)}} }]}
        """;
}
