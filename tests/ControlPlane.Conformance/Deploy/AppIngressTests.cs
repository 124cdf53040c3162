using System.Diagnostics;
using System.Formats.Tar;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>What the visitors of an app see, whose owner has only the role <c>edit</c>.</summary>
public sealed class AppIngressTests(ITestOutputHelper output) : IAsyncDisposable
{
    // Like Express by default, it has no SIGTERM handler, and exits on an exception in a callback.
    private const string Server = """
        const id = Math.random();
        require('http').createServer((request, response) => setTimeout(() => {
          if (request.url == '/fatal') throw new Error('fatal');
          response.end(request.url == '/id' ? `${id}` : 'page');
        }, request.method == 'POST' ? 10000 : 0)).listen(process.env.PORT);
        """;

    private readonly MachinePool _pool = new() { NodeGracePeriod = "120s" };

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    [SlowFact]
    public async Task Releases_cut_no_request_and_a_fatal_one_leaves_a_replica()
    {
        await DeployAsync("{}");
        var posts = new List<Task<string>>();
        var releases = ReleaseAsync();
        var clock = Stopwatch.StartNew();
        await Eventually.BecomesAsync(() =>
        {
            if (posts.Count <= clock.Elapsed.TotalSeconds) posts.Add(VisitAsync("/", method: "POST"));
            return Task.FromResult(releases.IsCompleted);
        }, isDone => isDone);
        await releases;
        await RunAsync("app scale -a shop web=3");
        var cutCount = (await Task.WhenAll(posts)).Count(response => response != "200 page");

        HashSet<string> replicas = [];
        await Eventually.BecomesAsync(async () => replicas.Add(await VisitAsync("/id")), _ => replicas.Count == 3);
        Assert.StartsWith("502", await VisitAsync("/fatal"));
        var hasSurvivor = false;
        for (var i = 0; i < 6; i++) hasSurvivor |= replicas.Contains(await VisitAsync("/id"));
        Assert.True(cutCount == 0 && hasSurvivor, $"{cutCount} of {posts.Count} POSTs failed; survivor: {hasSurvivor}");

        async Task ReleaseAsync()
        {
            for (var i = 0; i < 3; i++) await RunAsync($"app config set -a shop N={i}");
        }
    }

    [SlowFact]
    public async Task Rules_protect_an_app_through_its_releases()
    {
        var admin = await DeployAsync("{drain: 1s}");
        var printed = await RunAsync("app password on -a shop");
        var login = $"shop:{Regex.Match(printed, @"Password: (\w+)").Groups[1]}";
        await UntilAsync("401");
        await UntilAsync("200 page", login);
        Assert.StartsWith("401", await VisitAsync("/", "shop:wrong"));
        await CheckServiceIsGuardedAsync(admin);
        Assert.Contains("Deployed: ", await RunAsync("app redirect add -a shop www.shop.test shop.test"));
        await UntilAsync("308 http://shop.test/", host: "www.shop.test");
        Assert.Contains("redirected itself", await RunAsync("app redirect add -a shop shop.test www.shop.test", 1));

        Write("later.html", "<p>Später");
        await RunAsync("app maintenance on -a shop --page shop/later.html");
        await UntilAsync("503 <p>Später", login);
        await RunAsync("app allowlist set -a shop 192.0.2.0/24");
        await UntilAsync("403", login);
        Assert.Matches("(?s)Deployed: .*maintenance off", await RunAsync("app rollback -a shop v1"));
        Assert.Matches("(?s)on\n.*192.0.2.0/24.*www.shop.test=shop.test.*on\n", await RunAsync("app rules -a shop"));
        await RunAsync("app promote -a shop -n staging --to default --host live.test", 0, _pool.KubeConfig);
        await UntilAsync("200 page", host: "live.test");

        // The CA's challenges pass all four rules, and a TCP balancer.
        await admin.OkAsync("annotate", "-n=staging", "ingress/shop", "controlplane.dev/https-redirect=false");
        await using var balancer = await StartBalancerAsync(admin);
        await balancer.WhenHealthyAsync();
        var proxy = balancer.Https;
        await using var ca = await Pebble.StartAsync(_pool.Scratch, balancer.Http);
        using var cluster = new JsonCluster(_pool.KubeConfig);
        await ca.ConfigureAsync(cluster);
        await Eventually.BecomesAsync(() => ca.SerialAsync(proxy, "www.shop.test"), now => now is not null);
        Assert.StartsWith("403", await VisitAsync("/.well-known/acme-challenge/other", login));

        foreach (var rule in (string[])["password", "allowlist", "maintenance"])
        {
            await RunAsync($"app {rule} off -a shop");
        }

        await UntilAsync("200 page");
        await CheckAllowlistBehindAsync(balancer, ca);
        var annotated = await admin.RunAsync(
            "annotate", "-n=staging", "ingress/shop", "konghq.com/plugins=key", "konghq.com/strip-path=true");
        Assert.Matches(@"(?s)plugins\]: all requests get 403.*strip-path\]: has no effect", annotated.Error);
        await UntilAsync("403");

        await admin.OkAsync("annotate", "ingress/shop", "controlplane.dev/acme=false");
        await admin.OkAsync("patch", "ingress/shop", "-p", "spec: {tls: [{hosts: [live.test], secretName: own}]}");
        Assert.Contains("new.test has no certificate",
            await RunAsync("deploy shop --host new.test", kubeconfig: _pool.KubeConfig));

        // A rule outlasts its app. So would the one that cannot be applied, and fail the next deploy.
        await admin.OkAsync("annotate", "-n=staging", "ingress/shop", "konghq.com/plugins-");
        await RunAsync("app allowlist set -a shop 192.0.2.0/24");
        await RunAsync("app destroy -a shop --confirm shop");
        Assert.Contains("192.0.2.0/24", await RunAsync("app rules -a shop"));
        Assert.Contains("Applied the saved", await RunAsync("deploy shop --host shop.test"));
        Assert.Contains("192.0.2.0/24", await admin.OkAsync("get", "-n=staging", "ingress/shop", "-o=yaml"));
    }

    private async Task CheckServiceIsGuardedAsync(Kubectl admin)
    {
        await admin.OkAsync("create", "namespace", "other");
        await RunAsync("deploy shop -n other --host other.test", kubeconfig: _pool.KubeConfig);
        await admin.OkAsync("get", "-n=staging", "networkpolicy/shop.access");
        Assert.Equal("200\n", await FetchFromAsync("staging"));
        Assert.Equal("TimeoutError\n", await FetchFromAsync("other"));

        Task<string> FetchFromAsync(string @namespace) => admin.OkAsync("exec", $"-n={@namespace}", "deploy/shop-web",
            "--", "node", "-e", "fetch('http://shop.staging/', {signal: AbortSignal.timeout(5000)})"
            + ".then(response => response.status, error => error.name).then(String).then(console.log)"
            + ".then(() => process.exit(0))");
    }

    // The balancer gets an address of its own, so that the test's direct connections are a stranger's. It is also a
    // trusted proxy, which must have no effect.
    private async Task<TcpBalancer> StartBalancerAsync(Kubectl admin)
    {
        var source = _pool.AddressOf(253);
        var added = await BinaryProcess.RunAsync("sh", _pool.Scratch.DirectoryPath, null,
            ["-ec", $"set -- $(ip -o address show to {_pool.AddressOf(254)}); ip address add {source}/24 dev $2"]);
        Assert.True(added.ExitCode == 0, $"{added}");
        await admin.OkAsync("annotate", "ingressclass/controlplane",
            $"controlplane.dev/proxy-protocol-from={source}", $"controlplane.dev/trusted-proxies={source}/32");
        return new(_pool.Scratch, _pool.AddressOf(1), source);
    }

    private async Task CheckAllowlistBehindAsync(TcpBalancer balancer, Pebble ca)
    {
        const string Visitor = "127.0.0.2", Stranger = "127.0.0.3";
        const string ForgedLine = $"PROXY TCP4 {Visitor} 127.0.0.1 1234 80\r\n";
        await RunAsync($"app allowlist set -a shop {Visitor}");
        await UntilAsync("403");
        await Eventually.BecomesAsync(() => ca.SerialAsync(balancer.Https, "shop.test"), now => now != null);
        foreach (var isTls in (bool[])[false, true])
        {
            var front = isTls ? balancer.Https : balancer.Http;
            var node = new IPEndPoint(IPAddress.Parse(_pool.AddressOf(1)), isTls ? 443 : 80);
            Assert.Equal("200", await StatusAsync(Visitor, front, isTls));
            Assert.Equal("400", await StatusAsync(_pool.AddressOf(253), node, isTls));
            foreach (var (from, to) in new[] { (Stranger, front), (_pool.AddressOf(254), node) })
            {
                Assert.Equal("403", await StatusAsync(from, to, isTls));
                Assert.Equal(isTls ? "no handshake" : "400", await StatusAsync(from, to, isTls, ForgedLine));
            }
        }

        await RunAsync("app allowlist off -a shop");
        await UntilAsync("200 page");
        Assert.Contains("Deployed: ", await RunAsync("app config set -a shop BALANCED=1"));

        // Every request claims to be forwarded for the visitor.
        async Task<string> StatusAsync(string from, IPEndPoint to, bool isTls, string preamble = "")
        {
            using var client = new TcpClient(new IPEndPoint(IPAddress.Parse(from), 0));
            await client.ConnectAsync(to, Stop);
            if (isTls) await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(preamble), Stop);
            await using Stream stream = isTls ? new SslStream(client.GetStream()) : client.GetStream();
            var trust = new SslClientAuthenticationOptions
            {
                TargetHost = "shop.test",
                CertificateChainPolicy = ca.Trust,
            };
            try
            {
                if (stream is SslStream tls) await tls.AuthenticateAsClientAsync(trust, Stop);
            }
            catch (Exception rejected) when (rejected is IOException or AuthenticationException)
            {
                return "no handshake";
            }

            var head = $"GET / HTTP/1.1\r\nHost: shop.test\r\nX-Forwarded-For: {Visitor}\r\nX-Real-IP: {Visitor}\r\n";
            await stream.WriteAsync(Encoding.ASCII.GetBytes($"{(isTls ? "" : preamble)}{head}\r\n"), Stop);
            using var response = new StreamReader(stream);
            return (await response.ReadLineAsync(Stop))!.Split(' ')[1];
        }
    }

    private async Task<Kubectl> DeployAsync(string webSettings)
    {
        var packed = await BinaryProcess.RunAsync("sh", _pool.Scratch.DirectoryPath, null, ["-ec", """
            node=$(command -v node) || exit 9
            mkdir -p shop node/bin; ln -s $node node/bin/node
            builtins=$(ls -d /usr/share/nodejs/acorn* /usr/share/nodejs/cjs-module-lexer /usr/share/nodejs/undici || :)
            tar chf layer.tar $(ldd $node | grep -o '/[^ ]*') -C node bin/node; tar rf layer.tar $builtins
            """]);
        Assert.SkipWhen(packed.ExitCode == 9, "node is not installed");
        Assert.True(packed.ExitCode == 0, $"{packed}");
        var shell = TestImage.Layer(TestImage.Link(TarEntryType.SymbolicLink, "bin/sh", TestImage.FindBinary("dash")!));
        var node = await File.ReadAllBytesAsync(_pool.Scratch["layer.tar"], Stop);
        TestImage.Of([], [TestImage.Binaries("dash"), shell, node], TestImage.Gzip)
            .Save(_pool.Scratch["base.tar"], "base");
        await _pool.StartAsync("usual");
        var admin = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await admin.OkAsync("label", "node", "machine-1", "controlplane.dev/ingress=true");
        await admin.OkAsync("create", "namespace", "staging");
        await RunAsync("user add dana --role edit -n staging -o dana.kubeconfig", kubeconfig: _pool.KubeConfig);
        Write("app.js", Server);
        Write("Procfile", "web: node app.js");
        Write("Appfile.yaml", $"from: ../base.tar\nprocesses:\n  web: {webSettings}");
        await RunAsync("deploy shop --host shop.test");
        return admin;
    }

    private Task<string> UntilAsync(string start, string? login = null, string host = "shop.test") =>
        Eventually.BecomesAsync(
            () => VisitAsync("/", login, host), now => now.StartsWith(start, StringComparison.Ordinal));

    /// <summary>Returns the status, and the location or else the body.</summary>
    private async Task<string> VisitAsync(
        string path, string? login = null, string host = "shop.test", string method = "GET")
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false });
        using var request = new HttpRequestMessage(new HttpMethod(method), $"http://{_pool.AddressOf(1)}{path}");
        request.Headers.Host = host;
        request.Headers.Authorization =
            login is null ? null : new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(login)));
        using var response = await http.SendAsync(request, Stop);
        var content = response.Headers.Location?.OriginalString ?? await response.Content.ReadAsStringAsync(Stop);
        return $"{(int)response.StatusCode} {content}";
    }

    private void Write(string file, string content) => File.WriteAllText(_pool.Scratch[$"shop/{file}"], content);

    private async Task<string> RunAsync(string command, int exitCode = 0, string kubeconfig = "dana.kubeconfig")
    {
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _pool.Scratch.DirectoryPath,
            new Dictionary<string, string> { ["KUBECONFIG"] = kubeconfig }, command.Split(' '));
        output.WriteLine($"{command}: {result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result.Output + result.Error;
    }
}
