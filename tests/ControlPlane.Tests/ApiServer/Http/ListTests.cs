using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Tests.ApiServer.Transcripts;

namespace ControlPlane.Tests.ApiServer.Http;

/// <summary>
/// Compares pagination, selectors, consistency and formats of lists with responses recorded from kube-apiserver.
/// </summary>
public sealed class ListTests(ListTests.Filled server) : IClassFixture<ListTests.Filled>
{
    /// <summary>The objects of the recording: f1, kube-root-ca.crt, l00…l11 with a label n, s1 and s3.</summary>
    public sealed class Filled : IAsyncLifetime
    {
        public ServerFixture Server { get; } = new();

        public async ValueTask InitializeAsync()
        {
            await Server.InitializeAsync();
            await Server.NewNamespaceAsync("obs2");
            await CreateAsync("f1", ",\"data\":{\"b\":\"1\",\"c\":\"1\"}", "");
            await CreateAsync(
                "kube-root-ca.crt", ",\"data\":{\"ca.crt\":\"x\"}",
                ",\"annotations\":{\"kubernetes.io/description\":\"Contains a CA bundle that can be used to verify the"
                    + " kube-apiserver when using internal endpoints such as the internal service IP or"
                        + " kubernetes.default.svc. No other usage is guaranteed across distributions of"
                            + " Kubernetes clusters.\"}");
            for (var i = 0; i < 12; i++)
            {
                await CreateAsync($"l{i:00}", $",\"data\":{{\"i\":\"{i}\"}}", $",\"labels\":{{\"n\":\"{i % 3}\"}}");
            }

            await CreateAsync("s1", "", "");
            await CreateAsync("s3", "", "");
        }

        public ValueTask DisposeAsync() => Server.DisposeAsync();

        private async Task CreateAsync(string name, string data, string metadata)
        {
            var (code, response) = await Server.SendAsync(
                "POST", "/api/v1/namespaces/obs2/configmaps",
                $"{{\"metadata\":{{\"name\":\"{name}\"{metadata}}}{data}}}");
            Assert.True(code == 201, response?.ToJsonString());
        }
    }

    [Fact]
    public async Task Selectors_choose_what_a_real_server_chooses()
    {
        foreach (var step in Transcript.Steps(Transcript.Case("lists", "selectors")))
        {
            var path = step["request"]!["path"]!.ToString();
            // This error message comes from our parser and differs.
            var (code, response) = await server.Server.SendAsync("GET", path);
            Assert.True(step["status"]!.GetValue<int>() == code, $"{path}: {code} {response?.ToJsonString()}");
            if (step["answer"] is JsonArray names)
            {
                Assert.Equal(names.Select(name => name!.ToString()), NamesOf(response));
            }
            else Transcript.Matches(step["answer"], response, path);
        }
    }

    [Fact]
    public async Task Resource_versions_are_understood_as_by_a_real_server()
    {
        foreach (var step in Transcript.Steps(Transcript.Case("lists", "resourceVersion and resourceVersionMatch")))
        {
            var path = step["request"]!["path"]!.ToString().Replace(
                "resourceVersion=1&resourceVersionMatch=Exact",
                $"resourceVersion={server.Server.Store.Latest.Revision}&resourceVersionMatch=Exact");
            var (code, response) = await server.Server.SendAsync("GET", path);
            Assert.True(step["status"]!.GetValue<int>() == code, $"{path}: {code} {response?.ToJsonString()}");
            Transcript.Matches(step["answer"], response, path);
        }
    }

    [Fact]
    public async Task Response_formats_match_kube_apiserver()
    {
        foreach (var step in Transcript.Steps(Transcript.Case("lists", "forms of an answer")))
        {
            var request = (JsonObject)step["request"]!;
            var (code, response) = await Transcript.SendAsync(server.Server, request);
            Assert.True(step["status"]!.GetValue<int>() == code, $"{request}: {code} {response?.ToJsonString()}");
            var expected = step["answer"]!.DeepClone();
            if (code == 406)
            {
                Assert.Equal("NotAcceptable", response!["reason"]!.ToString());
                continue;
            }

            if (request["accept"]?.ToString() == "application/yaml")
            {
                Assert.Equal(Masked(expected), Masked(response!));
                continue;
            }

            // The recorded server had two more objects.
            if (expected["metadata"] is JsonObject metadata) metadata.Remove("remainingItemCount");
            Transcript.Matches(expected, response, request.ToJsonString());
        }

        // Removes the values that depend on the server, the client or the time.
        static string Masked(JsonNode yaml) => Regex.Replace(yaml.GetValue<string>(),
            @"(?<=  (creationTimestamp|resourceVersion|uid): ).*|  managedFields:\n(  [- ] .*\n)*", "");
    }

    [Fact]
    public async Task Pages_pinned_to_one_revision_neither_overlap_nor_miss_while_others_write()
    {
        var @namespace = await server.Server.NewNamespaceAsync();
        for (var i = 0; i < 7; i++) await server.Server.CreateConfigMapAsync(@namespace, $"m{i}");
        var seen = new List<string>();
        string? revision = null;
        var path = $"/api/v1/namespaces/{@namespace}/configmaps?limit=3";
        for (string? next = ""; next is not null;)
        {
            var (code, page) = await server.Server.SendAsync(
                "GET", next.Length == 0 ? path : $"{path}&continue={next}");
            Assert.True(code == 200, page?.ToJsonString());
            seen.AddRange(NamesOf(page));
            revision ??= page!["metadata"]!["resourceVersion"]!.ToString();
            Assert.Equal(revision, page!["metadata"]!["resourceVersion"]!.ToString());
            if (next.Length == 0) Assert.Equal(4, page["metadata"]!["remainingItemCount"]!.GetValue<int>());
            next = page["metadata"]!["continue"]?.ToString();
            await server.Server.CreateConfigMapAsync(@namespace, $"m{seen.Count}-late");
            await server.Server.SendAsync("DELETE", $"/api/v1/namespaces/{@namespace}/configmaps/m6");
        }

        Assert.Equal(["m0", "m1", "m2", "m3", "m4", "m5", "m6"], seen);
    }

    [Theory]
    [InlineData("zzz")]
    [InlineData("e30")]
    [InlineData("eyJ2IjoibWV0YS5rOHMuaW8vdjEiLCJydiI6LTIsInN0YXJ0IjoiL2EifQ")]
    public async Task A_forged_continue_token_is_rejected(string token)
    {
        var (code, response) = await server.Server.SendAsync(
            "GET", $"/api/v1/namespaces/obs2/configmaps?limit=1&continue={token}");
        Assert.Equal(400, code);
        Assert.StartsWith("invalid continue token", response!["message"]!.ToString());
    }

    [Fact]
    public async Task A_revision_that_does_not_come_ends_in_a_time_out_that_clients_know()
    {
        var (code, response) = await server.Server.SendAsync(
            "GET", "/api/v1/namespaces/obs2/configmaps?resourceVersion=999999999");
        Assert.Equal(504, code);
        Assert.Equal("ResourceVersionTooLarge", response!["details"]!["causes"]![0]!["reason"]!.ToString());
    }

    [Fact]
    public async Task A_large_response_is_compressed_if_the_client_accepts_gzip()
    {
        var @namespace = await server.Server.NewNamespaceAsync();
        var (code, _) = await server.Server.SendAsync(
            "POST", $"/api/v1/namespaces/{@namespace}/configmaps",
            $"{{\"metadata\":{{\"name\":\"big\"}},\"data\":{{\"a\":\"{new string('x', 200_000)}\"}}}}");
        Assert.Equal(201, code);
        using var request = new HttpRequestMessage(HttpMethod.Get, $"/api/v1/namespaces/{@namespace}/configmaps");
        request.Headers.TryAddWithoutValidation("Accept-Encoding", "gzip");
        using var response = await server.Server.Admin.SendAsync(request);
        Assert.Equal(["gzip"], response.Content.Headers.ContentEncoding);
        Assert.InRange((await response.Content.ReadAsByteArrayAsync()).Length, 1, 20_000);
    }

    [Fact]
    public async Task HEAD_returns_only_headers()
    {
        using var request = new HttpRequestMessage(HttpMethod.Head, "/api/v1/namespaces/obs2/configmaps/l01");
        using var response = await server.Server.Admin.SendAsync(request);
        Assert.Equal(200, (int)response.StatusCode);
        Assert.True(response.Content.Headers.ContentLength > 100);
        Assert.Empty(await response.Content.ReadAsByteArrayAsync());
    }

    private static IEnumerable<string> NamesOf(JsonNode? list) =>
        ((JsonArray)list!["items"]!).Select(item => item!["metadata"]!["name"]!.ToString());
}
