using System.Formats.Tar;
using System.Text.Json.Nodes;
using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>Real Kubernetes clients that run in pods and authenticate with their ServiceAccount tokens.</summary>
public sealed class InClusterClientTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Mount = "/var/run/secrets/kubernetes.io/serviceaccount";
    private const string ListSecrets = $"curl -s --cacert {Mount}/ca.crt "
        + $"-H \"Authorization: Bearer $(cat {Mount}/token)\" https://kubernetes.default.svc/api/v1/secrets";

    private readonly MachinePool _pool = new();
    private Kubectl? _kubectl;

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed && _kubectl is not null)
        {
            output.WriteLine(_pool.Output);
            foreach (var command in (string[])["events", "logs scheduler --tail=20", "logs prometheus --tail=20"])
            {
                output.WriteLine(await RunAsync(command));
            }
        }

        await _pool.DisposeAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "in-cluster-clients")]
    public async Task Kube_scheduler_and_Prometheus_keep_working_after_their_first_tokens_expire()
    {
        string[] binaries = [KubernetesTools.Require("kube-scheduler"), KubernetesTools.Require("prometheus")];
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await _pool.StartAsync("usual");

        // Debian images have this absolute symlink on the way to the token.
        _pool.Registry.Add("library/clients", TestImage.Of([],
        [
            TestImage.Binaries("cat", "curl", "sh", "sleep"),
            TestImage.Layer([TestImage.DirectoryEntry("run"), TestImage.DirectoryEntry("var"),
                TestImage.Link(TarEntryType.SymbolicLink, "var/run", "/run"), .. binaries.Select(EntryOf)]),
        ]));
        await _kubectl.OkAsync("apply", "-f", Path.Combine(AppContext.BaseDirectory, "Machines", "in-cluster.yaml"));
        await ScheduleAsync("before");
        await Eventually.BecomesAsync(() => QueryAsync("up"), up => up == "1");
        Assert.Contains("cannot list resource",
            await _kubectl.OkAsync("exec", "prometheus", "-c", "shell", "--", "sh", "-c", ListSecrets));
        output.WriteLine("both clients work with their first tokens");

        string[] pods = ["scheduler", "prometheus"];
        var first = await Task.WhenAll(
            pods.Select(pod => _kubectl.OkAsync("exec", pod, "--", "cat", $"{Mount}/token")));

        // A token is valid for ten minutes.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(15));
        foreach (var token in first)
        {
            await Eventually.BecomesAsync(() => RunAsync($"get --raw /api --token {token}"),
                response => response.Contains("expired"));
        }

        await ScheduleAsync("after");

        // A new node is a new target, so this needs a working watch and a scrape with the new token.
        await _kubectl.OkWithInputAsync("""
            {apiVersion: v1, kind: Node, metadata: {name: new}, status: {addresses: [{type: Hostname, address: new}]}}
            """, "create", "-f", "-");
        await Eventually.BecomesAsync(() => QueryAsync("sum(up)"), up => up == "2");
        Assert.Equal("1", await QueryAsync("min(min_over_time(up%5B3m%5D))"));
        Assert.Equal("0 0 0", await _kubectl.OkAsync(
            ["get", "pods", .. pods, "-o", "jsonpath={.items[*].status.containerStatuses[*].restartCount}"]));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "in-cluster-clients")]
    public async Task A_container_under_containerd_authenticates_with_its_default_token()
    {
        Assert.SkipUnless(TestImage.FindBinary("containerd") is not null && File.Exists("/usr/lib/cni/ptp"),
            "containerd or containernetworking-plugins is not installed");
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await _pool.StartAsync("containerd");
        await _kubectl.OkAsync("run", "client", "--image=tools",
            """--overrides={"spec":{"securityContext":{"runAsUser":101}}}""", "--command", "--", "sh", "-c",
            $"until {ListSecrets}; do sleep 1; done; echo; sleep 1000");
        await Eventually.BecomesAsync(() => RunAsync("logs client"),
            log => log.Contains("system:serviceaccount:default:default"));
    }

    private static TarEntry EntryOf(string binary) =>
        new PaxTarEntry(TarEntryType.RegularFile, $"usr/bin/{Path.GetFileName(binary)}")
        {
            DataStream = new MemoryStream(File.ReadAllBytes(binary)),
            Mode = (UnixFileMode)0x1ed,
        };

    private async Task ScheduleAsync(string pod)
    {
        await _kubectl!.OkAsync("run", pod, "--image=tools", """--overrides={"spec":{"schedulerName":"second"}}""");
        await Eventually.BecomesAsync(() => RunAsync($"get pod {pod} -o jsonpath={{.spec.nodeName}}"),
            node => node == "machine-1");
    }

    /// <returns>The first value, or the response if it has none.</returns>
    private async Task<string> QueryAsync(string query)
    {
        var response = await RunAsync(
            $"get --raw /api/v1/namespaces/default/pods/prometheus:9090/proxy/api/v1/query?query={query}");
        return response.StartsWith('{') && JsonNode.Parse(response).Items("data", "result").FirstOrDefault() is { } row
            ? row["value"]![1].Text() : response;
    }

    private async Task<string> RunAsync(string arguments)
    {
        var result = await _kubectl!.RunAsync(arguments.Split(' '));
        return result.ExitCode == 0 ? result.Output : result.Error;
    }
}
