using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class DynamicPortTests
{
    private readonly TestApi _api = new();

    [Fact]
    public async Task A_binding_adds_the_ports_and_their_variables()
    {
        var pod = _api.Create(Pod.Resource, PodOf("http, my-dns/udp"));
        var without = await _api.BindAsync([new("ns", "p", pod.Uid, "n")], default);
        Assert.Contains("requests 2 ports", without[0]!.Message);
        var numbers = new Dictionary<string, string> { [DynamicPorts.NumbersAnnotation] = "19005,19007" };
        await _api.BindAsync([new("ns", "p", pod.Uid, "n", numbers)], default);
        var container = _api.All<Pod>()[0].Spec.Containers[0];
        Assert.Equal(["web 80  TCP", "http 19005 19005 TCP", "my-dns 19007 19007 UDP"],
            container.Ports.Select(port => $"{port.Name} {port.Port} {port.HostPort} {port.Protocol}"));
        Assert.Equal(["PORT=19005", "PORT0=19005", "PORT_HTTP=19005", "PORT_MY_DNS=19007", "PORT1=own"],
            container.Env.Select(variable => $"{variable.Name}={variable.Value}"));
    }

    [Theory]
    [InlineData("8080", "", "must list names such as")]
    [InlineData("a,a", "", "only once")]
    [InlineData("a/sctp", "", "must be TCP or UDP")]
    [InlineData("web", "", "already has a port named \"web\"")]
    [InlineData("a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", "", "at most 16")]
    [InlineData("a", "'nodeName':'n',", "remove spec.nodeName")]
    public void A_request_that_cannot_be_met_is_rejected(string ports, string spec, string message) =>
        Assert.Contains(
            message, Assert.Throws<ApiException>(() => _api.Create(Pod.Resource, PodOf(ports, spec))).Message);

    [Theory]
    [InlineData(null)]
    [InlineData("status")]
    public void The_baseline_level_forbids_them_also_on_update(string? subresource)
    {
        _api.Patch(new(Namespace.Resource, null, "ns"),
            Given.Parse("{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'baseline'}}}"));
        Assert.Equal(403, Assert.Throws<ApiException>(() => _api.Create(Pod.Resource, PodOf("http"))).Status.Code);
        var pod = _api.Create(Pod.Resource, PodOf(""));
        var patch = new JsonObject { ["metadata"] = PodOf("http")["metadata"]!.DeepClone() };
        Assert.Contains(
            "immutable", Assert.Throws<ApiException>(() => _api.Patch(pod.Key, patch, subresource)).Message);
    }

    private static JsonObject PodOf(string ports, string spec = "") => Given.Parse($$"""
        {'metadata':{'name':'p','annotations':{'controlplane.dev/host-ports':'{{ports}}'} },
         'spec':{ {{spec}} 'containers':[{'name':'c','image':'i','ports':[{'name':'web','containerPort':80}],
           'env':[{'name':'PORT1','value':'own'}]}]} }
        """);
}
