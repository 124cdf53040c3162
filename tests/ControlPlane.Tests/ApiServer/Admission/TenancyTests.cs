using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class TenancyTests
{
    private static readonly Caller Alice = new("alice", [Caller.Authenticated]);
    private static readonly ResourceKey Default = new(Namespace.Resource, null, "default");

    [Theory]
    [InlineData(null, "production")]
    [InlineData("status", "production")]
    [InlineData("finalize", "production")]
    [InlineData(null, "null")]
    public async Task Only_an_administrator_moves_a_namespace_to_another_queue(string? subresource, string queue)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.PatchAsync(Default, InQueue("team"));
        await api.PatchAsync(Default, "metadata: {labels: {other: x}}", TestPipeline.Request(Alice), subresource);
        var error = await Assert.ThrowsAsync<ApiException>(
            () => api.PatchAsync(Default, InQueue(queue), TestPipeline.Request(Alice), subresource));
        Assert.Contains("cannot change the label controlplane.dev/queue", error.Message);
        await Assert.ThrowsAsync<ApiException>(
            () => api.CreateAsync(Namespace.Resource, "new", InQueue("production"), TestPipeline.Request(Alice)));
        await api.CreateAsync(Namespace.Resource, "new", "spec: {}", TestPipeline.Request(Alice));
    }

    [Theory]
    [InlineData("limit: {cpu: 5}")]
    [InlineData("guarantee: {cpu: 5}, borrowing: false")]
    [InlineData("limit: {pods: 5}")]
    public async Task Concurrent_pods_with_a_node_name_stay_within_the_limit_of_a_parent_queue(string limit)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Queue.Resource, "parent", $"spec: {{{limit}}}");
        await api.CreateAsync(Queue.Resource, "team", "spec: {parent: parent}");
        await api.CreateAsync(Namespace.Resource, "sibling", InQueue("parent"));
        await api.PatchAsync(Default, InQueue("team"));
        await api.CreateAsync(Pod.Resource, "other", $"metadata: {{namespace: sibling}}, {PodOn("n1", 1)}");
        await api.CreateAsync(Pod.Resource, "pending", PodOn("", 100));
        var errors = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => Task.Run(
            async () =>
                await Xunit.Record.ExceptionAsync(() => api.CreateAsync(Pod.Resource, $"p{i}", PodOn("n1", 1))))));
        Assert.Equal(4, errors.Count(error => error is null));
        Assert.All(errors.OfType<Exception>(), error => Assert.Contains("queue \"parent\" has a limit", error.Message));
    }

    [Fact]
    public async Task A_resize_stays_within_the_limit()
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Queue.Resource, "default", "spec: {limit: {cpu: 3}}");
        var pod = await api.CreateAsync(Pod.Resource, "p", PodOn("n1", 1));
        await ResizeAsync(3);
        var error = await Assert.ThrowsAsync<ApiException>(() => ResizeAsync(4));
        Assert.Contains("limit of cpu: 3. It uses 3, and the pod requests 1 more", error.Message);

        Task ResizeAsync(int cpu) => api.Pipeline.PatchAsync(pod.Key, "resize", PatchKind.StrategicMerge,
            TestPipeline.Parse(PodOn("n1", cpu)), TestPipeline.Request(), default);
    }

    [Fact]
    public async Task A_namespace_gets_only_a_part_of_the_node_ports()
    {
        const int Limit = ServiceAllocator.NodePortsPerNamespaceMax;
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "blue", "spec: {}");
        var old = await api.CreateAsync(Service.Resource, "old", WithNodePorts(Limit));
        await api.OverwriteAsync(old, service =>
        {
            foreach (var port in (int[])[Limit + 1, Limit + 2])
            {
                var nodePort = Enumerable.Range(30_000, port).First(
                    free => service.Items("spec", "ports").All(one => one.Number("nodePort") != free));
                service["spec"]!["ports"]!.AsArray().Add((JsonNode)TestPipeline.Parse(
                    $"name: p{port}, port: {port}, protocol: TCP, nodePort: {nodePort}"));
            }
        });

        await api.PatchAsync(old.Key, WithNodePorts(Limit + 1));
        await api.PatchAsync(old.Key, WithNodePorts(Limit - 1));
        await api.CreateAsync(Service.Resource, "last", WithNodePorts(1));
        var error = await Assert.ThrowsAsync<ApiException>(() => api.PatchAsync(old.Key, WithNodePorts(Limit)));
        Assert.Contains($"needs {Limit} node ports, and the namespace's other Services have 1 of", error.Message);
        await api.CreateAsync(Service.Resource, "web", $"metadata: {{namespace: blue}}, {WithNodePorts(1)}");

        static string WithNodePorts(int count) => "spec: {type: NodePort, ports: ["
            + string.Join(", ", Enumerable.Range(1, count).Select(port => $"{{name: p{port}, port: {port}}}")) + "]}";
    }

    [Fact]
    public async Task A_node_port_cannot_displace_a_load_balancer()
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Service.Resource, "public", Balancing(2));

        var error = await Assert.ThrowsAsync<ApiException>(
            () => api.CreateAsync(Service.Resource, "after", Requesting(30_000)));
        Assert.Contains("already allocated", error.Message);
        error = await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Service.Resource, "all", Balancing(2000)));
        Assert.Contains("needs 2000 node ports", error.Message);

        static string Requesting(int port) => $"spec: {{type: NodePort, ports: [{{port: 80, nodePort: {port}}}]}}";

        static string Balancing(int count) => "spec: {type: LoadBalancer, allocateLoadBalancerNodePorts: false, ports: ["
            + string.Join(", ", Enumerable.Range(30_000, count).Select(n => $"{{name: p{n}, port: {n}}}")) + "]}";
    }

    [Fact]
    public async Task A_second_cluster_IP_draws_a_warning()
    {
        await using var api = await TestPipeline.StartAsync();
        var request = TestPipeline.Request();
        await api.CreateAsync(
            Service.Resource, "a", "spec: {clusterIPs: [10.96.0.39, 'fd00::1'], ports: [{port: 80}]}", request);
        Assert.StartsWith("spec.clusterIPs[1]: has no effect", Assert.Single(request.Warnings));
    }

    [Theory]
    [InlineData(22, "not in the valid range")]
    [InlineData(30_080, "already allocated")]
    public async Task A_load_balancer_without_allocation_cannot_request_any_node_port(int port, string message)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Service.Resource, "first", Requesting(30_080));
        var error = await Assert.ThrowsAsync<ApiException>(
            () => api.CreateAsync(Service.Resource, "b", Requesting(port)));
        Assert.Contains(message, error.Message);

        static string Requesting(int port) => "spec: {type: LoadBalancer, allocateLoadBalancerNodePorts: false, "
            + $"ports: [{{port: 80, nodePort: {port}}}]}}";
    }

    [Fact]
    public async Task A_cluster_IP_with_leading_zeros_is_decimal_and_can_be_applied_again()
    {
        await using var api = await TestPipeline.StartAsync();
        var request = TestPipeline.Request();
        var service = await api.CreateAsync(Service.Resource, "a", At("10.96.00.039"), request);
        Assert.Contains("is read and stored as \"10.96.0.39\"", Assert.Single(request.Warnings));
        service = await api.PatchAsync(service.Key, At("10.96.00.039"));
        Assert.Equal("10.96.0.39", service.As<Service>().Spec.ClusterIP);
        foreach (var address in (string[])["10.96.0.39", "10.96.40", "10.96.0.0x30"])
        {
            await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Service.Resource, "b", At(address)));
        }
    }

    [Fact]
    public async Task A_cluster_IP_that_an_earlier_release_read_as_octal_keeps_its_address()
    {
        await using var api = await TestPipeline.StartAsync();
        var service = await api.CreateAsync(Service.Resource, "old", At("10.96.0.99"));
        var stored = Encoding.UTF8.GetString(service.Content.Span).Replace("10.96.0.99", "10.96.0.020");
        var put = new Operation.Put(
            ObjectKeys.Of(Service.Resource, "default", "old"), Encoding.UTF8.GetBytes(stored), LeaseId.None);
        await api.Pipeline.Context.Store.ProposeAsync(new Transaction([], [put], []), default);

        await api.CreateAsync(Service.Resource, "decimal", At("10.96.0.20"));
        await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Service.Resource, "octal", At("10.96.0.16")));
        service = await api.PatchAsync(service.Key, At("10.96.0.020"));
        Assert.Equal("10.96.0.020", service.As<Service>().Spec.ClusterIP);
    }

    [Theory]
    [InlineData("192.0.2.9", 0)]
    [InlineData("198.51.100.9", 1)]
    public async Task An_external_IP_outside_the_allowed_ranges_draws_a_warning(string address, int count)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await api.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name,
            "metadata: {namespace: kube-system}, data: {external-ip-ranges: 192.0.2.0/24}");
        var request = TestPipeline.Request();
        await api.CreateAsync(
            Service.Resource, "a", $"spec: {{externalIPs: [{address}], ports: [{{port: 80}}]}}", request);
        Assert.Equal(count, request.Warnings.Count(warning => warning.Contains($"{address} has no effect")));
    }

    private static string At(string address) => $"spec: {{clusterIP: '{address}', ports: [{{port: 80}}]}}";

    private static string InQueue(string queue) => $"metadata: {{labels: {{controlplane.dev/queue: {queue}}}}}";

    private static string PodOn(string node, int cpu) =>
        $"spec: {{nodeName: '{node}', containers: [{{name: c, image: i, resources: {{requests: {{cpu: {cpu}}}}}}}]}}";
}
