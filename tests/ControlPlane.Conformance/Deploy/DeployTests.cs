using System.Text.Json.Nodes;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed class DeployTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Serve = "web: busybox httpd -f -p $PORT";
    private const string Crash = "echo no database; exit 3";

    private readonly MachinePool _pool = new();

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_pool.Output);
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task No_request_fails_across_good_and_broken_versions_and_the_loss_of_the_leader()
    {
        _pool.ServerCount = 3;
        var kubectl = await StartAsync("usual", "usual", "usual");
        await kubectl.OkAsync("label", "node", "machine-1", "controlplane.dev/ingress=true");
        Assert.Contains("Deployed: http://shop.example/", await DeployAsync(0, "1", Serve, "--host", "shop.example"));
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new($"http://{_pool.AddressOf(1)}"),
            DefaultRequestHeaders = { Host = "shop.example" },
            Timeout = TestTimeout.Value,
        };
        Task<string> FetchAsync() => http.GetStringAsync("/", TestContext.Current.CancellationToken);
        Assert.Equal("1", await FetchAsync());
        await kubectl.OkAsync("scale", "deployment/shop-web", "--replicas=3");

        using var done = new CancellationTokenSource();
        var pages = new List<string>();
        var load = LoadAsync();
        await UpgradeAndBreakAsync("2");
        var members = JsonNode.Parse((await RunAsync("member", "list", "-o", "json")).Output).Items("members");
        _pool.Servers[members.Single(member => member.Text("role") == "leader").Text("name")].KillHard();
        await UpgradeAndBreakAsync("4");
        await done.CancelAsync();
        await load;
        output.WriteLine($"{pages.Count} requests");
        Assert.Equal(["1", "2", "4"], pages.Distinct());
        Assert.True(pages.Count > 200, $"only {pages.Count} requests");

        // Any failed request throws.
        async Task LoadAsync()
        {
            while (!done.IsCancellationRequested) pages.Add(await FetchAsync());
        }

        async Task UpgradeAndBreakAsync(string page)
        {
            Assert.Contains("web: 3 ready", await DeployAsync(0, page, Serve));
            var report = await DeployAsync(1, "broken", $"web: {Crash}");
            Assert.Matches(@"exited with code 3\n.*\n  no database\nRolled back", report);
            Assert.Equal(page, await FetchAsync());
        }
    }

    [SlowFact]
    public async Task An_app_is_rolled_back_from_its_page_and_forward_again()
    {
        _pool.ServerFlags = " --dashboard-listen 127.0.0.1:0";
        var kubectl = await StartAsync("usual");
        await kubectl.OkAsync("label", "node", "machine-1", "controlplane.dev/ingress=true");
        const string Procfile = $"{Serve}\nworker: echo '<x-injected>' serves $(cat index.html); sleep 1000";
        await DeployAsync(0, "one", Procfile, "--host", "shop.example");
        await DeployAsync(0, "two", Procfile);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Host = "shop.example";

        await using var browser = await Browser.OpenAsync(_pool.Servers["s"], _pool.Scratch);
        await browser.DoAsync("see Problems", "press 2", "at /apps", "see http://shop.example/", "see 2 of 2",
            "inspect", "picture apps", "follow #apps .name a", "see serves two", "see ms p95", "see Variables",
            "inspect");
        foreach (var (release, page) in new[] { ("v1", "one"), ("v2", "two") })
        {
            await browser.DoAsync($"click Roll back to {release}", $"see app rollback -n default -a shop {release}",
                "follow #go", $"see Done: Roll back to {release}", $"see serves {page}");

            // The rollout ends when the old pod is deleted, and the proxy learns of that later. No request may fail.
            await Eventually.BecomesAsync(
                () => http.GetStringAsync($"http://{_pool.AddressOf(1)}"), served => served == page);
            Assert.EndsWith(await kubectl.OkAsync("get", "imagetag/shop.latest", "-o", "jsonpath={.spec.digest}"),
                await kubectl.OkAsync("get", "deployment/shop-web", "-o", "jsonpath={..image}"));
        }

        await browser.DoAsync("see shop v4", "picture app");
        Assert.Matches("4 +Roll back to v2", (await RunAsync("app", "releases", "-a", "shop")).Output);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "registry")]
    public async Task On_containerd_every_kind_of_failure_is_explained_and_keeps_the_running_version()
    {
        Assert.SkipWhen(TestImage.FindBinary("containerd") is null, "containerd is not installed");
        var kubectl = await StartAsync("containerd");
        Assert.Contains("No previous version", await DeployAsync(1, "0", $"web: {Crash}"));
        Assert.Contains("kubectl label node", await DeployAsync(0, "1", $"{Serve}\nworker: sleep 1000"));
        Task<string> TemplatesAsync() =>
            kubectl.OkAsync("get", "deployments", "-o", "jsonpath={.items[*].spec.template}");
        var before = await TemplatesAsync();
        Assert.Contains("no database\nNothing was rolled out", await DeployAsync(1, "2", $"{Serve}\nrelease: {Crash}"));
        Assert.Contains("zeta failed", await DeployAsync(1, "3", $"{Serve}\nworker: sleep 999\nzeta: {Crash}"));
        Assert.Contains("listen on 0.0.0.0:$PORT", await DeployAsync(1, "4", "web: sleep 1000", "--timeout", "10s"));
        Assert.Contains("choose another --name", await DeployAsync(1, "5", Serve, "--name", "kubernetes"));
        Assert.Contains("spec.hosts[0]", await DeployAsync(1, "6", Serve, "--host", "not a host"));
        Assert.Equal(before, await TemplatesAsync());

        Assert.Matches("Deleted .*shop-worker", await DeployAsync(0, "7", $"{Serve}\nrelease: cat index.html"));
        var objects = await RunAsync("deploy", "shop", "--from", "base.tar", "--name", "copy", "--dry-run");
        await kubectl.OkWithInputAsync(objects.Output, "create", "--dry-run=server", "--validate=strict", "-f", "-");
        Assert.DoesNotContain("copy", await kubectl.OkAsync("get", "imagetags,deployments,services,ingresses"));

        await kubectl.OkAsync("delete", "configmaps", "-l", "controlplane.dev/release");
        await kubectl.OkAsync("annotate", "--overwrite", "deployment/shop-web",
            "controlplane.dev/deploy-from=controlplane.internal/other/private");
        Assert.Contains("other/private: specify --from again", (await RunAsync("deploy", "shop")).Error);
    }

    private async Task<Kubectl> StartAsync(params string[] machines)
    {
        BusyBoxImage.Build().Save(_pool.Scratch["base.tar"], "busybox");
        Directory.CreateDirectory(_pool.Scratch["shop"]);
        await _pool.StartAsync(machines);
        return await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
    }

    private async Task<string> DeployAsync(int exitCode, string page, string procfile, params string[] flags)
    {
        File.WriteAllText(_pool.Scratch["shop/index.html"], page);
        File.WriteAllText(_pool.Scratch["shop/Procfile"], procfile);
        var result = await RunAsync(["deploy", "shop", "--from", "base.tar", .. flags]);
        output.WriteLine($"{result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result.Output + result.Error;
    }

    private Task<Finished> RunAsync(params string[] command) => BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
        _pool.Scratch.DirectoryPath, null, [.. command, "--kubeconfig", _pool.KubeConfig]);
}
