using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Tests.Agent.Networking;

/// <summary>Tests the DNAT rules generated for Services.</summary>
public sealed class ServiceDnatRulesTests
{
    [Fact]
    public void A_port_maps_to_the_port_of_the_same_name_in_all_slices()
    {
        var service = Named("web", "10.96.0.7", new() { Name = "http", Port = 80, NodePort = 30_080 },
            new() { Name = "dns", Port = 53, Protocol = "UDP" });
        Assert.Equal(
            [
                "10.96.0.7 6 80: 10.244.0.2:8080 10.244.0.3:8080 10.244.1.2:9090",
                "machine 6 30080: 10.244.0.2:8080 10.244.0.3:8080 10.244.1.2:9090", "10.96.0.7 17 53: ",
            ],
            Texts([service], Slice("web", ("http", 8080), "10.244.0.3", "10.244.0.2"),
                Slice("web", ("http", 9090), "10.244.1.2"), Slice("other", ("http", 80), "10.244.1.9")));
    }

    [Fact]
    public void A_stored_slice_with_a_port_out_of_range_affects_no_other_service() => Assert.Equal(
        ["10.96.0.7 6 80: ", "10.96.0.8 6 80: 10.244.0.3:8080"],
        Texts(
            [
                Named("bad", "10.96.0.7", new ServicePort { Port = 80 }),
                Named("web", "10.96.0.8", new ServicePort { Port = 80 }),
            ],
            Slice("bad", ("", 70_000), "10.244.0.2"), Slice("web", ("", 8080), "10.244.0.3")));

    [Fact]
    public void Pods_that_are_not_ready_and_services_without_an_address_are_left_out()
    {
        var slice = Slice("web", ("", 80), "10.244.0.2", "fd00::1");
        slice = slice with
        {
            Endpoints = [.. slice.Endpoints, new() { Addresses = ["10.244.0.9"], Conditions = new(Ready: false) }],
        };
        Assert.Equal(["10.96.0.7 6 80: 10.244.0.2:80"],
            Texts([Named("web", "10.96.0.7", new ServicePort { Port = 80 }), Named("web", "None", new ServicePort()),
                Named("web", null, new ServicePort()), Named("web", "fd00::7", new ServicePort())], slice));
    }

    [Theory]
    [InlineData("Local", "Cluster", "10.244.0.2:80", "10.244.0.2:80 10.244.1.2:80")]
    [InlineData("Cluster", "Local", "10.244.0.2:80 10.244.1.2:80", "10.244.0.2:80")]
    public void A_local_policy_routes_only_to_pods_on_this_node(
        string inside, string outside, string byAddress, string byPort)
    {
        var service = Named("web", "10.96.0.7", new ServicePort { Port = 80, NodePort = 30_080 });
        var spec = service.Spec with { InternalTrafficPolicy = inside, ExternalTrafficPolicy = outside };
        var slice = Slice("web", ("", 80), "10.244.0.2", "10.244.1.2");
        slice = slice with { Endpoints = [.. slice.Endpoints.Select((one, i) => one with { NodeName = $"n{i + 1}" })] };
        Assert.Equal([$"10.96.0.7 6 80: {byAddress}", $"machine 6 30080: {byPort}"],
            Texts([service with { Spec = spec }], slice));
    }

    // Columns: the states of the pods on n1 and n2 (r: ready, t: terminating and serving), the policy, and the targets
    // or the behavior without any.
    [Theory]
    [InlineData("tr", "Cluster", "10.244.0.2")]
    [InlineData("t-", "Cluster", "10.244.0.1")]
    [InlineData("tr", "Local", "10.244.0.1")]
    [InlineData("-r", "Local", "drop")]
    [InlineData("--", "Local", "reject")]
    [InlineData("--", "Cluster", "reject")]
    public void Terminating_pods_serve_when_no_ready_one_is_left(string states, string policy, string expected)
    {
        var service = Named("web", "10.96.0.7", new ServicePort { Port = 80 });
        var slice = Slice("web", ("", 80)) with
        {
            Endpoints = [.. states.Select((state, i) => new SliceEndpoint
            {
                Addresses = [$"10.244.0.{i + 1}"],
                NodeName = $"n{i + 1}",
                Conditions = new(Ready: state == 'r', Serving: state != '-', Terminating: state != 'r'),
            })],
        };
        var forward = new ServiceDnatRules(service with { Spec = service.Spec with { InternalTrafficPolicy = policy } },
            [slice], "n1", null).Build(long.MaxValue).Single();
        Assert.Equal(expected, !forward.Targets.IsEmpty ? $"{forward.Targets.Single().Address}"
            : forward.DropsPackets ? "drop" : "reject");
    }

    [Theory]
    [InlineData("", "10.96.0.7")]
    [InlineData("nonsense, 192.0.2.0/28", "192.0.2.9 10.96.0.7")]
    public void External_addresses_are_routed_only_inside_the_allowed_ranges(string ranges, string expected)
    {
        var service = Named("web", "10.96.0.7", new ServicePort { Port = 80 });
        var spec = JsonSerializer.Deserialize(
            """{"spec": {"clusterIP": "10.96.0.7", "externalIPs": ["192.0.2.9", "192.0.2.99", "fd00::1"]}}""",
            Service.TypeInfo)!.Spec;
        spec = spec with { Ports = service.Spec.Ports };
        var rules = new ServiceDnatRules(service with { Spec = spec }, [], "n1", null, new(ranges));
        Assert.Equal(expected, string.Join(' ', rules.Build(rules.Claim.Cost).Select(rule => rule.Address)));
        Assert.Equal(expected.Split(' ').Length, rules.Claim.Cost);
    }

    [Theory]
    [InlineData("service.kubernetes.io/service-proxy-name")]
    [InlineData("service.kubernetes.io/headless")]
    public void A_service_for_another_proxy_gets_no_rules(string label)
    {
        var service = Named("web", "10.96.0.7", new ServicePort { Port = 80 });
        var labels = ImmutableDictionary<string, string>.Empty.Add(label, "");
        Assert.Empty(Texts([service with { Metadata = service.Metadata with { Labels = labels } }]));
    }

    [Fact]
    public void Sticky_clients_are_spread_and_move_only_when_their_pod_goes()
    {
        var all = new DnatRule(null, DnatRule.Tcp, 80,
            [.. Enumerable.Range(2, 4).Select(last => IPEndPoint.Parse($"10.244.0.{last}:80"))]);
        var fewer = all with { Targets = all.Targets.RemoveAt(1) };
        var clients = Enumerable.Range(0, 256).Select(number => (byte)number).ToList();
        Assert.All(all.Targets, pod => Assert.InRange(clients.Count(one => all.TargetFor(one).Equals(pod)), 40, 90));
        Assert.All(clients.Where(client => !all.TargetFor(client).Equals(all.Targets[1])),
            client => Assert.Equal(all.TargetFor(client), fewer.TargetFor(client)));
    }

    private static IEnumerable<string> Texts(IEnumerable<Service> services, params EndpointSlice[] slices) =>
        ServiceTable.Of(services, slices, "n1", SharedBudgetTests.Unsaved()).Rules.Select(forward =>
            $"{forward.Address?.ToString() ?? "machine"} {forward.Protocol} {forward.Port}: "
                + string.Join(' ', forward.Targets));

    private static Service Named(string name, string? address, params ServicePort[] ports) => new()
    {
        Metadata = new ObjectMeta { Name = name, Namespace = "default" },
        Spec = new() { ClusterIP = address, Ports = [.. ports] },
    };

    internal static EndpointSlice Slice(string service, (string Name, int Number) port, params string[] addresses) =>
        new()
        {
            Metadata = new ObjectMeta
            {
                Namespace = "default",
                Labels = ImmutableDictionary<string, string>.Empty.Add("kubernetes.io/service-name", service),
            },
            Ports = [new() { Name = port.Name, Port = port.Number }],
            Endpoints = [.. addresses.Select(address => new SliceEndpoint { Addresses = [address] })],
        };
}
