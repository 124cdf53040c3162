using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Tests.Api.Kinds;

/// <summary>
/// Ingresses and network policies are stored for third-party controllers, which rely on the same validation as in
/// Kubernetes.
/// </summary>
public sealed class NetworkKindsTests
{
    [Theory]
    [InlineData("{}", "spec: Invalid value: {}: either `defaultBackend` or `rules` must be specified")]
    [InlineData("""{"defaultBackend":{}}""", "spec.defaultBackend: Required value: resource or service backend is required")]
    [InlineData("""{"defaultBackend":{"service":{"name":"s"}}}""", "spec.defaultBackend: Required value: port name or number is required")]
    [InlineData("""{"defaultBackend":{"service":{"name":"s","port":{"name":"http","number":80}}}}""", "spec.defaultBackend: Invalid value: \"\": cannot set both port name & port number")]
    [InlineData("""{"defaultBackend":{"service":{"name":"s","port":{"number":99999}}}}""", "spec.defaultBackend.service.port.number: Invalid value: 99999: must be between 1 and 65535, inclusive")]
    [InlineData("""{"defaultBackend":{"service":{"name":"s","port":{"number":1}},"resource":{}}}""", "spec.defaultBackend: Invalid value: \"\": cannot set both resource and service backends")]
    [InlineData("""{"rules":[{"host":"10.0.0.1"}]}""", "spec.rules[0].host: Invalid value: \"10.0.0.1\": must be a DNS name, not an IP address")]
    [InlineData("""{"rules":[{"host":"*.example.com"}],"tls":[{"hosts":["*.example.com"]}]}""", null)]
    [InlineData("""{"rules":[{"http":{"paths":[]}}]}""", "spec.rules[0].http.paths: Required value")]
    [InlineData("""{"rules":[{"http":{"paths":[{"path":"/","backend":{"resource":{}}}]}}]}""", "spec.rules[0].http.paths[0].pathType: Required value: pathType must be specified")]
    [InlineData("""{"rules":[{"http":{"paths":[{"path":"a","pathType":"Prefix","backend":{"resource":{}}}]}}]}""", "spec.rules[0].http.paths[0].path: Invalid value: \"a\": must be an absolute path")]
    [InlineData("""{"rules":[{"http":{"paths":[{"path":"/a/../b","pathType":"Exact","backend":{"resource":{}}}]}}]}""", "spec.rules[0].http.paths[0].path: Invalid value: \"/a/../b\": must not contain '/../'")]
    [InlineData("""{"rules":[{"http":{"paths":[{"pathType":"ImplementationSpecific","backend":{"resource":{}}}]}}]}""", null)]
    public void An_ingress_is_rejected_as_a_real_server_rejects_it(string spec, string? rejection) =>
        Assert.Equal(rejection, RejectionOf("ingresses", spec));

    [Theory]
    [InlineData("{}", null)]
    [InlineData("""{"policyTypes":["Ingres"]}""", "spec.policyTypes[0]: Unsupported value: \"Ingres\": supported values: \"Egress\", \"Ingress\"")]
    [InlineData("""{"podSelector":{"matchExpressions":[{"key":"a","operator":"In"}]}}""", "spec.podSelector.matchExpressions[0].values: Required value: must be specified when `operator` is 'In' or 'NotIn'")]
    [InlineData("""{"ingress":[{"from":[{}]}]}""", "spec.ingress[0].from[0]: Required value: must specify a peer")]
    [InlineData("""{"egress":[{"to":[{"podSelector":{},"ipBlock":{"cidr":"10.0.0.0/8"}}]}]}""", "spec.egress[0].to[0]: Forbidden: may not specify both ipBlock and another peer")]
    [InlineData("""{"ingress":[{"ports":[{"port":80,"endPort":79}]}]}""", "spec.ingress[0].ports[0].endPort: Invalid value: 79: must be greater than or equal to `port`")]
    [InlineData("""{"ingress":[{"ports":[{"port":"http","endPort":79}]}]}""", "spec.ingress[0].ports[0].endPort: Invalid value: 79: may not be specified when `port` is non-numeric")]
    [InlineData("""{"ingress":[{"from":[{"ipBlock":{"cidr":"10.0.0.0/33"}}]}]}""", "spec.ingress[0].from[0].ipBlock.cidr: Invalid value: \"10.0.0.0/33\": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)")]
    [InlineData("""{"ingress":[{"from":[{"ipBlock":{"cidr":"10.0.0.0/8","except":["10.1.0.0/16","11.0.0.0/16"]}}]}]}""", "spec.ingress[0].from[0].ipBlock.except[1]: Invalid value: \"11.0.0.0/16\": must be a strict subset of `cidr`")]
    public void A_network_policy_is_rejected_as_a_real_server_rejects_it(string spec, string? rejection) =>
        Assert.Equal(rejection, RejectionOf("networkpolicies", spec));

    [Theory]
    [InlineData("""{"controller":"a.io/b"}""", null)]
    [InlineData("""{"controller":"nginx"}""", "spec.controller: Invalid value: \"nginx\": must be a domain-prefixed path (such as \"acme.io/foo\")")]
    [InlineData("""{"controller":"a.io/b","parameters":{"kind":"K","name":"n","scope":"Namespace"}}""", "spec.parameters.namespace: Required value: `parameters.scope` is set to 'Namespace'")]
    public void An_ingress_class_is_rejected_as_a_real_server_rejects_it(string spec, string? rejection) =>
        Assert.Equal(rejection, RejectionOf("ingressclasses", spec));

    [Theory]
    [InlineData("0.0.0.0/0", "10.0.0.0/8", true)]
    [InlineData("10.0.0.0/8", "10.0.0.0/8", false)]
    [InlineData("10.0.0.0/8", "10.255.255.255/32", true)]
    [InlineData("::/0", "10.0.0.0/8", false)]
    [InlineData("2001:db8::/32", "2001:db8:0:1::/64", true)]
    [InlineData("2001:db8::/32", "2001:db9::/64", false)]
    [InlineData("::ffff:0:0/96", "::ffff:10.1.2.3/128", true)]
    public void A_cidr_contains_its_strict_subsets(string range, string part, bool expected)
    {
        Assert.True(NetworkRange.TryParse(range, out var whole));
        Assert.True(NetworkRange.TryParse(part, out var other));
        Assert.Equal(expected, whole.StrictlyContains(other));
    }

    [Theory]
    [InlineData("10.0.0/8")]
    [InlineData("10.0.0.0")]
    [InlineData("10.0.0.01/8")]
    [InlineData("10.0.0.256/8")]
    [InlineData("1:2:3:4:5:6:7/8")]
    [InlineData("1:2:3:4:5:6:7::8/8")]
    [InlineData("1::2::3/8")]
    [InlineData("1.2.3.4::/8")]
    [InlineData("::12345/8")]
    [InlineData("::/129")]
    [InlineData(":/8")]
    [InlineData("/8")]
    public void An_invalid_cidr_is_not_parsed(string text) => Assert.False(NetworkRange.TryParse(text, out _));

    private static string? RejectionOf(string plural, string spec)
    {
        Assert.True(KindTable.Served.TryFind("networking.k8s.io", "v1", plural, out var resource));
        var rules = KindTable.RulesOf(resource);
        var document = new JsonObject { ["spec"] = JsonNode.Parse(spec) };
        rules.Default(document);
        var errors = new FieldErrors();
        rules.CheckWithTypes(ObjectCheck.Of(document, errors));
        return errors.Any ? string.Join('\n', errors.All.Select(error => $"{error.Field}: {error.Message}")) : null;
    }
}
