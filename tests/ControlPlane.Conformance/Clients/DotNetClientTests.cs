using System.Net;
using ControlPlane.Harness;
using k8s;
using k8s.Autorest;
using k8s.Models;

namespace ControlPlane.Conformance.Clients;

/// <summary>
/// Tests the official Kubernetes C# client with the kubeconfig and client certificate that <c>dev</c> writes.
/// </summary>
public sealed class DotNetClientTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task Typed_objects_are_created_read_replaced_patched_and_deleted()
    {
        using var client = Connect();
        var space = await NamespaceAsync(client, "typed");
        var made = await client.CoreV1.CreateNamespacedConfigMapAsync(Map("one"), space, cancellationToken: Token);
        Assert.NotNull(made.Metadata.Uid);
        Assert.NotNull(made.Metadata.CreationTimestamp);

        made.Data["b"] = "2";
        var replaced =
            await client.CoreV1.ReplaceNamespacedConfigMapAsync(made, "one", space, cancellationToken: Token);
        Assert.Equal("2", replaced.Data["b"]);
        var merged = await client.CoreV1.PatchNamespacedConfigMapAsync(new V1Patch(
            """{"data":{"a":null,"c":"3"}}""", V1Patch.PatchType.MergePatch), "one", space, cancellationToken: Token);
        Assert.Equal(["b", "c"], merged.Data.Keys.Order());
        var strategic = await client.CoreV1.PatchNamespacedConfigMapAsync(
            new V1Patch("""{"metadata":{"labels":{"x":"y"}}}""", V1Patch.PatchType.StrategicMergePatch),
            "one", space, cancellationToken: Token);
        Assert.Equal("y", strategic.Metadata.Labels["x"]);
        var operations = await client.CoreV1.PatchNamespacedConfigMapAsync(
            new V1Patch("""[{"op":"remove","path":"/data/c"}]""", V1Patch.PatchType.JsonPatch),
            "one", space, cancellationToken: Token);
        Assert.Equal(["b"], operations.Data.Keys);

        var page =
            await client.CoreV1.ListNamespacedConfigMapAsync(space, labelSelector: "x=y", cancellationToken: Token);
        Assert.Equal("one", Assert.Single(page.Items).Name());
        await client.CoreV1.DeleteNamespacedConfigMapAsync("one", space, cancellationToken: Token);
        var gone = await Assert.ThrowsAsync<HttpOperationException>(
            () => client.CoreV1.ReadNamespacedConfigMapAsync("one", space, cancellationToken: Token));
        Assert.Equal(HttpStatusCode.NotFound, gone.Response.StatusCode);
        Assert.Equal("NotFound", KubernetesJson.Deserialize<V1Status>(gone.Response.Content).Reason);
    }

    [Fact]
    public async Task Rejections_carry_their_status()
    {
        using var client = Connect();
        var space = await NamespaceAsync(client, "refused");
        await client.CoreV1.CreateNamespacedConfigMapAsync(Map("one"), space, cancellationToken: Token);
        var taken = await Assert.ThrowsAsync<HttpOperationException>(
            () => client.CoreV1.CreateNamespacedConfigMapAsync(Map("one"), space, cancellationToken: Token));
        Assert.Equal(HttpStatusCode.Conflict, taken.Response.StatusCode);
        var job = new V1Job
        {
            Metadata = new() { Name = "bad" },
            Spec = new()
            {
                Completions = -1,
                Template = new()
                {
                    Spec = new() { RestartPolicy = "Never", Containers = [new() { Name = "c", Image = "i" }] },
                },
            },
        };
        var invalid = await Assert.ThrowsAsync<HttpOperationException>(
            () => client.BatchV1.CreateNamespacedJobAsync(job, space, cancellationToken: Token));
        var status = KubernetesJson.Deserialize<V1Status>(invalid.Response.Content);
        Assert.Equal((422, "Invalid", "spec.completions"),
            (status.Code, status.Reason, Assert.Single(status.Details.Causes).Field));
    }

    [Fact]
    public async Task A_watch_delivers_events_in_order()
    {
        using var client = Connect();
        var space = await NamespaceAsync(client, "watched");
        var before =
            await client.CoreV1.ListNamespacedConfigMapAsync(space, labelSelector: "app=w", cancellationToken: Token);
        using var deadline = TestTimeout.CreateSource();
        var seen = new List<string>();
        var watching = Task.Run(async () =>
        {
            var changes = client.CoreV1.WatchListNamespacedConfigMapAsync(space,
                labelSelector: "app=w", resourceVersion: before.ResourceVersion(), cancellationToken: deadline.Token);
            await foreach (var (type, map) in changes)
            {
                seen.Add($"{type} {map.Name()}");
                if (type == k8s.WatchEventType.Deleted) break;
            }
        }, deadline.Token);

        var map = Map("one");
        map.Metadata.Labels = new Dictionary<string, string> { ["app"] = "w" };
        map = await client.CoreV1.CreateNamespacedConfigMapAsync(map, space, cancellationToken: Token);
        map.Data["a"] = "2";
        await client.CoreV1.ReplaceNamespacedConfigMapAsync(map, "one", space, cancellationToken: Token);
        await client.CoreV1.DeleteNamespacedConfigMapAsync("one", space, cancellationToken: Token);
        await watching;
        Assert.Equal(["Added one", "Modified one", "Deleted one"], seen);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private static V1ConfigMap Map(string name) => new()
    {
        Metadata = new() { Name = name },
        Data = new Dictionary<string, string> { ["a"] = "1" },
    };

    private Kubernetes Connect() => new(KubernetesClientConfiguration.BuildConfigFromConfigFile(server.KubeConfig));

    private static async Task<string> NamespaceAsync(Kubernetes client, string name)
    {
        await client.CoreV1.CreateNamespaceAsync(new() { Metadata = new() { Name = name } }, cancellationToken: Token);
        return name;
    }
}
