using System.Net;
using System.Text.Json;
using ControlPlane.Agent.Networking.Policies;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class PolicyCompilerTests
{
    [Fact]
    public void A_namespace_with_too_many_rules_stays_isolated_and_does_not_affect_others()
    {
        var ports = Enumerable.Range(1, NodeBudgets.PolicyRulesPerNamespaceMax)
            .Select(port => $$"""{"port": {{port}} }""");
        var compiler = CompilerOf(new(
            [PolicyIn("a", $$"""{"ports": [{{string.Join(',', ports)}}]}"""), PolicyIn("b", "{}")],
            [PodIn("a"), PodIn("b")], []));

        Assert.Equal([(1, 0), (1, 1)], compiler.Compile("n").Select(one => (one.Pods.Count, one.Rules.Count)));
        Assert.Equal("a", Assert.Single(compiler.Oversized).About.Metadata.Namespace);
    }

    [Theory]
    [InlineData("::/0", 0)]
    [InlineData("10.1.2.3/24", 256)]
    [InlineData("0.0.0.0/0", 1L << 32)]
    public void A_block_allows_only_its_IPv4_addresses(string cidr, long count)
    {
        var policy = PolicyIn("a", $$"""{"from": [{"ipBlock": {"cidr": "{{cidr}}"} }]}""");
        var rule = CompilerOf(new([policy], [PodIn("a")], [])).Compile("n")[0].Rules[0];

        Assert.Empty(rule.PeerPods);
        Assert.Equal(count, rule.PeerRanges.Sum(range => 1L + range.Last - range.First));
    }

    [Fact]
    public void The_cache_yields_the_same_rules()
    {
        const string Rule = """{"from": [{"namespaceSelector": {}}], "ports": [{"port": "web"}, {"port": 53}]}""";
        var inputs = new PolicyInputs(
            [PolicyIn("a", Rule)], [PodIn("a"), PodIn("b")], [new() { Metadata = new() { Name = "b" } }]);
        var data = Directory.CreateTempSubdirectory();
        new NetworkCache(data.FullName).Save(inputs);
        var loaded = new NetworkCache(data.FullName).Policies!;
        data.Delete(recursive: true);

        Assert.Equal(JsonSerializer.Serialize(CompilerOf(inputs).Compile("n")),
            JsonSerializer.Serialize(CompilerOf(loaded).Compile("n")));
    }

    [Fact]
    public void An_older_policy_that_grows_does_not_displace_one_of_its_namespace()
    {
        var budgets = SharedBudgetTests.Unsaved();
        Assert.Equal([1, 1], RuleCounts(oldPorts: 1));
        Assert.Equal([0, 1], RuleCounts(oldPorts: 2500));

        IEnumerable<int> RuleCounts(int oldPorts) =>
            new PolicyCompiler(new([Named("old", oldPorts), Named("new", 3000)], [PodIn("a")], []), budgets)
                .Compile("n").Select(one => one.Rules.Count);

        static NetworkPolicyView Named(string name, int count)
        {
            var ports = Enumerable.Range(1, count).Select(port => $$"""{"port": {{port}} }""");
            return PolicyIn("a", $$"""{"ports": [{{string.Join(',', ports)}}]}""") with
            {
                Metadata = new() { Namespace = "a", Name = name },
            };
        }
    }

    private static PolicyCompiler CompilerOf(PolicyInputs inputs) => new(inputs, SharedBudgetTests.Unsaved());

    private static NetworkPolicyView PolicyIn(string space, string rule) => JsonSerializer.Deserialize(
        $$"""{"metadata": {"namespace": "{{space}}"}, "spec": {"ingress": [{{rule}}]} }""",
        NetworkPolicyView.TypeInfo)!;

    private static Pod PodIn(string space) => PolicyInputs.WithAddress(new()
    {
        Metadata = new() { Namespace = space },
        Spec = new() { NodeName = "n", Containers = [new() { Ports = [new() { Name = "web", Port = 80 }] }] },
    }, new IPAddress([10, 244, 0, (byte)space[0]]));
}
