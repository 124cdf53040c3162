using System.Net;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class SharedBudgetTests : IDisposable
{
    private readonly Scratch _data = new();

    private NetworkCache Cache => new(_data.DirectoryPath);

    /// <summary>Returns budgets whose directory is absent, so that nothing is saved.</summary>
    internal static NodeBudgets Unsaved() =>
        new(new NetworkCache(Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid()}")));

    public void Dispose() => _data.Dispose();

    [Fact]
    public void No_sequence_of_changes_displaces_an_object_or_exceeds_a_limit()
    {
        var random = new Random(1);
        var budget = new SharedBudget("rules", 1000, 200);
        var costs = new Dictionary<(int Space, int Name), int>();
        var shortages = 0;
        for (var step = 0; step < 2000; step++)
        {
            costs[(random.Next(20), random.Next(3))] = random.Next(1 << random.Next(10));
            var claims = costs.Select(one => new BudgetClaim($"{one.Key.Space}", $"{one.Key}", one.Value)).ToList();
            var before = budget.Granted;
            var results = claims.Zip(budget.Allocate(claims)).ToList();
            foreach (var (claim, grant) in results)
            {
                Assert.Equal(grant.Shortage is null ? claim.Cost : before.GetValueOrDefault(claim.Key), grant.Amount);
                Assert.True(grant.Shortage is null || claim.Cost > before.GetValueOrDefault(claim.Key));
            }

            shortages += results.Count(one => one.Second.Shortage is not null);
            Assert.InRange(results.Sum(one => one.Second.Amount), 0, 1200);
            Assert.InRange(
                results.GroupBy(one => one.First.Namespace).Max(own => own.Sum(one => one.Second.Amount)), 0, 200);
        }

        Assert.NotEqual(0, shortages);
    }

    [Fact]
    public void A_small_user_fits_after_large_ones_took_the_shared_sum()
    {
        var budget = new SharedBudget("rules", 1000, 200);
        var claims = Enumerable.Range(0, 7).Select(space => new BudgetClaim($"{space}", $"{space}", 200)).ToList();
        budget.Allocate(claims);
        Assert.Equal([200, 200, 200, 200, 200, 0, 0, 10],
            budget.Allocate([.. claims, new("blue", "blue", 10)]).Select(grant => grant.Amount));
    }

    [Fact]
    public void An_older_service_that_grows_displaces_no_other_even_after_a_restart()
    {
        var young = ("young", Ports: 7000, Pods: 2);
        Assert.Equal(["old 2000x1", "young 7000x2"], Serve(new(Cache), ("old", 2000, 1), young));

        // Each call starts from the files, as a restarted agent does.
        Assert.Equal(["old 2000x1", "young 7000x2", "old: each port reaches only some of its endpoints"],
            Serve(new(Cache), ("old", 2000, 4), young));
        Assert.Equal(["old 2001x1", "young 7000x2", "old: each port reaches only some of its endpoints"],
            Serve(new(Cache), ("old", 2001, 4), young));
        Assert.Equal(["old 2001x1", "young 7000x2", "old: its last ports are not served"],
            Serve(new(Cache), ("old", 7000, 1), young));
    }

    [Fact]
    public void A_namespace_above_its_limit_keeps_what_is_served()
    {
        Cache.SaveGrants("service", new Dictionary<string, long> { ["red/big"] = 100_000 });
        Assert.Equal(["big 300x100", "new: it is not served"], Serve(new(Cache), ("big", 300, 100), ("new", 1, 1)));
    }

    [Fact]
    public void Without_isolation_a_service_beyond_the_sum_affects_no_other() => Assert.Equal(
        ["small 1x2", "huge: it is not served"], Serve(Unsaved(), ("huge", 10_000, 250), ("small", 1, 2)));

    [Fact]
    public void A_headless_service_with_too_many_SRV_records_keeps_its_addresses()
    {
        var (service, slice) = ServiceWith("db", 10_000, 250);
        var table = ServiceTable.Of(
            [service with { Spec = service.Spec with { ClusterIP = "None" } }], [slice], "n", Unsaved());
        Assert.Equal(250, table.Zone.Find("db.red.svc.cluster.local")!.Count);
        Assert.Contains("needs 2500000 SRV records", Assert.Single(table.Warnings).Message);
    }

    [Fact]
    public void A_pod_whose_host_ports_were_skipped_does_not_get_them_by_being_adopted_first()
    {
        var first = PodWith("first", 3000);
        var second = PodWith("second", 3000);
        var rules = new HostPortRules(new NodeBudgets(Cache), Cache);
        Assert.Equal(3000, rules.Add(first, IPAddress.Loopback, isAdopted: false, out _).Length);
        Assert.Empty(rules.Add(second, IPAddress.Loopback, isAdopted: false, out var shortage));
        Assert.Equal("needs 3000 host ports, and its namespace may use 5000 in total", shortage);

        rules = new(new NodeBudgets(Cache), Cache);
        Assert.Empty(rules.Add(second, IPAddress.Loopback, isAdopted: true, out _));
        Assert.NotEmpty(rules.Add(first, IPAddress.Loopback, isAdopted: true, out _));
        rules.Remove(first);
        Assert.NotEmpty(rules.Add(second, IPAddress.Loopback, isAdopted: false, out _));

        static Pod PodWith(string uid, int count) => new()
        {
            Metadata = new() { Namespace = "red", Uid = uid },
            Spec = new()
            {
                Containers = [.. Enumerable.Range(1, count)
                    .Select(port => new Container { Ports = [new() { HostPort = port }] })],
            },
        };
    }

    [Fact]
    public async Task A_load_balancer_keeps_its_port_from_an_older_one_after_a_restart()
    {
        var old = new ObjectName("red", "old");
        var young = new ObjectName("blue", "young");
        List<DnatRule> rules =
            [new(IPAddress.Loopback, DnatRule.Tcp, 9000, []) { PortUse = LoadBalancerUse.BoundByPod }];
        await using (var ports = CreatePorts(_ => false))
        {
            Assert.Empty(await ports.SetAsync([(young, rules)]));
        }

        await using var restarted = CreatePorts(_ => false);
        Assert.Equal(KeyValuePair.Create(old, "port 9000 is in use by a Service in another namespace"),
            Assert.Single(await restarted.SetAsync([(old, rules), (young, rules)])));
    }

    [Fact]
    public async Task A_load_balancer_that_adds_an_unavailable_port_loses_no_port_to_another()
    {
        var blue = new ObjectName("blue", "web");
        var red = new ObjectName("red", "web");
        var rule = new DnatRule(IPAddress.Loopback, DnatRule.Tcp, 9000, []) { PortUse = LoadBalancerUse.BoundByPod };
        await using var ports = CreatePorts(one => one.Port == 9001);
        Assert.Equal([red], (await ports.SetAsync([(blue, [rule]), (red, [rule])])).Keys);
        for (var pass = 0; pass < 2; pass++)
        {
            Assert.Equal(2, (await ports.SetAsync([(blue, [rule, rule with { Port = 9001 }]), (red, [rule])])).Count);
        }

        Assert.Equal([red], (await ports.SetAsync([(blue, [rule]), (red, [rule])])).Keys);
    }

    [Fact]
    public async Task A_load_balancer_that_outgrows_its_budget_keeps_its_open_ports()
    {
        var (grown, _) = ServiceWith("big", 251, 0);
        var before = grown with { Spec = grown.Spec with { Ports = grown.Spec.Ports[1..] } };
        Cache.SaveGrants("port", new Dictionary<string, long> { ["red/big"] = 250 });
        Assert.Empty(await ExposeAsync(before, new(Cache)));
        Assert.Contains("so only 250 are open", Assert.Single(await ExposeAsync(grown, new(Cache))).Message);
        Assert.Empty(await ExposeAsync(before, new(Cache)));

        async Task<List<NetworkWarning<Service>>> ExposeAsync(Service service, NodeBudgets budgets)
        {
            await using var ports = CreatePorts(_ => false);
            var problems = new List<NetworkWarning<Service>>();
            var rules = Assert.Single(LoadBalancerController.WithinBudgets(
                    [new(service, [], "n", IPAddress.Loopback)], budgets, ports, problems))
                .Rules.ConvertAll(rule => rule with { PortUse = LoadBalancerUse.BoundByPod });
            Assert.Equal(Enumerable.Range(2, 250), rules.Select(rule => rule.Port));
            Assert.Empty(await ports.SetAsync([(new("red", "big"), rules)]));
            return problems;
        }
    }

    private LoadBalancerPorts CreatePorts(Func<DnatRule, bool> isForwarded) =>
        new(isForwarded, Cache, TimeProvider.System, NullLogger.Instance);

    // Returns "NAME PORTSxENDPOINTS" for each served Service, and then the effect that each warning names.
    private static List<string> Serve(NodeBudgets budgets, params (string Name, int Ports, int Pods)[] wanted)
    {
        var all = wanted.Select(one => ServiceWith(one.Name, one.Ports, one.Pods)).ToList();
        var table = ServiceTable.Of(all.Select(one => one.Service), all.ConvertAll(one => one.Slice), "n", budgets);
        var names = all.ToDictionary(one => one.Service.Spec.ClusterIP!, one => one.Service.Metadata.Name);
        return
        [
            .. table.Rules.GroupBy(rule => names[$"{rule.Address}"])
                .Select(rules => $"{rules.Key} {rules.Count()}x{rules.Min(rule => rule.Targets.Length)}"),
            .. table.Warnings
                .Select(one => $"{one.About.Metadata.Name}: {one.Message.Split(", so ")[1].Split(';')[0]}"),
        ];
    }

    private static (Service Service, EndpointSlice Slice) ServiceWith(string name, int portCount, int podCount)
    {
        var ports = Enumerable.Range(1, portCount).ToList();
        var service = new Service
        {
            Metadata = new() { Namespace = "red", Name = name },
            Spec = new()
            {
                ClusterIP = $"10.96.0.{(int)name[0]}",
                Ports = [.. ports.Select(port => new ServicePort { Name = $"p{port}", Port = port })],
            },
        };
        var slice = ServiceDnatRulesTests.Slice(
            name, ("", 80), [.. Enumerable.Range(1, podCount).Select(pod => $"10.244.0.{pod}")]);
        return (service, slice with
        {
            Metadata = slice.Metadata with { Namespace = "red" },
            Ports = [.. ports.Select(port => slice.Ports[0] with { Name = $"p{port}" })],
        });
    }
}
