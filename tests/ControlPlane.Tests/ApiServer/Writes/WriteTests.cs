using System.Text.Json.Nodes;
using ControlPlane.Api.Patches;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class WriteTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_generated_name_is_prefix_and_five_characters()
    {
        var @namespace = await server.NewNamespaceAsync();
        var (code, response) = await server.SendAsync(
            "POST", $"/api/v1/namespaces/{@namespace}/configmaps", """{"metadata":{"generateName":"made-"}}""");
        Assert.Equal(201, code);
        Assert.Matches("^made-[bcdfghjklmnpqrstvwxz2456789]{5}$", response!["metadata"]!["name"]!.ToString());
    }

    [Theory]
    [InlineData("""{"metadata":{"name":"none"},"addressType":"IPv4","endpoints":[]}""")]
    [InlineData("""{"metadata":{"name":"absent"},"addressType":"IPv4"}""")]
    public async Task A_service_without_pods_has_a_slice_without_endpoints(string slice)
    {
        var @namespace = await server.NewNamespaceAsync();
        var (code, response) = await server.SendAsync(
            "POST", $"/apis/discovery.k8s.io/v1/namespaces/{@namespace}/endpointslices", slice);
        Assert.True(code == 201, response?.ToJsonString());
        Assert.Equal("[]", response!["endpoints"]!.ToJsonString());
    }

    [Fact]
    public async Task What_only_the_server_may_set_is_not_taken_from_a_client()
    {
        var @namespace = await server.NewNamespaceAsync();
        var map = await server.CreateConfigMapAsync(
            @namespace, "a",
            ",\"uid\":\"mine\",\"creationTimestamp\":\"2001-01-01T00:00:00Z\",\"deletionTimestamp\":\"2001-01-01T00:00:00Z\",\"generation\":7");
        var metadata = map["metadata"]!;
        Assert.True(Guid.TryParse(metadata["uid"]!.ToString(), out _));
        Assert.NotEqual("2001-01-01T00:00:00Z", metadata["creationTimestamp"]!.ToString());
        Assert.Null(metadata["deletionTimestamp"]);
        Assert.Null(metadata["generation"]);
    }

    [Fact]
    public async Task A_dry_run_returns_the_object_and_stores_nothing()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        var path = $"/api/v1/namespaces/{@namespace}/configmaps";
        var revision = server.Store.Latest.Revision;
        Assert.Equal(201, (await server.SendAsync("POST", path + "?dryRun=All", """{"metadata":{"name":"b"}}""")).Code);
        Assert.Equal(409, (await server.SendAsync("POST", path + "?dryRun=All", """{"metadata":{"name":"a"}}""")).Code);
        var (code, patched) = await server.SendAsync(
            "PATCH", path + "/a?dryRun=All", """{"data":{"x":"1"}}""", "application/merge-patch+json");
        Assert.Equal(200, code);
        Assert.Equal("1", patched!["data"]!["x"]!.ToString());
        Assert.Equal(200, (await server.SendAsync("DELETE", path + "/a?dryRun=All")).Code);
        Assert.Equal(revision, server.Store.Latest.Revision);
    }

    [Fact]
    public async Task An_update_with_a_stale_resource_version_conflicts_and_one_without_succeeds()
    {
        var @namespace = await server.NewNamespaceAsync();
        var map = await server.CreateConfigMapAsync(@namespace, "a");
        var path = $"/api/v1/namespaces/{@namespace}/configmaps/a";
        await server.SendAsync("PATCH", path, """{"data":{"x":"1"}}""", "application/merge-patch+json");
        map["data"] = new JsonObject { ["y"] = "2" };
        var (code, response) = await server.SendAsync("PUT", path, map.ToJsonString());
        Assert.Equal(409, code);
        Assert.Equal("Operation cannot be fulfilled on configmaps \"a\": the object has been modified; please apply"
            + " your changes to the latest version and try again", response!["message"]!.ToString());
        map["metadata"]!.AsObject().Remove("resourceVersion");
        (code, response) = await server.SendAsync("PUT", path, map.ToJsonString());
        Assert.Equal(200, code);
        Assert.Equal("""{"y":"2"}""", response!["data"]!.ToJsonString());
    }

    [Fact]
    public async Task Concurrent_patches_all_succeed()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        var path = $"/api/v1/namespaces/{@namespace}/configmaps/a";
        await Parallel.ForAsync(0, 4, async (i, _) =>
        {
            for (var j = 0; j < 5; j++)
            {
                var (code, response) = await server.SendAsync(
                    "PATCH", path, $"{{\"data\":{{\"k{i}-{j}\":\"v\"}}}}", "application/merge-patch+json");
                Assert.True(code == 200, response?.ToJsonString());
            }
        });
        var (_, after) = await server.SendAsync("GET", path);
        Assert.Equal(20, after!["data"]!.AsObject().Count);
    }

    [Fact]
    public async Task An_object_created_while_its_namespace_ends_is_rejected_and_leaves_nothing()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "before");
        Assert.Equal(200, (await server.SendAsync("DELETE", $"/api/v1/namespaces/{@namespace}")).Code);
        var (code, response) = await server.SendAsync(
            "POST", $"/api/v1/namespaces/{@namespace}/configmaps", """{"metadata":{"name":"after"}}""");
        Assert.Equal(403, code);
        Assert.Equal("NamespaceTerminating", response!["details"]!["causes"]![0]!["reason"]!.ToString());
        Assert.Equal(404, (await server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/configmaps/after")).Code);
    }

    [Fact]
    public async Task A_pod_gets_its_priority_service_account_and_tolerations()
    {
        var @namespace = await server.NewNamespaceAsync();
        var (code, pod) = await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods",
            """{"metadata":{"name":"p"},"spec":{"priorityClassName":"system-node-critical","containers":[{"name":"c","image":"i"}]}}""");
        Assert.True(code == 201, pod?.ToJsonString());
        Assert.Equal(2_000_001_000, pod!["spec"]!["priority"]!.GetValue<long>());
        Assert.Equal("default", pod["spec"]!["serviceAccountName"]!.ToString());
        Assert.Equal(
            ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"],
            pod["spec"]!["tolerations"]!.AsArray().Select(toleration => toleration!["key"]!.ToString()));
        (code, pod) = await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods",
            """{"metadata":{"name":"q"},"spec":{"priorityClassName":"nope","containers":[{"name":"c","image":"i"}]}}""");
        Assert.Equal(403, code);
        Assert.Equal("pods \"q\" is forbidden: no PriorityClass with name nope was found", pod!["message"]!.ToString());
    }

    [Fact]
    public async Task Deleting_a_Job_without_a_propagation_policy_warns()
    {
        var @namespace = await server.NewNamespaceAsync();
        var path = $"/apis/batch/v1/namespaces/{@namespace}/jobs";
        var (code, result) = await server.SendAsync("POST", path,
            """{"metadata":{"name":"j"},"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}""");
        Assert.True(code == 201, result?.ToJsonString());
        using var response = await server.Admin.DeleteAsync(path + "/j");
        Assert.StartsWith(
            "299 - \"child pods are preserved by default when jobs are deleted",
            response.Headers.GetValues("Warning").Single());
    }

    [Fact]
    public async Task A_body_over_three_megabytes_and_an_object_over_the_stores_limit_are_rejected()
    {
        var @namespace = await server.NewNamespaceAsync();
        var path = $"/api/v1/namespaces/{@namespace}/secrets";
        var (code, response) = await server.SendAsync(
            "POST", path,
            $"{{\"metadata\":{{\"name\":\"big\"}},\"stringData\":{{\"a\":\"{new string('x', 3_200_000)}\"}}}}");
        Assert.Equal(413, code);
        Assert.Equal("Request entity too large: limit is 3145728", response!["message"]!.ToString());
        (code, response) = await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods",
            $"{{\"metadata\":{{\"name\":\"big\"}},\"spec\":{{\"containers\":[{{\"name\":\"c\",\"image\":\"i\",\"args\":[\"{new string('x', 1_700_000)}\"]}}]}}}}");
        Assert.Equal(413, code);
        Assert.Contains("is too large", response!["message"]!.ToString());
        Assert.Equal(404, (await server.SendAsync("GET", path + "/big")).Code);
    }

    [Fact]
    public async Task Ninety_thousand_unknown_fields_are_pruned_and_the_warnings_fit_any_client()
    {
        var @namespace = await server.NewNamespaceAsync();
        var fields = string.Join(',', Enumerable.Range(0, 90_000).Select(i => $"\"x{i}\":0"));
        using var content = new StringContent(
            $"{{\"metadata\":{{\"name\":\"a\"}},{fields}}}", System.Text.Encoding.UTF8, "application/json");
        using var response = await server.Admin.PostAsync($"/api/v1/namespaces/{@namespace}/configmaps", content);
        Assert.Equal(201, (int)response.StatusCode);
        var warnings = response.Headers.GetValues("Warning").ToList();
        Assert.InRange(warnings.Count, 10, 60);
        Assert.InRange(warnings.Sum(warning => warning.Length - "299 - \"\"".Length), 1, 4096);
        Assert.EndsWith("more warnings are left out\"", warnings[^1]);
    }

    [Theory]
    [InlineData("{\"data\":")]
    [InlineData("{\"data\":{\"a\":\"\\ud800\"}}")]
    [InlineData("{\"data\":{\"a\":\"1\",\"a\":\"2\"}}")]
    [InlineData("null")]
    public async Task A_patch_that_cannot_be_read_is_rejected_with_400(string patch)
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        foreach (var type in new[] { "merge-patch", "strategic-merge-patch", "json-patch" })
        {
            var (code, response) = await server.SendAsync(
                "PATCH", $"/api/v1/namespaces/{@namespace}/configmaps/a", patch, $"application/{type}+json");
            Assert.True(code == 400, response?.ToJsonString());
            Assert.StartsWith("error decoding patch: ", response!["message"]!.ToString());
        }

        var rejection = await Assert.ThrowsAsync<ApiException>(() => server.Host.Client.PatchAsync(
            ServerFixture.ConfigMapKey(@namespace, "a"), null, PatchKind.Merge, System.Text.Encoding.UTF8.GetBytes(patch), new(), CancellationToken.None));
        Assert.Equal(400, rejection.Status.Code);
    }

    [Fact]
    public async Task A_pod_can_be_replaced_by_the_manifest_it_was_made_from()
    {
        var @namespace = await server.NewNamespaceAsync();
        const string Manifest =
            """{"metadata":{"name":"p","labels":{"a":"LABEL"}},"spec":{"containers":[{"name":"c","image":"i"}]}}""";
        var (code, created) = await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods", Manifest);
        Assert.True(code == 201, created?.ToJsonString());
        var (replaced, response) = await server.SendAsync(
            "PUT", $"/api/v1/namespaces/{@namespace}/pods/p", Manifest.Replace("LABEL", "other"));
        Assert.True(replaced == 200, response?.ToJsonString());
        Assert.Equal(created!["spec"]!.ToJsonString(), response!["spec"]!.ToJsonString());
        Assert.Equal("other", response["metadata"]!["labels"]!["a"]!.ToString());
    }

    [Fact]
    public async Task There_is_one_default_priority_class_and_the_systems_own_stay()
    {
        const string Path = "/apis/scheduling.k8s.io/v1/priorityclasses";
        Assert.Equal(
            201, (await server.SendAsync(
                "POST", Path, """{"metadata":{"name":"p1"},"value":1,"globalDefault":true}""")).Code);
        var (code, response) =
            await server.SendAsync("POST", Path, """{"metadata":{"name":"p2"},"value":2,"globalDefault":true}""");
        Assert.Equal(403, code);
        Assert.Contains(
            "PriorityClass p1 is already marked as default. Only one default can exist",
            response!["message"]!.ToString());
        Assert.Equal(201, (await server.SendAsync("POST", Path, """{"metadata":{"name":"p2"},"value":2}""")).Code);
        Assert.Equal(
            403, (await server.SendAsync(
                "PATCH", Path + "/p2", """{"globalDefault":true}""", "application/merge-patch+json")).Code);
        Assert.Equal(
            200, (await server.SendAsync(
                "PATCH", Path + "/p1", """{"description":"x"}""", "application/merge-patch+json")).Code);
        Assert.Equal(200, (await server.SendAsync("DELETE", Path + "/p1")).Code);
        (code, response) = await server.SendAsync("DELETE", Path + "/system-node-critical");
        Assert.Equal(403, code);
        Assert.Contains("this is a system priority class and cannot be deleted", response!["message"]!.ToString());
    }

    [Fact]
    public async Task A_patch_of_the_wrong_type_is_rejected_as_a_patch()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        var (code, response) = await server.SendAsync("PATCH", $"/api/v1/namespaces/{@namespace}/configmaps/a",
            """{"metadata":{"labels":"invalid"}}""", "application/strategic-merge-patch+json");
        Assert.Equal(422, code);
        var cause = Assert.Single(response!["details"]!["causes"]!.AsArray())!;
        Assert.Equal("patch", cause["field"]!.ToString());
        Assert.StartsWith("Invalid value: {…}: cannot restore map from string", cause["message"]!.ToString());
    }

    [Fact]
    public async Task Invalid_JSON_is_rejected_with_the_expected_kind()
    {
        var (code, response) = await server.SendAsync("POST", "/api/v1/namespaces", "apiVersion: v1\nkind: Pod\n");
        Assert.Equal(400, code);
        Assert.StartsWith(
            "the object provided is unrecognized (must be of type Namespace): ", response!["message"]!.ToString());
    }

    [Fact]
    public async Task Storage_version_hashes_match_kube_apiserver()
    {
        var (_, response) = await server.SendAsync("GET", "/apis/batch/v1");
        var hashes = response!["resources"]!.AsArray().Select(row => row!["storageVersionHash"]?.ToString())
            .OfType<string>();
        // Recorded from kube-apiserver.
        Assert.Equal(["sd5LIXh4Fjs=", "mudhfqk/qZY="], hashes);
    }

    [Fact]
    public async Task A_PUT_creates_a_missing_Lease_but_not_a_ConfigMap()
    {
        var @namespace = await server.NewNamespaceAsync();
        Assert.Equal(
            201, (await server.SendAsync("PUT", $"/apis/coordination.k8s.io/v1/namespaces/{@namespace}/leases/l",
                """{"metadata":{"name":"l"},"spec":{"holderIdentity":"me"}}""")).Code);
        Assert.Equal(
            404, (await server.SendAsync(
                "PUT", $"/api/v1/namespaces/{@namespace}/configmaps/l", """{"metadata":{"name":"l"}}""")).Code);
    }
}
