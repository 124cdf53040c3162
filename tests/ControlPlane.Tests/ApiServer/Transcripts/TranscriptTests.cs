using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Transcripts;

/// <summary>Replays exchanges recorded from kube-apiserver against our server.</summary>
public sealed class TranscriptTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    // Cases in which kube-apiserver's message exposes Go types or its parser's wording. Everything except the message
    // is compared.
    private static readonly HashSet<string> DifferentMessages =
    [
        "wrong type", "kind mismatch", "broken json", "broken yaml", "bad quantity", "immutable template",
        "pod spec update", "bad dryRun", "unknown field strict",
    ];

    public static TheoryData<string> Deletions => Names("deletion");

    public static TheoryData<string> Rejections => Names("refusals");

    [Theory]
    [MemberData(nameof(Deletions))]
    public async Task Deletes_match_kube_apiserver(string name)
    {
        await EnsureAsync("/api/v1/namespaces", """{"metadata":{"name":"obs2"}}""");
        (string, string)[] maps =
            [("ha", ""), ("hb", "1"), ("hc", "1"), ("hd", ""), ("he", "1"), ("hf", "1"), ("hg", "1")];
        foreach (var (map, labels) in maps)
        {
            if (name.StartsWith("delete answers"))
            {
                await EnsureAsync(
                    "/api/v1/namespaces/obs2/configmaps",
                    $"{{\"metadata\":{{\"name\":\"{map}\",\"labels\":{{\"h\":\"{labels}\"}}}}}}");
            }
        }

        await PlayAsync("deletion", name);
    }

    [Theory]
    [InlineData("finalizers by $deleteFromPrimitiveList")]
    [InlineData("merge patch and JSON patch on a list, test operation, strategic merge on a custom resource")]
    public async Task ConfigMap_patches_match_kube_apiserver(string name)
    {
        await EnsureAsync("/api/v1/namespaces", """{"metadata":{"name":"obs2"}}""");
        if (!name.StartsWith("finalizers"))
        {
            await EnsureAsync("/api/v1/namespaces/obs2/configmaps", """{"metadata":{"name":"f1"}}""");
        }

        await PlayAsync("patches", name);
        await server.SendAsync("PATCH", "/api/v1/namespaces/obs2/configmaps/f1", """{"metadata":{"finalizers":null}}""",
            "application/merge-patch+json");
        await server.SendAsync("DELETE", "/api/v1/namespaces/obs2/configmaps/f1");
    }

    [Fact]
    public async Task Namespace_deletion_matches_kube_apiserver()
    {
        await EnsureAsync("/api/v1/namespaces", """{"metadata":{"name":"obs4"}}""");
        await PlayAsync("namespaces", "a namespace is deleted with content and a finalizer inside");
    }

    [Fact]
    public async Task Discovery_matches_kube_apiserver()
    {
        foreach (var step in Transcript.Steps(Transcript.Case("discovery", "discovery")))
        {
            var request = (JsonObject)step["request"]!;
            var (code, response) = await Transcript.SendAsync(server, request);
            Assert.True(step["status"]!.GetValue<int>() == code, $"{request}: {code} {response}");
            if (request["path"]!.ToString() != "/apis")
            {
                Transcript.Matches(step["answer"], response, request["path"]!.ToString());
            }
        }
    }

    [Theory]
    [MemberData(nameof(Rejections))]
    public async Task Errors_match_kube_apiserver(string name)
    {
        await EnsureAsync("/api/v1/namespaces", """{"metadata":{"name":"obs"}}""");
        const string Template = """{"metadata":{"labels":{"app":"a"}},"spec":{"containers":[{"name":"c","image":"busybox"}],"restartPolicy":"Never"}}""";
        await EnsureAsync(
            "/apis/batch/v1/namespaces/obs/jobs",
            $"{{\"metadata\":{{\"name\":\"j\"}},\"spec\":{{\"template\":{Template}}}}}");
        await EnsureAsync("/api/v1/namespaces/obs/pods",
            """{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"b"}]}}""");
        var scenario = Transcript.Case("refusals", name);
        var request = (JsonObject)scenario["request"]!;
        var revision = server.Store.Latest.Revision;

        var (code, response) = await Transcript.SendAsync(server, request);

        Assert.True(scenario["status"]!.GetValue<int>() == code, $"{name}: {code} {response?.ToJsonString()}");
        Assert.True(revision == server.Store.Latest.Revision, $"{name}: something was stored");
        var expected = scenario["answer"]!.DeepClone();
        if (DifferentMessages.Contains(name))
        {
            var given = response!.DeepClone();
            foreach (var status in new[] { (JsonObject)expected, (JsonObject)given })
            {
                Assert.NotEmpty(status["message"]!.ToString());
                status.Remove("message");
                foreach (var cause in (status["details"]?["causes"] as JsonArray ?? []).OfType<JsonObject>())
                {
                    cause.Remove("message");
                }
            }

            response = given;
        }

        Transcript.Matches(expected, response, name);
    }

    private async Task PlayAsync(string file, string name)
    {
        foreach (var step in Transcript.Steps(Transcript.Case(file, name)))
        {
            var request = (JsonObject)step["request"]!;
            if (request["path"]!.ToString().Contains("configmaps?labelSelector=h")) await ReleaseAsync("hb", "hc");
            var about = $"{request["method"]} {request["path"]} {request["body"]?.ToJsonString()}";
            var (code, response) = await Transcript.SendAsync(server, request);
            Assert.True(step["status"]!.GetValue<int>() == code, $"{about}: {code} {response?.ToJsonString()}");
            Transcript.Matches(step["answer"], response, about);
        }
    }

    // The recorded server's garbage collector removed these.
    private async Task ReleaseAsync(params string[] names)
    {
        foreach (var name in names)
        {
            var (code, _) = await server.SendAsync("PATCH", $"/api/v1/namespaces/obs2/configmaps/{name}",
                """{"metadata":{"finalizers":null}}""", "application/merge-patch+json");
            Assert.Equal(200, code);
        }
    }

    private async Task EnsureAsync(string path, string body)
    {
        var (code, response) = await server.SendAsync("POST", path, body);
        Assert.True(code is 201 or 409, response?.ToJsonString());
    }

    private static TheoryData<string> Names(string file) =>
        new(Transcript.Load(file).Select(scenario => scenario!["case"]!.GetValue<string>()));
}
