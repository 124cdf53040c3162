using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>One team tries to exhaust three servers with 1 GiB each, while another team deploys.</summary>
public sealed class OverloadTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Greedy = "/api/v1/namespaces/greedy";
    private const string Deployments = "/apis/apps/v1/namespaces/blog/deployments";

    private static readonly bool IsV2 = File.Exists($"{ControlGroup.HostRoot}/cgroup.controllers");

    private readonly Scratch _scratch = new();
    private readonly string[] _cgroups = [.. Enumerable.Range(0, 3)
        .Select(_ => Path.Combine(ControlGroup.HostRoot, IsV2 ? "" : "memory", $"overload-{Guid.NewGuid():n}"))];

    private ServerGroup? _servers;
    private int _replicas;

    private ServerGroup Servers => _servers!;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_servers is not null) await _servers.DisposeAsync();
        foreach (var cgroup in _cgroups.Where(Directory.Exists)) Directory.Delete(cgroup);
        _scratch.Dispose();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "overload")]
    public async Task No_team_can_stop_the_servers()
    {
        // An idle server compacts its heap only after 100 MB of garbage, which heartbeats take minutes to produce.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));
        await StartAsync();
        using var admin = new JsonCluster(Servers.KubeConfig(0));
        using var member = await AddUserAsync("member", "edit", "greedy");
        using var viewer = await AddUserAsync("viewer", "view", "greedy");
        await RunAsync("user", "add", "other", "--role", "edit", "--namespace", "blog");
        using var other = new JsonCluster(_scratch["other.kubeconfig"]);
        await other.CreateAsync(Deployments, """
            metadata: {name: web}
            spec:
              selector: {matchLabels: {app: web}}
              template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
            """);
        await ScaleAsync(other);

        // The first status starts caches that stay.
        await RunAsync("status");
        var before = Report("at the start");

        await FillAsync(member, other, "configmaps", ConfigMap(200_000), 10_000);
        await RequireNamedAsync();
        await RestartEachAsync(other);
        (await member.DeleteAsync($"{Greedy}/configmaps?labelSelector=fill")).EnsureSuccessStatusCode();

        // Twice the quota, so the older ones must expire.
        await FillAsync(member, other, "events", $$"""
            {"metadata":{"generateName":"e-"},"involvedObject":{"namespace":"greedy"},
             "message":"{{new string('a', 50_000)}}"}
            """, 5000);
        await FillAsync(member, other, "configmaps", ConfigMap(1), 100_000);
        await WatchAsync(viewer, other);
        await RestartEachAsync(other);
        await RequireNamedAsync();
        Assert.DoesNotContain("greedy", await RunAsync("status", "--kubeconfig", _scratch["other.kubeconfig"]));

        await admin.DeleteAsync(Greedy);
        await admin.UntilAsync(Greedy, found => found is null);
        await ScaleAsync(other);
        Report("after the deletion");
        await Eventually.UntilAsync(() => PrivateMiB().Sum() <= before * 1.2,
            () => $"the servers had {before} MiB, and keep {string.Join(" + ", PrivateMiB())}");
    }

    private static string ConfigMap(int size) =>
        $$$"""{"metadata":{"generateName":"m-","labels":{"fill":"1"}},"data":{"a":"{{{new string('a', size)}}}"}}""";

    private async Task StartAsync()
    {
        foreach (var cgroup in _cgroups)
        {
            Directory.CreateDirectory(cgroup);
            await File.WriteAllTextAsync(Path.Combine(cgroup, IsV2 ? "memory.max" : "memory.limit_in_bytes"), "1G");
        }

        // Deleted objects stay in memory until they are compacted.
        _servers = await ServerGroup.StartInCgroupsAsync(
            _scratch, _cgroups, "--history", "20s", "--election-timeout", "4s");
        _servers.StartAgent(0, "--simulated-nodes", "2");
        using var admin = new JsonCluster(Servers.KubeConfig(0));
        foreach (var name in (string[])["greedy", "blog"])
        {
            await admin.CreateAsync("/api/v1/namespaces", $"metadata: {{name: {name}}}");
        }
    }

    // Writes until the first rejection, or the limit.
    private async Task FillAsync(HttpClient member, JsonCluster other, string kind, string body, int countMax)
    {
        var count = 0;
        var filling = Task.WhenAll(Enumerable.Range(0, 32).Select(async _ =>
        {
            while (Interlocked.Increment(ref count) <= countMax)
            {
                using var content = new StringContent(body, Encoding.UTF8, "application/json");
                using var response = await member.PostAsync($"{Greedy}/{kind}", content);
                if (response.StatusCode == HttpStatusCode.InsufficientStorage) return;
                Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
            }
        }));
        await ScaleAsync(other);
        await filling;
        await ScaleAsync(other);
        Report($"after {count} writes of {body.Length} bytes to {kind}");
    }

    private async Task WatchAsync(HttpClient viewer, JsonCluster other)
    {
        var open = new ConcurrentBag<HttpResponseMessage>();
        await Parallel.ForAsync(0, 100_000, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (_, stop) =>
        {
            var response = await viewer.GetAsync(
                "/apis/batch/v1/namespaces/greedy/jobs?watch=1", HttpCompletionOption.ResponseHeadersRead, stop);
            if (response.IsSuccessStatusCode)
            {
                open.Add(response);
                return;
            }

            Assert.Equal(HttpStatusCode.TooManyRequests, response.StatusCode);
            response.Dispose();
        });
        await ScaleAsync(other);
        Report($"with {open.Count} watches");
        Assert.InRange(open.Count, 2000, 3000);
        foreach (var watch in open) watch.Dispose();
    }

    private async Task ScaleAsync(JsonCluster other)
    {
        var replicas = ++_replicas;
        await other.PatchAsync($"{Deployments}/web", $"spec: {{replicas: {replicas}}}");
        await other.UntilAsync($"{Deployments}/web", found => found.Number("status", "readyReplicas") == replicas);
    }

    private async Task RestartEachAsync(JsonCluster other)
    {
        for (var index = 0; index < Servers.Count; index++)
        {
            Assert.True(Servers.IsRunning(index), Servers.Server(index).Output);
            await Servers.KillAsync(index);
            Servers.Start(index);
            await Servers.Server(index).WaitForLineAsync("Ready: ");
        }

        await Servers.LeaderAsync();
        await other.UntilAsync($"{Deployments}/web", found => found is not null);
        await ScaleAsync(other);
        Report("after the restarts");
    }

    private Task<string> RequireNamedAsync() => Eventually.BecomesAsync(() => RunAsync("status"),
        status => Regex.IsMatch(status, "namespace greedy.*share of the store, most of it for configmaps"));

    private async Task<HttpClient> AddUserAsync(string name, string role, string @namespace)
    {
        await RunAsync("user", "add", name, "--role", role, "--namespace", @namespace);
        var kubeconfig = await File.ReadAllTextAsync(_scratch[$"{name}.kubeconfig"]);
        var handler = new SocketsHttpHandler { EnableMultipleHttp2Connections = true };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        return new HttpClient(handler)
        {
            BaseAddress = new Uri(Servers.Url(1)),
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultRequestHeaders =
            {
                Authorization = new("Bearer", Regex.Match(kubeconfig, @"token: ""?([^\s""]+)").Groups[1].Value),
            },
            Timeout = TestTimeout.Value,
        };
    }

    private async Task<string> RunAsync(params string[] arguments)
    {
        Dictionary<string, string> environment = new() { ["KUBECONFIG"] = Servers.KubeConfig(0) };
        var directory = _scratch.DirectoryPath;
        return $"{await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, directory, environment, arguments)}";
    }

    private long Report(string when)
    {
        for (var index = 0; index < Servers.Count; index++)
        {
            Assert.True(Servers.IsRunning(index), Servers.Server(index).Output);
        }

        var sizes = PrivateMiB();
        output.WriteLine($"{DateTime.UtcNow:T} {when}: {string.Join(", ", sizes)} MiB");
        return sizes.Sum();
    }

    private List<long> PrivateMiB() =>
    [
        .. from index in Enumerable.Range(0, Servers.Count)
           let status = File.ReadAllText($"/proc/{Servers.Server(index).Id}/status")
           select long.Parse(Regex.Match(status, @"RssAnon:\s+(\d+)").Groups[1].Value) >> 10,
    ];
}
