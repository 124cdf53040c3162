using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>The team <c>red</c> writes the largest objects that it can, and <c>blue</c> deploys afterward.</summary>
public sealed class LargestObjectTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string DryRun = "?dryRun=All";

    private readonly MachinePool _pool = new() { NodeGracePeriod = "300s" };
    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero })
        {
            Timeout = TimeSpan.FromSeconds(5),
        };

    private readonly List<string> _notCreated = [];
    private JsonCluster _admin = null!;
    private ApiConnection _red = null!;

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed && _red is not null)
        {
            output.WriteLine(_pool.Output);
            output.WriteLine(_pool.Server.Output);
        }

        _http.Dispose();
        _admin?.Dispose();
        _red?.Dispose();
        await _pool.DisposeAsync();
    }

    [SlowFact(budgetSeconds: 900)]
    public Task The_largest_network_objects_of_one_team_do_not_stop_another() => GrowAsync("network");

    [SlowFact(budgetSeconds: 900)]
    public Task The_largest_pods_of_one_team_do_not_stop_another() => GrowAsync("pods");

    [SlowFact(budgetSeconds: 900)]
    public Task The_largest_apps_of_one_team_do_not_stop_another() => GrowAsync("apps");

    [SlowFact(budgetSeconds: 900)]
    public Task The_largest_jobs_of_one_team_do_not_stop_another() => GrowAsync("jobs");

    [SlowFact(budgetSeconds: 900)]
    public Task The_largest_other_objects_of_one_team_do_not_stop_another() => GrowAsync("others");

    private async Task GrowAsync(string kinds)
    {
        await _pool.StartAsync("usual");
        await AddTeamsAsync();
        var growths = Growth.All();
        Assert.Equal(await WritableKindsAsync(), growths.Select(one => one.Seed.Text("kind")).Distinct().Order());
        growths.RemoveAll(growth => GroupOf(growth.Seed.Text("kind")) != kinds);
        Assert.NotEmpty(growths);

        var stunted = new List<string>();
        foreach (var growth in growths)
        {
            if (await RejectionOfAsync(growth, "probe", 2, DryRun) is { } error) stunted.Add($"{growth}: {error}");
        }

        Assert.True(stunted.Count == 0, $"growth.yaml needs a sample for:\n{string.Join('\n', stunted)}");
        foreach (var (index, growth) in growths.Index())
        {
            // The largest Service exceeds every budget. These sizes take part of one, or outgrow it with their pods.
            foreach (var size in growth.Path[^1].Key == "ServiceSpec.ports" ? (int[])[150, 300] : [])
            {
                Assert.Null(await RejectionOfAsync(growth, $"grown-{index}-{size}", size, ""));
            }

            var clock = Stopwatch.StartNew();
            var count = await CreateLargestAsync(growth, $"grown-{index}");
            output.WriteLine($"{growth}: {count} in {clock.ElapsedMilliseconds} ms");
        }

        await DeployBlueAsync();
        Assert.Empty(_notCreated);
        var events = await _admin.FindAsync("/api/v1/namespaces/red/events?fieldSelector=reason=BudgetExceeded");
        Assert.Equal(kinds == "network" ? ["NetworkPolicy", "Service"] : [],
            events.Items("items").Select(one => one.Text("involvedObject", "kind")).Distinct().Order());
    }

    // Each group gets its own cluster. All of these objects together take a server more than 5 GB of memory.
    private static string GroupOf(string kind) => kind switch
    {
        "Service" or "Ingress" or "NetworkPolicy" => "network",
        "Pod" => "pods",
        "Deployment" or "ReplicaSet" or "DaemonSet" or "StatefulSet" or "ReplicationController" => "apps",
        "Job" or "CronJob" or "Workflow" or "WorkflowRun" or "Framework" => "jobs",
        _ => "others",
    };

    private async Task AddTeamsAsync()
    {
        _admin = new(_pool.KubeConfig);
        await _admin.PatchAsync("/api/v1/nodes/machine-1", "metadata: {labels: {controlplane.dev/ingress: 'true'}}");
        foreach (var team in (string[])["red", "blue"])
        {
            await _admin.CreateAsync("/api/v1/namespaces",
                $"metadata: {{name: {team}, labels: {{pod-security.kubernetes.io/enforce: baseline}}}}");
        }

        // A node's pods are shared through quotas and queues.
        const string Quotas = "/api/v1/namespaces/red/resourcequotas";
        await _admin.CreateAsync(Quotas, "{metadata: {name: team}, spec: {hard: {pods: '100'}}}");
        await _admin.UntilAsync($"{Quotas}/team", quota => quota.At("status", "used") is not null);
        var added = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _pool.Scratch.DirectoryPath, null,
            [.. "user add red --role edit -n red --kubeconfig".Split(' '), _pool.KubeConfig], JsonCluster.Timeout);
        Assert.True(added.ExitCode == 0, $"{added}");
        _red = new(KubeConfig.Load(_pool.Scratch["red.kubeconfig"]).Resolve(null));
        await Task.WhenAll(StartServerAsync("red", "a"), StartServerAsync("red", "b"));
    }

    // The registry alone writes ImageTags, whatever the role says.
    private async Task<List<string>> WritableKindsAsync()
    {
        var role = await _admin.FindAsync("/apis/rbac.authorization.k8s.io/v1/clusterroles/edit");
        var rules = role.Items("rules").Where(rule => rule.Texts("verbs").Contains("create")).ToList();
        return [.. KindTable.Served.All.Where(resource => rules.Exists(rule =>
                rule.Texts("apiGroups").Contains(resource.Group) && rule.Texts("resources").Contains(resource.Plural)))
            .Select(resource => resource.Kind.Kind).Except(["ImageTag"]).Order()];
    }

    /// <summary>Creates the largest object that is accepted. Above 1,100 elements, it is within an eighth.</summary>
    private async Task<int> CreateLargestAsync(Growth growth, string name)
    {
        // Most lists have either a small limit or only that of the object's size, and small requests are cheap.
        var accepted = 2;
        var rejected = 1100;
        if (await RejectionOfAsync(growth, name, rejected, DryRun) is null) accepted = rejected = growth.CountMax;
        while (rejected - accepted > 1)
        {
            var middle = (accepted + rejected) / 2;
            if (await RejectionOfAsync(growth, name, middle, DryRun) is null) accepted = middle;
            else rejected = middle;
        }

        while (await RejectionOfAsync(growth, name, accepted, "") is { } rejection)
        {
            if (accepted < 1000)
            {
                _notCreated.Add($"{growth}: {rejection}");
                return 0;
            }

            // Skip ahead if the error states the size and its limit.
            accepted = Regex.Match(rejection, @"has (\d+) .* allows (\d+);").Groups is [_, var size, var limit]
                ? (int)(0.99 * accepted * int.Parse(limit.Value) / int.Parse(size.Value))
                : accepted - (accepted / 8);
        }

        return accepted;
    }

    private async Task<string?> RejectionOfAsync(Growth growth, string name, int count, string query)
    {
        var body = Encoding.UTF8.GetBytes(growth.Build(name, count).ToJsonString());
        try
        {
            await _red.FetchAsync(HttpMethod.Post, ServerPair.ResourceOf(growth.Seed).Path("red", null) + query, body);
            return null;
        }
        catch (ApiException error) when (error.Status.Code is 400 or 403 or 413 or 422)
        {
            return error.Message;
        }
    }

    private async Task DeployBlueAsync()
    {
        const string Services = "/api/v1/namespaces/blue/services";
        var node = _pool.AddressOf(1);
        await _admin.CreateAsync(
            Services, "{metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}");
        await _admin.CreateAsync(Services, """
            metadata: {name: public}
            spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 9000, targetPort: 80}]}
            """);
        await _admin.CreateAsync("/apis/networking.k8s.io/v1/namespaces/blue/ingresses", """
            metadata: {name: web}
            spec:
              rules:
              - host: blue.test
                http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
            """);
        await _admin.CreateAsync("/apis/networking.k8s.io/v1/namespaces/blue/networkpolicies",
            "{metadata: {name: web}, spec: {podSelector: {}, ingress: [{ports: [{port: 80}]}]}}");
        await StartServerAsync("blue", "web");

        // The client needs DNS, the Service's rules and the policy's.
        await _admin.CreateAsync("/api/v1/namespaces/blue/pods", """
            metadata: {name: client}
            spec:
              containers:
              - {name: main, image: tools, command: [sh, -c, "until curl -sfm 2 http://web; do sleep 1; done"]}
              restartPolicy: Never
            """);
        await UntilServedAsync($"{node}:9000");
        await UntilServedAsync(node);
        await _admin.UntilAsync($"{Services}/public", found => found.Count("status", "loadBalancer", "ingress") == 1);
        await _admin.UntilAsync(
            "/api/v1/namespaces/blue/pods/client", pod => pod.Text("status", "phase") == "Succeeded");
        var events = await _admin.FindAsync("/api/v1/namespaces/blue/events?fieldSelector=reason=NetworkMissing");
        Assert.Empty(events.Items("items"));
    }

    private async Task StartServerAsync(string team, string name)
    {
        var pods = $"/api/v1/namespaces/{team}/pods";
        await _admin.CreateAsync(pods, $$"""
            metadata: {name: {{name}}, labels: {app: web} }
            spec: {containers: [{name: main, image: nginx, ports: [{name: http, containerPort: 80}]}]}
            """);
        await _admin.UntilAsync($"{pods}/{name}", pod => pod.Items("status", "conditions")
            .Any(condition => condition.Text("type") == "Ready" && condition.Text("status") == "True"));
    }

    private Task UntilServedAsync(string address) => Eventually.BecomesAsync(async () =>
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{address}");
        request.Headers.Host = "blue.test";
        try
        {
            using var response = await _http.SendAsync(request);
            return await response.Content.ReadAsStringAsync();
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
        {
            return $"{address}: {error.Message}";
        }
    }, body => body == "version 1\n", JsonCluster.Timeout);
}
