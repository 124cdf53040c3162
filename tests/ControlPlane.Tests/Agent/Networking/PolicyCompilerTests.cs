using System.Net;
using System.Text.Json;
using ControlPlane.Agent.Networking;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class PolicyCompilerTests
{
    [Fact]
    public void A_namespace_with_too_many_rules_stays_isolated_and_does_not_affect_others()
    {
        var ports = Enumerable.Range(1, PolicyCompiler.RulesMax).Select(port => $$"""{"port": {{port}} }""");
        var compiler = new PolicyCompiler(new(
            [PolicyIn("a", $$"""{"ports": [{{string.Join(',', ports)}}]}"""), PolicyIn("b", "{}")],
            [PodIn("a"), PodIn("b")], []));

        Assert.Equal([(1, 0), (1, 1)], compiler.Compile("n").Select(one => (one.Pods.Count, one.Rules.Count)));
        Assert.Equal("a", Assert.Single(compiler.Oversized));
    }

    [Theory]
    [InlineData("::/0", 0)]
    [InlineData("10.1.2.3/24", 256)]
    [InlineData("0.0.0.0/0", 1L << 32)]
    public void A_block_allows_only_its_IPv4_addresses(string cidr, long count)
    {
        var policy = PolicyIn("a", $$"""{"from": [{"ipBlock": {"cidr": "{{cidr}}"} }]}""");
        var rule = new PolicyCompiler(new([policy], [PodIn("a")], [])).Compile("n")[0].Rules[0];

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

        Assert.Equal(JsonSerializer.Serialize(new PolicyCompiler(inputs).Compile("n")),
            JsonSerializer.Serialize(new PolicyCompiler(loaded).Compile("n")));
    }

    private static NetworkPolicyView PolicyIn(string space, string rule) => JsonSerializer.Deserialize(
        $$"""{"metadata": {"namespace": "{{space}}"}, "spec": {"ingress": [{{rule}}]} }""",
        NetworkPolicyView.TypeInfo)!;

    private static Pod PodIn(string space) => PolicyInputs.WithAddress(new()
    {
        Metadata = new() { Namespace = space },
        Spec = new() { NodeName = "n", Containers = [new() { Ports = [new() { Name = "web", Port = 80 }] }] },
    }, new IPAddress([10, 244, 0, (byte)space[0]]));
}
