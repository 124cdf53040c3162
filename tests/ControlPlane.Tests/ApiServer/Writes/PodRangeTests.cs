using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>Allocation of pod CIDRs to nodes.</summary>
public sealed class PodRangeTests
{
    private readonly TestApi _api = new();

    [Fact]
    public void Each_node_of_an_agent_has_a_range_of_its_own_until_all_are_taken()
    {
        const int count = 256;
        var ranges = Enumerable.Range(0, count).Select(i => RangeOf($"n{i}")).ToHashSet();
        Assert.Equal(count, ranges.Count);
        Assert.All(ranges, range => Assert.True(IPNetwork.Parse(ClusterNetwork.Pods)
            .Contains(IPNetwork.Parse(range!).BaseAddress)));
        Assert.Null(RangeOf("late"));
        _api.Delete(new(Node.Resource, null, "n7"));
        Assert.NotNull(RangeOf("later"));
    }

    [Fact]
    public void A_node_that_no_agent_runs_gets_none_before_one_takes_it()
    {
        _api.Create(Node.Resource, new() { ["metadata"] = new JsonObject { ["name"] = "n" } });
        Assert.Null(Find("n").Spec.PodCIDR);
        _api.Patch(new(Node.Resource, null, "n"), new()
        {
            ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [Node.AgentAnnotation] = "a" } },
        });
        Assert.NotNull(Find("n").Spec.PodCIDR);
        Assert.Null(RangeOf("simulated", new() { [Node.SimulatedLabel] = "true" }));
    }

    [Fact]
    public void A_range_stays_and_must_be_one()
    {
        var range = RangeOf("n");
        var key = new ControlPlane.Api.Resources.ResourceKey(Node.Resource, null, "n");
        _api.Patch(key, new() { ["spec"] = new JsonObject { ["podCIDR"] = null } });
        Assert.Equal(range, Find("n").Spec.PodCIDR);
        Assert.Contains("may not change podCIDR", Assert.Throws<ApiException>(() => _api.Patch(
            key, new() { ["spec"] = new JsonObject { ["podCIDR"] = "10.1.0.0/24" } })).Message);
        Assert.Contains("spec.podCIDR: Invalid value: \"10.1.0.9/99\"", Assert.Throws<ApiException>(() => _api.Create(
            Node.Resource, new()
            {
                ["metadata"] = new JsonObject { ["name"] = "other" },
                ["spec"] = new JsonObject { ["podCIDR"] = "10.1.0.9/99" },
            })).Message);
    }

    [Fact]
    public void Ranges_are_used_in_order_and_around_one_that_was_set_by_hand()
    {
        UseRanges(new("10.8.0.0/24,10.9.0.0/26", "26"));
        _api.Create(Node.Resource, Given.Parse("{'metadata':{'name':'hand'},'spec':{'podCIDR':'10.8.0.0/25'}}"));
        Assert.Equal(["10.8.0.128/26", "10.8.0.192/26"], new[] { RangeOf("a"), RangeOf("b") }.Order());
        Assert.Equal("10.9.0.0/26", RangeOf("c"));
        Assert.Null(RangeOf("d"));
    }

    [Fact]
    public async Task A_node_without_a_range_gets_an_event_and_then_a_range_that_is_added()
    {
        UseRanges(new("10.8.0.0/24"));
        RangeOf("first");
        Assert.Null(RangeOf("late"));
        var time = new FakeTimeProvider();
        var request = new PodCidrRequester(_api, time, NullLogger.Instance).RequestAsync(Find("late"), default);
        var reported = await _api.Until(() => _api.All<Event>().SingleOrDefault(), "the event");
        Assert.Equal(("CIDRNotAvailable", "late"), (reported.Reason, reported.InvolvedObject.Name));

        _api.Patch(new(ConfigMap.Resource, "kube-system", "cluster-network"),
            Given.Parse("{'data':{'cluster-cidr':'10.8.0.0/24,10.9.0.0/24'}}"));
        time.Advance(PodCidrRequester.Interval);
        Assert.Equal("10.9.0.0/24", (await request.OrTimeoutAsync()).Spec.PodCIDR);
    }

    [Fact]
    public void A_ServiceCIDR_adds_cluster_IPs_when_the_primary_range_is_full()
    {
        UseRanges(new(ServiceRange: "10.7.0.0/28"));
        string AddressOf(string name, string address = "") => _api.Create(Service.Resource, Given.Parse(
            $"{{'metadata':{{'name':'{name}','namespace':'default'}},"
                + $"'spec':{{'clusterIP':'{address}','ports':[{{'port':80}}]}}}}")).As<Service>().Spec.ClusterIP!;
        Assert.All(Enumerable.Range(0, 14).Select(i => AddressOf($"s{i}")), one => Assert.StartsWith("10.7.0.", one));
        Assert.Contains("create a ServiceCIDR", Assert.Throws<ApiException>(() => AddressOf("more")).Message);
        Assert.Contains("is 10.7.0.0/28", Assert.Throws<ApiException>(() => AddressOf("own", "10.6.0.9")).Message);

        _api.Create(ClusterRanges.ServiceCidrs,
            Given.Parse("{'metadata':{'name':'more'},'spec':{'cidrs':['fd00::/112','10.6.0.0/24']}}"));
        Assert.Equal("10.6.0.9", AddressOf("own", "10.6.0.9"));
        Assert.StartsWith("10.6.0.", AddressOf("more"));
    }

    [Fact]
    public void An_existing_cluster_gains_pod_ranges_and_keeps_all_else()
    {
        var extended = new RangeSettings("10.128.0.0/12", "26", "10.7.0.0/24").AddTo(ClusterRanges.Default);
        Assert.Equal(ClusterRanges.Default.With("10.244.0.0/16,10.128.0.0/12", null, null), extended);
        Assert.Equal(extended, new RangeSettings("10.244.0.0/16").AddTo(extended));
        Assert.Throws<FormatException>(() => new RangeSettings("10.244.0.0/15").AddTo(extended));
    }

    [Theory]
    [InlineData("10.8.0.0", null, null, "cluster-cidr 10.8.0.0: give an IPv4 network")]
    [InlineData("fd00::/48", null, null, "cluster-cidr fd00::/48: give an IPv4 network")]
    [InlineData("10.8.0.0/25", null, null, "prefix length from 8 to 24")]
    [InlineData("10.8.0.0/14,10.9.0.0/16", null, null, "10.9.0.0/16 overlaps 10.8.0.0/14")]
    [InlineData(null, null, "10.244.7.0/24", "10.244.0.0/16 overlaps 10.244.7.0/24")]
    [InlineData(null, "31", null, "node-cidr-mask-size 31: give a number")]
    public void Wrong_ranges_are_rejected_as_flags_and_in_the_ConfigMap(
        string? pods, string? mask, string? services, string message)
    {
        Assert.Contains(
            message, Assert.Throws<FormatException>(new RangeSettings(pods, mask, services).ForNewCluster).Message);
        Assert.Contains(message, Assert.Throws<ApiException>(() => SetRanges(new JsonObject
        {
            ["cluster-cidr"] = pods ?? "",
            ["node-cidr-mask-size"] = mask ?? "",
            ["service-cluster-ip-range"] = services ?? "",
        })).Message);
    }

    private void UseRanges(RangeSettings settings) => SetRanges(settings.ForNewCluster().ToData());

    private void SetRanges(JsonObject data)
    {
        _api.Create(Namespace.Resource, Given.Parse("{'metadata':{'name':'kube-system'}}"));
        _api.Create(ConfigMap.Resource, new()
        {
            ["metadata"] = new JsonObject { ["name"] = "cluster-network", ["namespace"] = "kube-system" },
            ["data"] = data,
        });
    }

    private string? RangeOf(string name, JsonObject? labels = null)
    {
        _api.Create(Node.Resource, new()
        {
            ["metadata"] = new JsonObject
            {
                ["name"] = name,
                ["labels"] = labels,
                ["annotations"] = new JsonObject { [Node.AgentAnnotation] = "agent" },
            },
        });
        return Find(name).Spec.PodCIDR;
    }

    private Node Find(string name) => _api.Find<Node>(null, name)!;
}
