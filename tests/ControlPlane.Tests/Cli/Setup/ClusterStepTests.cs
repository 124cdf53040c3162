using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Setup;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness.Backends;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Tests.Cli.Setup;

/// <summary>The steps of <c>setup</c> and <c>uninstall</c> that depend on the cluster, on a scripted server.</summary>
public sealed class ClusterStepTests : IAsyncLifetime
{
    private const string Members = "/controlplane/v1/members";
    private const string Proxy = "/apis/apps/v1/namespaces/kube-system/daemonsets/controlplane-ingress";

    private static readonly SetupState Host = new("a", "10.0.0.1", IsServer: true, Join: null) { Peers = "b" };

    private readonly Terminal _terminal = new(TextWriter.Null, TextWriter.Null, TextReader.Null);
    private readonly List<string> _writes = [];
    private FakeBackend _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeBackend.StartAsync();
        Serve("/api/v1/namespaces/default/endpoints/kubernetes",
            $$"""{"subsets":[{"addresses":[{"ip":"127.0.0.1"}],"ports":[{"port":{{_server.Address.Port}}}]}]}""");
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("follower", 200, null)]
    [InlineData("follower", 404, null)]
    [InlineData("follower", 500, "scripted")]
    [InlineData("learner", 200, "it is the only voter")]
    public async Task A_server_keeps_its_data_unless_the_cluster_confirms_its_removal(
        string otherRole, int removalCode, string? reason)
    {
        const string own = """{"name":"a","id":"1","role":"leader","peerAddress":"10.0.0.1:7000","state":""}""";
        var other = $$"""{"name":"b","id":"2","role":"{{otherRole}}","peerAddress":"10.0.0.2:7000","state":""}""";
        var cause = removalCode == 404 ? "NotFound" : "InternalError";
        var failure = $$"""{"kind":"Status","reason":"{{cause}}","code":{{removalCode}},"message":"scripted"}""";
        Serve(Members, $$"""{"members":[{{own}},{{other}}]}""");
        Serve($"{Members}/1", removalCode == 200 ? own : failure, removalCode);
        var leaving = ClusterDeparture.LeaveAsync(Host, "1", Admin, _terminal, default);
        if (reason is null)
        {
            using var departure = await leaving;
            Assert.NotNull(departure);
        }
        else
        {
            var refusal = await Assert.ThrowsAsync<UserException>(() => leaving);
            Assert.StartsWith($"nothing was deleted, because a cannot leave the cluster: {reason}", refusal.Message);
        }

        Assert.Equal(otherRole == "learner" ? [] : ["DELETE"], _writes);
    }

    [Theory]
    [InlineData("3", "10.0.0.1:7000")]
    [InlineData("1", "10.0.0.9:7000")]
    public async Task A_host_leaves_alone_its_successor_and_a_copy_to_which_its_member_has_moved(string id, string at)
    {
        Serve(Members, $$"""
            {"members":[{"name":"a","id":"{{id}}","role":"leader","peerAddress":"{{at}}","state":"reachable"},
            {"name":"b","id":"2","role":"follower","peerAddress":"10.0.0.2:7000","state":"reachable"}]}
            """);
        Serve($"{Members}/{id}", "{}");
        Serve("/api/v1/nodes/a", """
            {"metadata":{"name":"a","uid":"u","resourceVersion":"1"},
            "status":{"addresses":[{"type":"InternalIP","address":"10.0.0.9"}]}}
            """);
        using var departure = await ClusterDeparture.LeaveAsync(Host, "1", Admin, _terminal, default);
        await departure!.DeleteNodeAsync(default);
        Assert.Empty(_writes);
    }

    [Theory]
    [InlineData("1970-01-01T00:00:00Z", false, false, 0)]
    [InlineData("1970-01-01T00:00:00Z", true, true, 1)]
    [InlineData("1970-01-03T00:00:00Z", true, true, 0)]
    public async Task The_restart_of_the_ingress_stays_due_until_some_host_has_done_it(
        string restartedAt, bool areNodesUpgraded, bool isDone, int patchCount)
    {
        var version = areNodesUpgraded ? Product.Version : "0.1.0";
        Serve("/api/v1/nodes", $$"""
            {"items":[
            {"status":{"nodeInfo":{"kubeletVersion":"v{{version}}"},"conditions":[{"type":"Ready","status":"True"}]} },
            {"status":{"nodeInfo":{"kubeletVersion":"v0.1.0"},"conditions":[{"type":"Ready","status":"Unknown"}]} }]}
            """);
        Serve(Proxy, $$"""
            {"metadata":{"name":"controlplane-ingress","namespace":"kube-system","uid":"u","resourceVersion":"1"},
            "spec":{"template":{"metadata":{"annotations":
            {"kubectl.kubernetes.io/restartedAt":"{{restartedAt}}"} } } } }
            """);
        using var cluster = new Cluster(Admin(), null, _terminal);
        var steps = new UpgradeSteps(cluster, _terminal);
        Assert.Equal(isDone, await steps.RestartIngressAsync(DateTimeOffset.UnixEpoch.AddDays(1), default));
        Assert.Equal(patchCount, _writes.Count);
    }

    private ClientConfig Admin() => new()
    {
        Servers = [_server.Address],
        CertificateAuthorities =
            [X509Certificate2.CreateFromPem(Encoding.ASCII.GetString(Convert.FromBase64String(FakeBackend.CaBundle)))],
    };

    private void Serve(string path, string json, int code = 200) => _server.Routes[path] = http =>
    {
        if (http.Request.Method != "GET") _writes.Add(http.Request.Method);
        http.Response.StatusCode = code;
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(JsonNode.Parse(json)!.ToJsonString());
    };
}
