using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Tests.ApiServer.Http;

/// <summary>Batched pod status reports from the agent of node n1.</summary>
public sealed class ReportTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Running = """{"status":{"phase":"Running"}}""";

    [Fact]
    public async Task Each_report_of_a_request_is_checked_like_a_patch()
    {
        var ns = await server.NewNamespaceAsync();
        (string Name, string Patch)[] reports =
        [
            ("right", """{"spec":{"nodeName":"n2"},"status":{"phase":"Running"}}"""),
            ("theirs", Running),
            ("typo", """{"status":{"phase":"Running","phaze":"x"}}"""),
            ("was-made-anew", """{"metadata":{"uid":"old"},"status":{"phase":"Running"}}"""),
            ("gone", Running),
        ];
        foreach (var (name, _) in reports[..^1]) await CreatePodAsync(ns, name, name == "theirs" ? "n2" : "n1");
        using var agent = server.Client(ServerFixture.NodeToken);

        var body = reports.Select(one => $$"""{"namespace":"{{ns}}","name":"{{one.Name}}","patch":{{one.Patch}}}""");
        var (_, response) = await ServerFixture.SendAsync(
            agent, "POST", PodReports.Path, $"[{string.Join(',', body)}]");

        Assert.Equal("""{"stored":[true,false,false,false,false]}""", response!.ToJsonString());
        Assert.Equal(["n1 Running", "n2 Pending", "n1 Pending", "n1 Pending"], await PodsAsync(ns));
    }

    [Theory]
    [InlineData("""{"phase":"Running","podIPs":[{"ip":"10.0.0.1"}],"conditions":[{"type":"Ready","reason":null}]}""")]
    [InlineData("""{"phase":"Pending"}""")]
    [InlineData("""{"qosClass":"Guaranteed"}""")]
    [InlineData("""{"phase":"Running","startTime":"yesterday"}""")]
    [InlineData("null")]
    public async Task A_report_with_the_uid_has_the_effect_of_a_single_patch(string status)
    {
        var ns = await server.NewNamespaceAsync();
        var pods = $"/api/v1/namespaces/{ns}/pods";
        using var agent = server.Client(ServerFixture.NodeToken);

        Assert.Equal(await EffectAsync("alone", PatchAsync), await EffectAsync("shared", ReportAsync));

        async Task<(bool IsTaken, bool IsChanged, string?)> EffectAsync(string name, Func<string, Task<bool>> send)
        {
            await CreatePodAsync(ns, name, "n1");
            var (_, before) = await server.SendAsync("GET", $"{pods}/{name}");
            var uid = before.Text("metadata", "uid");
            var isTaken = await send($$"""{"metadata":{"uid":"{{uid}}"},"status":{{status}}}""");
            var (_, after) = await server.SendAsync("GET", $"{pods}/{name}");
            return (isTaken, before!.ToJsonString() != after!.ToJsonString(), after["status"]?.ToJsonString());
        }

        async Task<bool> PatchAsync(string patch) => (await ServerFixture.SendAsync(
            agent, "PATCH", $"{pods}/alone/status", patch, "application/strategic-merge-patch+json")).Code == 200;

        async Task<bool> ReportAsync(string patch)
        {
            var body = $$"""[{"namespace":"{{ns}}","name":"shared","patch":{{patch}}}]""";
            return (bool)(await ServerFixture.SendAsync(agent, "POST", PodReports.Path, body)).Response!["stored"]![0]!;
        }
    }

    [Theory]
    [InlineData(null, "[]", 401)]
    [InlineData(ServerFixture.NobodyToken, "[]", 403)]
    [InlineData(ServerFixture.NodeToken, "{}", 400)]
    [InlineData(ServerFixture.NodeToken, """[{"name":1},null]""", 400)]
    [InlineData(ServerFixture.NodeToken, """[{"namespace":"a","name":"\ud800","patch":{}}]""", 400)]
    [InlineData(ServerFixture.NodeToken, """[{"namespace":"a","name":"b","patch":{"x":1,"x":2}}]""", 400)]
    [InlineData(ServerFixture.NodeToken, "[", 400)]
    [InlineData(ServerFixture.NodeToken, "[]", 200)]
    public async Task Unauthorized_callers_and_invalid_bodies_are_rejected(string? token, string body, int code)
    {
        using var client = server.Client(token);
        Assert.Equal(code, (await ServerFixture.SendAsync(client, "POST", PodReports.Path, body)).Code);
    }

    [Fact]
    public async Task Many_pods_start_and_end_at_once_and_their_quota_stays_right()
    {
        const int count = 3 * PodReports.CountMax;
        var ns = await server.NewNamespaceAsync();
        var quotas = $"/api/v1/namespaces/{ns}/resourcequotas";
        await server.SendAsync("POST", quotas, """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"500"}}}""");
        for (var number = 0; number < count; number++) await CreatePodAsync(ns, $"p{number}", "n1");
        using var connection = new ApiConnection(ClientConfig.ForToken($"{server.Address}", ServerFixture.NodeToken));
        var agent = new HttpResourceClient(connection);
        var pods = (await server.Host.Client.ListAsync(Pod.Resource, new(ns), CancellationToken.None)).Items;

        foreach (var (phase, used) in new[] { ("Running", count), ("Succeeded", 0) })
        {
            await Task.WhenAll(pods.Select(pod => ReportAsync(pod.Name, pod.Uid, phase)));
            Assert.Equal(Enumerable.Repeat($"n1 {phase}", count), await PodsAsync(ns));
            var (_, quota) = await server.SendAsync("GET", $"{quotas}/q");
            Assert.Equal($"{used}", quota.Text("status", "used", "pods"));
        }

        Assert.True((await Assert.ThrowsAsync<ApiException>(() => ReportAsync("gone", "", "Running"))).IsNotFound);

        Task ReportAsync(string name, string uid, string phase) => agent.ReportAsync(new(Pod.Resource, ns, name),
            Encoding.UTF8.GetBytes($$"""{"metadata":{"uid":"{{uid}}"},"status":{"phase":"{{phase}}"} }"""),
            CancellationToken.None);
    }

    private async Task<IEnumerable<string>> PodsAsync(string ns) =>
        (await server.Host.Client.ListAsync(Pod.Resource, new(ns), CancellationToken.None)).Items
            .Select(item => item.As<Pod>()).Select(pod => $"{pod.Spec.NodeName} {pod.Status.Phase}");

    private Task CreatePodAsync(string ns, string name, string node) =>
        server.SendAsync("POST", $"/api/v1/namespaces/{ns}/pods", $$"""
            {"metadata":{"name":"{{name}}"},"spec":{"nodeName":"{{node}}","containers":[{"name":"c","image":"i"}]} }
            """);
}
