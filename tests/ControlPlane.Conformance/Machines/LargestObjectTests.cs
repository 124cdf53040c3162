using System.Diagnostics;
using ControlPlane.Api.Kinds;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>The team <c>red</c> writes the largest objects that it can, and <c>blue</c> deploys afterward.</summary>
public sealed class LargestObjectTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const int SmallLimitMax = 1100;

    private readonly TwoTeams _teams = new(output);
    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero })
        {
            Timeout = TimeSpan.FromSeconds(5),
        };

    private JsonCluster Admin => _teams.Admin;

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return _teams.DisposeAsync();
    }

    [SlowFact]
    public Task The_largest_network_objects_of_one_team_do_not_stop_another() => GrowAsync("network");

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "growth")]
    public Task The_largest_pods_of_one_team_do_not_stop_another() => GrowAsync("pods");

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "growth")]
    public Task The_largest_apps_of_one_team_do_not_stop_another() => GrowAsync("apps");

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "growth")]
    public Task The_largest_jobs_of_one_team_do_not_stop_another() => GrowAsync("jobs");

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "growth")]
    public Task The_largest_other_objects_of_one_team_do_not_stop_another() => GrowAsync("others");

    private async Task GrowAsync(string kinds)
    {
        // A request's nodes outlive the default budget of generation 0, and copying them takes a quarter of the time.
        _teams.Pool.ServerEnvironment["DOTNET_GCgen0size"] = "0x10000000";
        _teams.Pool.ServerEnvironment["DOTNET_GCgen0MaxBudget"] = "0x10000000";
        await _teams.StartAsync("{pods: '100'}");
        var growths = Growth.All();
        Assert.Equal(await WritableKindsAsync(), growths.Select(one => one.Seed.Text("kind")).Distinct().Order());
        growths.RemoveAll(growth => GroupOf(growth.Seed.Text("kind")) != kinds);
        Assert.NotEmpty(growths);

        var stunted = new List<string>();
        foreach (var growth in growths.Where(growth => RecordedLimits.Find(growth) is null))
        {
            var error = await RejectionOfAsync(growth, "probe", 2, isDryRun: true);
            if (error is not null) stunted.Add($"{growth}: {error}");
        }

        Assert.True(stunted.Count == 0, $"growth.yaml needs a sample for:\n{string.Join('\n', stunted)}");
        foreach (var (index, growth) in growths.Index())
        {
            // The largest Service exceeds every budget. These sizes take part of one, or outgrow it with their pods.
            foreach (var size in growth.Path[^1].Key == "ServiceSpec.ports" ? (int[])[150, 300] : [])
            {
                Assert.Null(await RejectionOfAsync(growth, $"grown-{index}-{size}", size, isDryRun: false));
            }

            var clock = Stopwatch.StartNew();
            var limit = await CreateLargestAsync(growth, $"grown-{index}");
            output.WriteLine($"{growth}: {limit} in {clock.ElapsedMilliseconds} ms");
        }

        await DeployBlueAsync();
        var events = await Admin.FindAsync("/api/v1/namespaces/red/events?fieldSelector=reason=BudgetExceeded");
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

    // The registry alone writes ImageTags, whatever the role says.
    private async Task<List<string>> WritableKindsAsync()
    {
        var role = await Admin.FindAsync("/apis/rbac.authorization.k8s.io/v1/clusterroles/edit");
        var rules = role.Items("rules").Where(rule => rule.Texts("verbs").Contains("create")).ToList();
        return [.. KindTable.Served.All.Where(resource => rules.Exists(rule =>
                rule.Texts("apiGroups").Contains(resource.Group) && rule.Texts("resources").Contains(resource.Plural)))
            .Select(resource => resource.Kind.Kind).Except(["ImageTag"]).Order()];
    }

    private async Task<Limit> CreateLargestAsync(Growth growth, string name)
    {
        if (RecordedLimits.Find(growth) is not { } limit)
        {
            var found = await SearchAndCreateAsync(growth, name);
            RecordedLimits.Update(growth, found);
            return found;
        }

        var hint = $"{growth} no longer has the {limit}. If that is intended, run this test with UPDATE_GOLDEN=1";
        if (limit.Rejected is { } tooMany)
        {
            Assert.True(await RejectionOfAsync(growth, name, tooMany, isDryRun: false) is not null, hint);
        }

        var rejection = await RejectionOfAsync(growth, name, limit.Accepted, isDryRun: false);
        Assert.True(rejection is null, $"{hint}: {rejection}");
        return limit;
    }

    private async Task<Limit> SearchAndCreateAsync(Growth growth, string name)
    {
        // Most lists have either a small limit or only that of the object's size, and small requests are cheap.
        var accepted = 2;
        int? rejected = SmallLimitMax;
        var expected = growth.RejectedCount;
        if (await RejectionOfAsync(growth, name, SmallLimitMax, isDryRun: true) is null)
        {
            accepted = expected ?? growth.CountMax;
            rejected = null;
        }

        while (rejected - accepted > 1)
        {
            var middle = (accepted + rejected!.Value) / 2;
            if (await RejectionOfAsync(growth, name, middle, isDryRun: true) is null) accepted = middle;
            else rejected = middle;
        }

        while (await RejectionOfAsync(growth, name, accepted, isDryRun: false) is { } rejection)
        {
            Assert.True(accepted >= 1000, $"{growth} is accepted only in a dry run: {rejection}");
            rejected = accepted;
            accepted = Growth.Shrink(accepted, rejection);
        }

        Assert.True(accepted != expected, $"{growth} is accepted with {expected} elements; update growth.yaml");
        return new Limit(accepted, rejected);
    }

    private Task<string?> RejectionOfAsync(Growth growth, string name, int count, bool isDryRun) =>
        _teams.RejectionOfAsync(growth.Build(name, count), isDryRun);

    private async Task DeployBlueAsync()
    {
        const string Services = "/api/v1/namespaces/blue/services";
        var node = _teams.Pool.AddressOf(1);
        await Admin.CreateAsync(
            Services, "{metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}");
        await Admin.CreateAsync(Services, """
            metadata: {name: public}
            spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 9000, targetPort: 80}]}
            """);
        await Admin.CreateAsync("/apis/networking.k8s.io/v1/namespaces/blue/ingresses", """
            metadata: {name: web}
            spec:
              rules:
              - host: blue.test
                http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
            """);
        await Admin.CreateAsync("/apis/networking.k8s.io/v1/namespaces/blue/networkpolicies",
            "{metadata: {name: web}, spec: {podSelector: {}, ingress: [{ports: [{port: 80}]}]}}");
        await _teams.StartServerAsync("blue", "web");

        // The client needs DNS, the Service's rules and the policy's.
        await Admin.CreateAsync("/api/v1/namespaces/blue/pods", """
            metadata: {name: client}
            spec:
              containers:
              - {name: main, image: tools, command: [sh, -c, "until curl -sfm 2 http://web; do sleep 1; done"]}
              restartPolicy: Never
            """);
        await UntilServedAsync($"{node}:9000");
        await UntilServedAsync(node);
        await Admin.UntilAsync($"{Services}/public", found => found.Count("status", "loadBalancer", "ingress") == 1);
        await Admin.UntilAsync(
            "/api/v1/namespaces/blue/pods/client", pod => pod.Text("status", "phase") == "Succeeded");
        var events = await Admin.FindAsync("/api/v1/namespaces/blue/events?fieldSelector=reason=NetworkMissing");
        Assert.Empty(events.Items("items"));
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
    }, body => body == "version 1\n");
}
