using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Traffic enters at one host, which runs no images, and reaches nginx pods on another.</summary>
public sealed class IngressTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Ingresses = "/apis/networking.k8s.io/v1/namespaces/default/ingresses";
    private const string Features = "/api/v1/namespaces/kube-system/configmaps/controlplane-features";
    private const string Services = "/api/v1/namespaces/default/services";

    private readonly MachinePool _pool = new() { NodeGracePeriod = "60s" };
    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero });

    private Kubectl? _kubectl;
    private JsonCluster _cluster = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Edge => _pool.AddressOf(1);

    private string Worker => _pool.AddressOf(2);

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed && _kubectl is not null)
        {
            output.WriteLine(_pool.Output);
            output.WriteLine($"{await _kubectl.RunAsync("events", "-A", "--types=Warning")}");
            output.WriteLine($"{await _kubectl.RunAsync("logs", "-n", "kube-system", "ds/controlplane-ingress")}");
        }

        _http.Dispose();
        _cluster?.Dispose();
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task An_ingress_and_a_load_balancer_reach_pods_on_another_host()
    {
        await _pool.StartAsync("usual", "usual");
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        _cluster = new(_pool.KubeConfig);
        await RunAsync($"apply -f {AppContext.BaseDirectory}/Machines/ingress.yaml");
        await UntilAsync("/api/v1/namespaces/default/events", "kubectl label node");
        await RunAsync("label node machine-1 controlplane.dev/ingress=true");
        await UntilAddressesAsync($"{Ingresses}/web", Edge);
        await RunAsync("rollout status deployment web");
        Assert.Equal("version 1\n", await GetAsync(Edge));

        await CheckPrivilegesAsync();
        await RollOutAsync();
        await BalanceAsync();
        await CheckNeighborAsync();

        _pool.Server.Pause();
        var duringOutage = await GetAsync(Edge);
        _pool.Server.Resume();
        Assert.Equal("version 2\n", duringOutage);

        await _cluster.PatchAsync(Features, "data: {ingress: 'false', load-balancer: 'false'}");
        await UntilAddressesAsync($"{Ingresses}/web");
        await UntilAddressesAsync($"{Services}/public");
        var created = await _kubectl.RunAsync("create", "service", "loadbalancer", "late", "--tcp=81");
        Assert.Contains("controlplane feature enable load-balancer", created.Error);
        foreach (var address in (string[])[Edge, $"{Edge}:8080", $"{Worker}:8080"]) await UntilGetAsync(address, null);
    }

    private async Task CheckPrivilegesAsync()
    {
        var status = await _pool.OnAsync("machine-1", "cat $(grep -l '^Uid:.65443' /proc/[0-9]*/status)");
        Assert.Contains("CapEff:\t0000000000000400", status);
        Assert.Contains("NoNewPrivs:\t1", status);

        const string AsProxy = "--as=system:serviceaccount:kube-system:controlplane-ingress";
        await RunAsync($"get secret named {AsProxy}");
        var denied = await _kubectl!.RunAsync("get", "secret", "password", "foreign", "unnamed", AsProxy);
        Assert.Equal(3, denied.Error.Split('\n').Count(line => line.Contains("(Forbidden)")));
        Assert.Contains("(Forbidden)", (await _kubectl.RunAsync("get", "secrets", AsProxy)).Error);
        await UntilAddressesAsync($"{Ingresses}/foreign");
    }

    private async Task RollOutAsync()
    {
        await RunAsync("set image deployment/web nginx=nginx:2");
        var rollout = _cluster.UntilAsync("/api/v1/namespaces/default/pods",
            pods => pods.Items("items").All(pod => pod.Items("spec", "containers").Single().Text("image") != "nginx"));
        var responses = new HashSet<string?>();
        while (!rollout.IsCompleted) responses.Add(await GetAsync(Edge));
        await rollout;
        Assert.Equal(["version 1\n", "version 2\n"], responses.Order());
    }

    // The edge proxies in userspace, and the worker has DNAT rules.
    private async Task BalanceAsync()
    {
        await RunAsync("expose deployment web --name=public --type=LoadBalancer --port=8080 --target-port=80");
        await UntilAddressesAsync($"{Services}/public", Edge, Worker);
        foreach (var host in (string[])[Edge, Worker]) await UntilGetAsync($"{host}:8080", "version 2\n");

        await RunAsync("expose deployment web --name=second --type=LoadBalancer --port=8080 --target-port=80");
        await RunAsync("expose deployment web --name=http --type=LoadBalancer --port=80");
        await UntilAsync("/api/v1/namespaces/default/events", "port 8080 is in use by Service default/public");
        await UntilAsync("/api/v1/namespaces/default/events", $"port {Edge}:80 is in use by another process");
        await UntilAddressesAsync($"{Services}/http", Worker);

        await _cluster.PatchAsync($"{Services}/public", $"spec: {{loadBalancerSourceRanges: [{Edge}/32]}}");
        await Task.WhenAll(UntilGetAsync($"{Edge}:8080", null), UntilGetAsync($"{Worker}:8080", null));
        await _cluster.PatchAsync($"{Services}/public", $"spec: {{loadBalancerSourceRanges: [{Edge}/24]}}");
        foreach (var host in (string[])[Edge, Worker]) await UntilGetAsync($"{host}:8080", "version 2\n");
    }

    // This process is a neighbor on the nodes' link.
    private async Task CheckNeighborAsync()
    {
        var service = await _cluster.PatchAsync($"{Services}/public", "spec: {loadBalancerSourceRanges: null}");
        var nodePort = $"{Worker}:{service.Items("spec", "ports").Single().Number("nodePort")}";
        var clusterIp = service.Text("spec", "clusterIP");
        await ProgramAsync("ip", "route", "add", clusterIp, "via", Worker);
        await UntilGetAsync(nodePort, "version 2\n");
        await _cluster.PatchAsync($"{Services}/public", $"spec: {{loadBalancerSourceRanges: [{Edge}/32]}}");
        string[] privateTargets = [nodePort, $"{clusterIp}:8080"];
        await Task.WhenAll(privateTargets.Select(target => UntilGetAsync(target, null)));

        await _cluster.PatchAsync($"{Services}/public", "spec: {loadBalancerSourceRanges: null}");
        await UntilGetAsync($"{Worker}:8080", "version 2\n");

        async Task<string> ProgramAsync(string program, params string[] arguments) =>
            (await BinaryProcess.RunAsync(program, _pool.Scratch.DirectoryPath, null, arguments)).Output;
    }

    private Task<string> RunAsync(string command) => _kubectl!.OkAsync(command.Split(' '));

    private Task UntilAsync(string path, string text) => _cluster.UntilAsync(path, found => $"{found}".Contains(text));

    private Task UntilAddressesAsync(string path, params string[] expected) => _cluster.UntilAsync(path, found =>
        found.Items("status", "loadBalancer", "ingress").Select(one => one.Text("ip")).SequenceEqual(expected));

    private Task UntilGetAsync(string address, string? expected) => Eventually.BecomesAsync(
        () => GetAsync(address, attemptTimeout: TimeSpan.FromSeconds(1)), body => body == expected);

    /// <returns>The body, or null if the connection fails.</returns>
    private async Task<string?> GetAsync(string address, TimeSpan? attemptTimeout = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{address}");
        request.Headers.Host = "web.test";
        try
        {
            using var response =
                await _http.SendAsync(request, Token).WaitAsync(attemptTimeout ?? TestTimeout.Value, Token);
            return await response.Content.ReadAsStringAsync(Token);
        }
        catch (Exception failure) when (failure is HttpRequestException or TimeoutException)
        {
            return null;
        }
    }
}
