using System.Diagnostics;
using System.Formats.Tar;
using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Runs as a user with <c>edit</c>, in namespaces with a quota and <c>restricted</c>, on dash.</summary>
public sealed class AppLifeTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Serve = "web: busybox httpd -f -p $PORT";

    private readonly MachinePool _pool = new() { NodeGracePeriod = "120s" };

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    [SlowFact]
    public async Task No_request_fails_in_the_first_week_of_an_app()
    {
        var (node, cli) = await CopyNodeAsync();

        // The image's npm starts a package source on the build pod's loopback.
        var npm = TestImage.Text("bin/npm", "#!/bin/sh\nbusybox httpd -p 127.0.0.1:4873 -h /srv >/dev/null 2>&1\n"
            + $"exec node {cli} --registry http://127.0.0.1:4873 \"$@\"");
        npm.Mode = (UnixFileMode)0b111_101_101;
        var package = TestImage.Text("srv/greeting.tgz", "");
        package.DataStream = new MemoryStream(TestImage.Gzip(TestImage.Layer(
            TestImage.Text("package/package.json", """{"name": "greeting", "version": "1.0.0"}"""),
            TestImage.Text("package/index.js", "module.exports = 'hello'"))));
        var kubectl = await StartAsync(3, node, TestImage.Layer(npm, package));
        var proxy = new IPEndPoint(IPAddress.Parse(_pool.AddressOf(1)), 443);
        await using var ca = await Pebble.StartAsync(_pool.Scratch, new(proxy.Address, 80));
        using var admin = new JsonCluster(_pool.KubeConfig);
        await ca.ConfigureAsync(admin);

        Write("package.json", """{"dependencies": {"greeting": "http://127.0.0.1:4873/greeting.tgz"}}""");
        Write("Procfile", "web: cd /app && MODE=web node app.js\nconsole: node");
        Write("Appfile.yaml", "{from: controlplane.internal/production/base, hosts: [shop.test], "
            + "processes: {web: {replicas: 2, health: /, drain: 3s}, console: {replicas: 0}}}");
        await RunAsync("image push base.tar -n production");
        await RunAsync("app config set -a shop COLOR=red");
        var clock = Stopwatch.StartNew();
        Assert.Contains("added 1 package", await DeployAsync("1"));
        var first = clock.Elapsed;
        var serial = await NewSerialAsync("shop.test", null);

        using var done = new CancellationTokenSource();
        var requests = 0;
        var isTiming = true;
        var load = LoadAsync();
        await using var logs = Start("app logs -a shop -f");
        Assert.Equal("hello 1 red", await FetchAsync("shop.test", ca));
        clock.Restart();
        Assert.Matches("(?s)Deployed: https://shop.test/.*added 1 package", await DeployAsync("2"));
        output.WriteLine($"first deploy: {first.TotalSeconds:F1} s; second: {clock.Elapsed.TotalSeconds:F1} s");
        isTiming = false;
        await RunAsync("app config set -a shop COLOR=blue");
        Assert.Equal("hello 2 blue", await FetchAsync("shop.test", ca));
        await logs.WaitForLineAsync("| drained 2");

        Assert.Contains("https://shop.test/", await RunAsync("app list"));
        var reachable = await ReachableAsync();
        Assert.Contains("Rolled back", await DeployAsync("require('left-pad')", exitCode: 1));
        Assert.Equal(reachable, await ReachableAsync());
        Assert.Contains("Released v4\nChanged variable COLOR", await RunAsync("app rollback -a shop"));
        Assert.Equal("hello 2 red", await FetchAsync("shop.test", ca));
        var oneOff = await FinishAsync("app run -a shop -- node -p process.exitCode=7,process.env.COLOR", 7);
        Assert.Equal("red\n", oneOff.Output);

        await RunAsync("app config set -a shop -n production COLOR=gold");
        Assert.Contains("another namespace", await RunAsync("app promote -a shop --to production --host shop.test", 1));
        await RunAsync("app promote -a shop --to production --host live.test");
        await NewSerialAsync("live.test", null);
        Assert.Equal("hello 2 gold", await FetchAsync("live.test", ca));
        await kubectl.OkAsync("annotate", "ingress/shop", "controlplane.dev/renew-certificate=1");
        await NewSerialAsync("shop.test", serial);
        await done.CancelAsync();
        await load;
        output.WriteLine($"{requests} requests");
        Assert.True(requests > 50, $"only {requests} requests");
        Assert.Equal(["dana: Roll back to v2", "dana: Set COLOR", "dana: Deploy", "dana: Deploy"],
            JsonNode.Parse(await RunAsync("app releases -a shop -o json")).Items("items")
                .Select(release => $"{release["user"]}: {release["description"]}"));

        Task<string> DeployAsync(string version, int exitCode = 0)
        {
            Write("app.js", $$"""
                const version = {{version}}, page = [require('greeting'), version, process.env.COLOR].join(' ');
                require('http').createServer((_, response) => response.end(page)).listen(process.env.PORT);
                process.on('SIGTERM', () => setTimeout(() => process.exit(console.log('drained', version)), 500));
                """);
            return RunAsync("deploy shop", exitCode);
        }

        async Task<string> ReachableAsync() => await kubectl.OkAsync("get", "replicasets,secrets", "-o", "name")
            + await kubectl.OkAsync("get", "imagetag/shop.latest", "-o", "jsonpath={.spec.digest}");

        Task<string?> NewSerialAsync(string host, string? old) =>
            Eventually.BecomesAsync(() => ca.SerialAsync(proxy, host), now => now is not null && now != old);

        async Task LoadAsync()
        {
            // Back-to-back TLS handshakes occupy a core, so there are pauses while the second deploy is timed.
            await Eventually.BecomesAsync(RequestAsync, _ => !isTiming);
            while (!done.IsCancellationRequested) await RequestAsync();
        }

        async Task<int> RequestAsync()
        {
            Assert.StartsWith("hello", await FetchAsync("shop.test", ca));
            return ++requests;
        }
    }

    [SlowFact]
    public async Task A_broken_version_gets_no_request_and_no_process_runs_beside_its_successor()
    {
        var kubectl = await StartAsync(1);
        using var admin = new JsonCluster(_pool.KubeConfig);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Host = "shop.test";
        Task<string> PageAsync() => http.GetStringAsync($"http://{_pool.AddressOf(1)}/", Stop);
        const string Worker = "clock: trap 'sleep 1; exit' TERM; sleep 1000 & wait";
        const string Check = "[ $HTTP_HOST = shop.test ] || exit";
        Directory.CreateDirectory(_pool.Scratch["shop/cgi-bin"]);
        Write("Appfile.yaml", "{from: ../base.tar, processes: {web: {drain: 3s}}}");
        await DeployAsync($"{Serve}\n{Worker}", $"{Check}; respond 200 one", 0, " --host shop.test");

        using var done = new CancellationTokenSource();
        var load = WatchAsync();
        Assert.Matches(@"GET / for shop.test returned 500.*\n  no table\n(?s:.*)Rolled back",
            await DeployAsync($"{Serve}\n{Worker}", "respond 500 'no table'", 1));
        await done.CancelAsync();
        Assert.Equal(["one, 1 clocks"], (await load).Except(["one, 0 clocks"]));
        Assert.Contains("Added host www.shop.test", await RunAsync("app domains add -a shop www.shop.test"));
        Assert.Equal("shop.test\nwww.shop.test\n", await RunAsync("app domains list -a shop"));
        await Eventually.BecomesAsync(() => RunAsync("app status -a shop"),
            status => Regex.IsMatch(status, @"\n[1-9]\d* in 5 min +0 +\d+ ms median"));

        // Like an embedded database, this version cannot start while another one has the volume.
        const string Locking = "web: mkdir /data/lock || exit 7; trap 'rm -r /data/lock; exit' TERM; "
            + "busybox httpd -f -p $PORT & wait";
        Write("Appfile.yaml", "{from: ../base.tar, processes: {web: {volumes: {data: {path: /data}}}}}");
        await DeployAsync(Locking, "respond 200 two", 0);
        const string LateCrash = "web: busybox httpd -p $PORT; sleep 2; echo missing module; exit 1";
        Assert.Matches(@"missing module\nRolled back", await DeployAsync(LateCrash, "sleep 99", 1));
        Assert.Equal("two", await PageAsync());
        var pod = await WebPodAsync();
        Assert.Contains("Restarted", await RunAsync("app restart -a shop"));
        Assert.NotEqual(pod, await WebPodAsync());
        Assert.Equal("two", await PageAsync());

        Task<string> WebPodAsync() => kubectl.OkAsync("get", "pods", "-l", "controlplane.dev/process=web", "-o=name");

        Task<string> DeployAsync(string procfile, string page, int exitCode, string flags = "")
        {
            Write("Procfile", procfile);
            Write("cgi-bin/index.cgi",
                $"#!/bin/sh\nrespond() {{ printf 'HTTP/1.0 %s X\\r\\n\\r\\n%s' $1 \"$2\"; }}\n{page}");
            File.SetUnixFileMode(_pool.Scratch["shop/cgi-bin/index.cgi"], (UnixFileMode)0b111_101_101);
            return RunAsync($"deploy shop{flags}", exitCode);
        }

        // Any failed request throws.
        async Task<HashSet<string>> WatchAsync()
        {
            const string Clocks = "/api/v1/namespaces/staging/pods?labelSelector=controlplane.dev/process=clock";
            var seen = new HashSet<string>();
            await Eventually.BecomesAsync(async () =>
            {
                var pods = (await admin.FindAsync(Clocks)).Items("items");
                var count = pods.Count(one => one.Text("status", "phase") == "Running");
                return seen.Add($"{await PageAsync()}, {count} clocks");
            }, _ => done.IsCancellationRequested);
            return seen;
        }
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "registry")]
    public async Task Concurrent_and_killed_clients_leave_one_whole_release()
    {
        var kubectl = await StartAsync(1);
        Write("Procfile", $"{Serve}\nworker: sleep 1000");
        Write("Appfile.yaml",
            "{from: ../base.tar, processes: {web: {drain: 3s}, run: {volumes: {data: {path: /data}}}}}");
        await RunAsync("deploy shop --host shop.test");
        Assert.Contains("already serves", await RunAsync("deploy shop --name other --host shop.test", 1));
        await Task.WhenAll(RunAsync("app config set -a shop A=1"), RunAsync("app config set -a shop B=2"));
        Assert.Equal("A=1\nB=2\n", await RunAsync("app config get -a shop"));

        await Task.WhenAll(RunAsync("deploy shop --port 8001"), RunAsync("deploy shop --port 8002"));
        Assert.Equal(JsonNode.Parse(await RunAsync("app releases -a shop -o json"))!["items"]![0]!["port"]!.ToString(),
            await kubectl.OkAsync("get", "deployment/shop-web", "-o", "jsonpath={..containerPort}"));

        Task<string> SpecsAsync() =>
            kubectl.OkAsync("get", "deployments,replicasets", "-o", "jsonpath={.items[*].spec}");
        var before = await SpecsAsync();
        Write("Procfile", "web: sleep 1000\nworker: sleep 999\nextra: sleep 999");
        await using var client = Start("deploy shop");
        await client.WaitForLineAsync("web: rolling out");
        client.KillHard();
        Assert.NotEqual(before, await SpecsAsync());
        await RunAsync("app run -a shop -- mkdir /data/kept");
        Assert.Equal("kept\n", (await FinishAsync("app run -a shop -- busybox ls /data")).Output);
        Assert.Contains("Rolled back", await RunAsync("app abort -a shop"));
        await Eventually.BecomesAsync(SpecsAsync, now => now == before);
        await using var killed = Start("app config unset -a shop A");
        await killed.WaitForLineAsync("worker: rolling out");
        killed.KillHard();
        await Eventually.BecomesAsync(() => RunAsync("app config get -a shop"), now => now == "B=2\n");

        await kubectl.OkAsync("set", "selector", "service/shop", "app=other");
        Assert.Contains("does not serve it", await RunAsync("app rollback -a shop", 1));
        Assert.Contains("Destroyed", await RunAsync("app destroy -a shop --confirm shop"));
    }

    private async Task<Kubectl> StartAsync(int nodes, params byte[][] layers)
    {
        var links = ((string[])["sleep", "mkdir", "rm", "mv", "tar", "sh"]).Select(name => TestImage.Link(
            TarEntryType.SymbolicLink, $"bin/{name}", TestImage.FindBinary(name == "sh" ? "dash" : "busybox")!));
        TestImage.Of([], [TestImage.Binaries("busybox", "dash", "tar"), TestImage.Layer([.. links]), .. layers],
            TestImage.Gzip).Save(_pool.Scratch["base.tar"], "base");
        Directory.CreateDirectory(_pool.Scratch["shop"]);
        await _pool.StartAsync([.. Enumerable.Repeat("usual", nodes)]);
        var admin = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await admin.OkAsync("label", "node", "machine-1", "controlplane.dev/ingress=true");
        foreach (var name in (string[])["production", "staging"])
        {
            await admin.OkAsync("create", "namespace", name);
            await admin.OkAsync("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted");
            await admin.OkAsync("create", "quota", "team", "-n", name, "--hard=requests.cpu=1,requests.memory=2Gi");
            await RunAsync($"user add dana --role edit -n {name} -o {name}.kubeconfig", kubeconfig: _pool.KubeConfig);
        }

        return await Kubectl.FindAsync(Kubectl.Newest, _pool.Scratch["staging.kubeconfig"], _pool.Scratch);
    }

    // Returns a layer with this host's Node.js and npm, and npm's path. Debian's packages need /usr/share/nodejs.
    private async Task<(byte[] Layer, string Npm)> CopyNodeAsync()
    {
        var result = await BinaryProcess.RunAsync("sh", _pool.Scratch.DirectoryPath, null, ["-ec", """
            node=$(command -v node) && npm=$(command -v npm) || exit 9
            npm=$(realpath $npm); modules=${npm%/bin/*}; printf %s $npm
            case $npm in /usr/share/nodejs/*) modules=/usr/share/nodejs; esac
            mkdir -p node/bin; ln -s $node node/bin/node
            tar chf layer.tar $(ldd $node | grep -o '/[^ ]*') -C node bin/node; tar rf layer.tar $modules
            """]);
        Assert.SkipWhen(result.ExitCode == 9, "node or npm is not installed");
        Assert.True(result.ExitCode == 0, $"{result}");
        return (await File.ReadAllBytesAsync(_pool.Scratch["layer.tar"], Stop), result.Output.Trim());
    }

    private async Task<string> FetchAsync(string host, Pebble ca)
    {
        using var http = new HttpClient(
            new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = ca.Trust } });
        http.DefaultRequestHeaders.Host = host;
        return await http.GetStringAsync($"https://{_pool.AddressOf(1)}/", Stop);
    }

    private void Write(string file, string content) => File.WriteAllText(_pool.Scratch[$"shop/{file}"], content);

    private BinaryProcess Start(string command) => BinaryProcess.Start(
        _pool.Scratch.DirectoryPath, [.. command.Split(' '), "--kubeconfig", "staging.kubeconfig"]);

    private async Task<string> RunAsync(string command, int exitCode = 0, string kubeconfig = "staging.kubeconfig")
    {
        var result = await FinishAsync(command, exitCode, kubeconfig);
        return result.Output + result.Error;
    }

    // For exact comparisons: a slow step adds a line of progress to stderr.
    private async Task<Finished> FinishAsync(string command, int exitCode = 0, string kubeconfig = "staging.kubeconfig")
    {
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _pool.Scratch.DirectoryPath,
            new Dictionary<string, string> { ["KUBECONFIG"] = kubeconfig }, command.Split(' '));
        output.WriteLine($"{command}: {result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result;
    }
}
