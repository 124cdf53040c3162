using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

namespace ControlPlane.Tests.ApiServer.Storage;

public sealed class AutoscalerVersionTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Target = """{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}""";

    [Fact]
    public async Task Autoscalers_are_one_set_under_both_versions()
    {
        var (first, second) = await PathsAsync();
        var (code, made) = await server.SendAsync("POST", first, $$$$"""
            {"metadata":{"name":"h"},"spec":{"scaleTargetRef":{{{{Target}}}},"maxReplicas":3,
             "targetCPUUtilizationPercentage":60}}
            """);
        Assert.True(code == 201, made?.ToJsonString());
        Assert.Equal(("autoscaling/v1", 1), (made!["apiVersion"]!.ToString(), (int)made["spec"]!["minReplicas"]!));

        var (_, read) = await server.SendAsync("GET", second + "/h");
        Assert.Equal("autoscaling/v2", read!["apiVersion"]!.ToString());
        var metric = Assert.Single(read["spec"]!["metrics"]!.AsArray())!["resource"]!;
        Assert.Equal(60, (int)metric["target"]!["averageUtilization"]!);
        Assert.Null(read["spec"]!["targetCPUUtilizationPercentage"]);

        (code, var patched) = await server.SendAsync(
            "PATCH", first + "/h", """{"spec":{"targetCPUUtilizationPercentage":0}}""", "application/merge-patch+json");
        Assert.Equal(422, code);
        Assert.Contains("averageUtilization", patched!["message"]!.ToString(), StringComparison.Ordinal);
        Assert.Equal(200, (await server.SendAsync("DELETE", first + "/h")).Code);
        Assert.Equal(404, (await server.SendAsync("GET", second + "/h")).Code);
    }

    [Fact]
    public async Task A_v1_write_preserves_v2_only_fields()
    {
        var (first, second) = await PathsAsync();
        var (code, made) = await server.SendAsync("POST", second, $$$$"""
            {"metadata":{"name":"h"},"spec":{"scaleTargetRef":{{{{Target}}}},"maxReplicas":3,
             "metrics":[{"type":"Resource","resource":{"name":"memory",
              "target":{"type":"AverageValue","averageValue":"1Gi"}}}],
             "behavior":{"scaleDown":{"selectPolicy":"Disabled"} } } }
            """);
        Assert.True(code == 201, made?.ToJsonString());
        (code, var patched) = await server.SendAsync(
            "PATCH", first + "/h", """{"spec":{"maxReplicas":4}}""", "application/merge-patch+json");
        Assert.True(code == 200, patched?.ToJsonString());
        var (_, read) = await server.SendAsync("GET", second + "/h");
        made!["spec"]!["maxReplicas"] = 4;
        Assert.True(JsonNode.DeepEquals(made["spec"], read!["spec"]), read.ToJsonString());
        Assert.Null(read["metadata"]!["annotations"]);

        const string Metrics = "autoscaling.alpha.kubernetes.io/metrics";
        foreach (var broken in (string[])["[}", """[{"type":"Pods","type":"Object"}]"""])
        {
            var patch = new JsonObject
            {
                ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [Metrics] = broken } },
            };
            (code, patched) = await server.SendAsync(
                "PATCH", first + "/h", patch.ToJsonString(), "application/merge-patch+json");
            Assert.Equal(422, code);
            Assert.Contains(Metrics, patched!["message"]!.ToString());
        }
    }

    [Fact]
    public void Nothing_is_lost_on_the_way_to_the_first_version_and_back()
    {
        var document = (JsonObject)JsonNode.Parse("""
            {"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler","metadata":{"name":"h"},
             "spec":{"behavior":{"scaleDown":{"selectPolicy":"Min"}},"metrics":[
              {"type":"Resource","resource":{"name":"cpu","target":{"type":"Utilization","averageUtilization":50}}},
              {"type":"ContainerResource","containerResource":{"name":"cpu","container":"c",
               "target":{"type":"AverageValue","averageValue":"1"}}},
              {"type":"Pods","pods":{"metric":{"name":"m","selector":{"matchLabels":{"a":"b"}}},
               "target":{"type":"AverageValue","averageValue":"1"}}},
              {"type":"Object","object":{"describedObject":{"kind":"Service","name":"s"},"metric":{"name":"m"},
               "target":{"type":"Value","value":"1"}}},
              {"type":"External","external":{"metric":{"name":"m","selector":{"matchLabels":{"a":"b"}}},
               "target":{"type":"AverageValue","averageValue":"1"}}}]},
             "status":{"currentReplicas":1,"desiredReplicas":1,"conditions":[{"type":"AbleToScale","status":"True"}],
              "currentMetrics":[{"type":""},
               {"type":"Resource","resource":{"name":"cpu","current":{"averageUtilization":7,"averageValue":"7m"}}}]}}
            """)!;
        var back = FirstAutoscalerVersion.ToSecond(FirstAutoscalerVersion.From(document));
        Assert.True(JsonNode.DeepEquals(document, back), back.ToJsonString());
    }

    private async Task<(string First, string Second)> PathsAsync()
    {
        var rest = $"namespaces/{await server.NewNamespaceAsync()}/horizontalpodautoscalers";
        return ($"/apis/autoscaling/v1/{rest}", $"/apis/autoscaling/v2/{rest}");
    }
}
