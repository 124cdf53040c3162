using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Security;

/// <summary>Rotates the keys of three real servers and an agent, as docs/operations/keys.md describes it.</summary>
public sealed class RotationDrillTests : IDisposable
{
    private const string Password = "correct-horse-battery-staple-1";
    private const string Secrets = "/api/v1/namespaces/default/secrets";

    private const string Workload = """
        {apiVersion: v1, kind: Pod, metadata: {name: app},
         spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: i, command: [sleep, "600"]}]}}
        ---
        {apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
         metadata: {name: ci, annotations: {kubernetes.io/service-account.name: default}}}
        """;

    private readonly Scratch _scratch = new();
    private readonly CancellationTokenSource _done = new();
    private volatile string _kubeconfig = "";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _done.Cancel();
        _scratch.Dispose();
    }

    [SlowFact]
    public async Task All_keys_rotate_under_writes_without_a_failed_request_and_the_old_ones_are_rejected()
    {
        await using var servers = await StartAsync();
        var old = await Kubectl.FindAsync(Kubectl.Newest, _kubeconfig, _scratch);
        var volume = await StartPodAsync(servers, old);
        File.Copy(Path.Combine(AppContext.BaseDirectory, "gate.cs"), _scratch["gate.cs"]);
        await OkAsync("plugin", "add", "gate.cs");
        var plugin = await PluginProcessAsync(old, "before");
        await OkAsync("user", "add", "ann", "--role", "view", "-A", "-o", "ann");
        File.Copy(_scratch["agent/kubeconfig"], _scratch["node"]);
        var oldKey = JsonNode.Parse(await OkAsync("keys", "status", "-o", "json")).Text("encryptionKey");
        string[] oldTokens =
        [
            PodFile("token"), await SecretTokenAsync(old), (await OkAsync("token", "create")).Trim()[65..],
            KubeConfig.Load(_scratch["ann"]).Resolve().BearerToken!(),
        ];
        await using var watch = old.Start($"--token={oldTokens[3]}", "get", "--raw", "/api/v1/pods?watch=1");
        await watch.WaitForLineAsync("app");

        // Like client-go, this client reads the pod's token again, but never its CA.
        var pod = KubeConfig.Load(_kubeconfig).Resolve() with { ClientCertificate = null };
        var reads = Task.Run(() => ReadAsync(pod, () => PodFile("token")), Token);
        var writes = Task.WhenAll(Enumerable.Range(0, 3).Select(at => Task.Run(() => WriteAsync(servers, at))));
        await OkAsync("keys", "rotate", "ca", "token", "encryption");
        foreach (var token in oldTokens) await old.OkAsync($"--token={token}", "get", "--raw", "/api");
        Assert.Contains("would lock you out", (await RunAsync("keys", "retire")).Error);
        await OkAsync("keys", "kubeconfig", "new");
        _kubeconfig = _scratch["new"];
        await OkAsync("keys", "retire", "--grace", "5s");

        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _kubeconfig, _scratch);
        var authority = File.ReadAllText(_scratch["s0/pki/ca.crt"]).Trim();
        await Eventually.BecomesAsync(() => Task.FromResult(PodFile("ca.crt")), pem => pem == authority);
        Assert.Equal(authority, await kubectl.OkAsync("get", "cm/kube-root-ca.crt", @"-ojsonpath={.data.ca\.crt}"));
        await kubectl.OkAsync($"--token={await SecretTokenAsync(kubectl)}", "get", "--raw", "/api");
        await kubectl.OkAsync("logs", "app");
        BusyBoxImage.Build().Save(_scratch["base.tar"], "web:1");
        await OkAsync("image", "push", "base.tar");
        Assert.Equal(plugin, await PluginProcessAsync(kubectl, "after"));
        await _done.CancelAsync();
        TestContext.Current.TestOutputHelper!.WriteLine($"{(await writes).Sum()} writes, {await reads} reads");
        Assert.All((await writes).Append(await reads), count => Assert.InRange(count, 20, int.MaxValue));

        await watch.WaitForExitAsync();
        for (var at = 0; at < 3; at++)
        {
            string[] request = [$"--server={servers.Url(at)}", "get", "--raw", "/api"];
            await kubectl.OkAsync(request);
            foreach (var token in oldTokens)
            {
                Assert.Contains("must be logged in", (await kubectl.RunAsync([$"--token={token}", .. request])).Error);
            }

            foreach (var file in new[] { servers.KubeConfig(0), _scratch["node"] })
            {
                using var http = ClientOf(KubeConfig.Load(file).Resolve());
                await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(servers.Url(at) + "/api", Token));
            }
        }

        await DeletePodAsync(kubectl);
        await OkAsync("snapshot", "save", "saved.snap");
        await OkAsync("plugin", "remove", "gate");
        for (var at = 0; at < 3; at++)
        {
            Assert.DoesNotContain(Password, servers.Server(at).Output);
            await servers.KillAsync(at);
        }

        var raw = Encoding.UTF8.GetBytes(Password);
        byte[][] absent = [raw, Encoding.UTF8.GetBytes(Convert.ToBase64String(raw)), Convert.FromHexString(oldKey)];
        var files = Enumerable.Range(0, 3).SelectMany(at => Directory.GetFiles(_scratch[$"s{at}/store"]));
        Assert.DoesNotContain(files.Append(_scratch["saved.snap"]),
            file => File.ReadAllBytes(file) is var bytes && absent.Any(part => bytes.AsSpan().IndexOf(part) >= 0));

        for (var at = 0; at < 3; at++) servers.Start(at);
        await servers.Server(0).WaitForLineAsync("Ready: ");
        Assert.Equal(string.Join(' ', (await writes).Select(count => $"{Password} {count}")), await kubectl.OkAsync(
            "get", "secrets", "w0", "w1", "w2", "--template",
            "{{range $i, $s := .items}}{{if $i}} {{end}}{{base64decode $s.data.password}}{{end}}"));

        string PodFile(string name) => File.ReadAllText(Path.Combine(volume, name));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "rotation")]
    public async Task A_server_and_an_agent_that_were_down_come_back()
    {
        await using var servers = await StartAsync();
        await StartPodAsync(servers, await Kubectl.FindAsync(Kubectl.Newest, _kubeconfig, _scratch));
        servers.Agent!.KillHard();
        await servers.KillAsync(2);
        Assert.Contains("confirm the keys: s2", (await RunAsync("keys", "rotate", "ca", "--timeout", "3s")).Error);

        // Before the retirement, a server only has to start.
        await OkAsync("keys", "rotate", "ca", "--force");
        servers.Start(2);
        await AllAreCurrentAsync();
        await OkAsync("keys", "kubeconfig", "new");
        _kubeconfig = _scratch["new"];
        Assert.Contains("new keys: worker", (await RunAsync("keys", "retire", "--timeout", "1s")).Error);
        await servers.KillAsync(2);
        await OkAsync("keys", "retire", "--force", "--grace", "0s");

        // After it, the server needs two files, and the agent a token.
        await OkAsync("keys", "rotate", "ca", "encryption", "--force");
        await OkAsync("keys", "kubeconfig", "newer");
        _kubeconfig = _scratch["newer"];
        await OkAsync("keys", "retire", "--force", "--grace", "0s");
        foreach (var file in new[] { "keyring.json", "encryption.keys" })
        {
            File.Copy(_scratch[$"s0/pki/{file}"], _scratch[$"s2/pki/{file}"], overwrite: true);
        }

        servers.Start(2);
        servers.StartAgent(0, "--name", "worker", "--runtime", "process");
        await AllAreCurrentAsync();
        await servers.Agent.WaitForLineAsync("controlplane token create --node worker");
        servers.Agent.KillHard();
        File.Delete(_scratch["agent/kubeconfig"]);
        File.WriteAllText(_scratch["token"], await OkAsync("token", "create", "--node", "worker"));
        string[] join = ["agent", "--runtime", "process", "--server", servers.Url(2), "--token-file", "token"];
        await using var other = BinaryProcess.Start(_scratch.DirectoryPath, [.. join, "--name=other", "--data=other"]);
        await other.WaitForLineAsync("only for node worker");
        await using var agent = BinaryProcess.Start(_scratch.DirectoryPath, [.. join, "--name=worker", "--data=agent"]);
        await agent.WaitForLineAsync("Ready: ");
        await DeletePodAsync(await Kubectl.FindAsync(Kubectl.Newest, _kubeconfig, _scratch));

        await OkAsync("keys", "revoke", "--node", "worker");
        await agent.WaitForLineAsync("was revoked. Delete");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "rotation")]
    public async Task Servers_on_an_external_etcd_rotate_and_revoke_but_do_not_encrypt()
    {
        await using var servers = await StartAsync(onEtcd: true);
        Assert.Contains("external etcd", (await RunAsync("keys", "rotate", "encryption")).Error);
        await OkAsync("keys", "rotate", "ca");
        await OkAsync("keys", "kubeconfig", "new");
        _kubeconfig = _scratch["new"];
        await OkAsync("keys", "retire", "--grace", "0s");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _kubeconfig, _scratch);
        string[] request = [$"--server={servers.Url(2)}", "get", "--raw", "/api"];
        await kubectl.OkAsync(request);
        await OkAsync("keys", "revoke", "--user", "kubernetes-admin");
        Assert.Contains("was revoked", (await kubectl.RunAsync(request)).Error);
        await kubectl.OkAsync([$"--kubeconfig={_scratch["s1/kubeconfig"]}", .. request]);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "rotation")]
    public async Task Ingress_serves_throughout_a_rotation_and_a_new_image_is_pulled_and_routed_after_it()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can run images");
        var ingress = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await using var dev = BinaryProcess.Start(_scratch.DirectoryPath, "dev", "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--ingress-listen", ingress, "--ingress-tls-listen", "127.0.0.1:0");
        await dev.WaitForLineAsync("Ready: ");
        _kubeconfig = _scratch[".controlplane/kubeconfig"];
        BusyBoxImage.Build().Save(_scratch["base.tar"], "busybox");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        try
        {
            await DeployAsync("before");
            var rotation = RotateAsync();
            while (!rotation.IsCompleted) Assert.Equal("before", await FetchAsync("before"));
            await rotation;
            await DeployAsync("after");
            Assert.Equal("after", await FetchAsync("after"));
        }
        finally
        {
            dev.Interrupt();
            await dev.WaitForExitAsync();
            TestContext.Current.TestOutputHelper!.WriteLine(dev.Output);
        }

        async Task RotateAsync()
        {
            await OkAsync("keys", "rotate", "ca");
            await OkAsync("keys", "retire", "--grace", "5s");
        }

        Task DeployAsync(string app)
        {
            Directory.CreateDirectory(_scratch[app]);
            File.WriteAllText(_scratch[$"{app}/index.html"], app);
            return OkAsync("deploy", app, "--from", "base.tar", "--command", "busybox httpd -f -p $PORT");
        }

        Task<string> FetchAsync(string app)
        {
            http.DefaultRequestHeaders.Host = $"{app}.localhost";
            return http.GetStringAsync($"http://{ingress}/", Token);
        }
    }

    // Unlike ApiConnection, it does not retry. It reconnects often, so that handshakes happen at every step.
    private static HttpClient ClientOf(ClientConfig config) => new(new SocketsHttpHandler
    {
        SslOptions = ClientTls.Of(config),
        UseProxy = false,
        PooledConnectionLifetime = TimeSpan.FromMilliseconds(200),
    });

    private static async Task<string> SecretTokenAsync(Kubectl kubectl) =>
        await kubectl.OkAsync("get", "secret/ci", "--template={{base64decode .data.token}}");

    private static async Task DeletePodAsync(Kubectl kubectl)
    {
        Assert.Matches("Running +0 ", await kubectl.OkAsync("get", "pod/app"));
        await kubectl.OkAsync("delete", "pod/app", "--grace-period=1");
    }

    /// <summary>Has the plug-in admit and reconcile an object, and returns its process ID.</summary>
    private static async Task<string> PluginProcessAsync(Kubectl kubectl, string name)
    {
        var gate = $"apiVersion: test.dev/v1\nkind: Gate\nmetadata: {{name: {name}}}\nspec: {{width: 1}}";
        await Eventually.BecomesAsync(() => kubectl.RunAsync(["apply", "-f-"], gate), IsOk);
        return (await Eventually.BecomesAsync(
            () => kubectl.RunAsync("get", "cm", name, "-ojsonpath={.data.pid}"), IsOk)).Output;
    }

    private static bool IsOk(Finished finished) => finished.ExitCode == 0;

    private async Task<ServerGroup> StartAsync(bool onEtcd = false)
    {
        var servers = await ServerGroup.StartAsync(_scratch, 3, onEtcd, "--node-monitor-grace-period", "1h");
        _kubeconfig = servers.KubeConfig(0);
        return servers;
    }

    /// <returns>The pod's token volume.</returns>
    private async Task<string> StartPodAsync(ServerGroup servers, Kubectl kubectl)
    {
        servers.StartAgent(0, "--name", "worker", "--runtime", "process");
        await kubectl.OkWithInputAsync("# YAML\n" + Workload, "apply", "-f-");
        await kubectl.OkAsync("wait", "--for=condition=Ready", "pod/app");
        return Directory.GetDirectories(_scratch["agent/pods"], "kube-api-access*", SearchOption.AllDirectories)[0];
    }

    private async Task<int> WriteAsync(ServerGroup servers, int at)
    {
        var count = 0;
        while (!_done.IsCancellationRequested)
        {
            var file = _kubeconfig;
            using var http = ClientOf(KubeConfig.Load(file).Resolve());
            while (file == _kubeconfig && !_done.IsCancellationRequested)
            {
                using var secret = new StringContent($$"""
                    {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "w{{at}}"},
                     "stringData": {"password": "{{Password}} {{++count}}"} }
                    """, null, "application/json");
                using var response = count == 1 ? await http.PostAsync(servers.Url(at) + Secrets, secret, Token)
                    : await http.PutAsync($"{servers.Url(at)}{Secrets}/w{at}", secret, Token);
                Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync(Token));
            }
        }

        return count;
    }

    private async Task<int> ReadAsync(ClientConfig config, Func<string> token)
    {
        using var http = ClientOf(config);
        var count = 0;
        for (; !_done.IsCancellationRequested; count++)
        {
            http.DefaultRequestHeaders.Authorization = new("Bearer", token());
            await http.GetStringAsync(new Uri(config.Servers[0], "/api"), Token);
        }

        return count;
    }

    private Task<string> AllAreCurrentAsync() => Eventually.BecomesAsync(() => OkAsync("keys", "status"),
        status => !status.Contains("different") && !status.Contains("pending"));

    private Task<Finished> RunAsync(params string[] command) => BinaryProcess.RunAsync(
        BinaryProcess.BinaryPath, _scratch.DirectoryPath, null, [.. command, "--kubeconfig", _kubeconfig]);

    private async Task<string> OkAsync(params string[] command)
    {
        var finished = await RunAsync(command);
        Assert.True(IsOk(finished), $"{string.Join(' ', command)}: {finished}");
        return finished.Output;
    }
}
