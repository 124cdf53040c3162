using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Conformance.Workloads;

/// <summary>
/// A metrics adapter on loopback, with a certificate like Knative's, and the manifests of a custom kind to scale.
/// </summary>
internal sealed class MockAdapter : IAsyncDisposable
{
    public const string Custom = "custom.metrics.k8s.io/v1beta2";
    public const string External = "external.metrics.k8s.io/v1beta1";
    public const string Resources = "metrics.k8s.io/v1beta1";

    /// <summary>Serves the kind Pool, which has a scale subresource.</summary>
    public const string Pools = "pools.example.com/v1";

    public static readonly string[] Apis = [Custom, External, Resources, Pools];

    private readonly FakeBackend _backend;
    private readonly string _namespace;

    private MockAdapter(FakeBackend backend, string @namespace)
    {
        _backend = backend;
        _namespace = @namespace;
        foreach (var api in Apis)
        {
            var resources = api != Pools ? "" : "{name: pools, kind: Pool, namespaced: true, verbs: [get]}, "
                + "{name: pools/scale, kind: Scale, group: autoscaling, version: v1, namespaced: true, verbs: [get]}";
            backend.Routes[$"/apis/{api}"] = http => WriteAsync(
                http, $"{{kind: APIResourceList, apiVersion: v1, groupVersion: {api}, resources: [{resources}]}}");
        }
    }

    public int Port => _backend.Address.Port;

    /// <summary>The distinct paths and queries of the metrics that were requested, each with its user.</summary>
    public ConcurrentDictionary<(string User, string Request), bool> Requests { get; } = [];

    /// <summary>The Service <c>default/backend</c>. Its pod is a host process, and so has this host's ports.</summary>
    public string[] Deployment =>
    [
        "{apiVersion: v1, kind: Service, metadata: {name: backend, namespace: default}, "
            + $"spec: {{selector: {{app: adapter}}, ports: [{{port: {Port}}}]}}}}",
        "{apiVersion: v1, kind: Pod, metadata: {name: adapter, namespace: default, labels: {app: adapter}, "
            + "annotations: {controlplane.dev/runtime: process}}, spec: {terminationGracePeriodSeconds: 1, "
            + "containers: [{name: a, image: none, command: [sleep, '900']}]}}",
    ];

    public static async Task<MockAdapter> StartAsync(string @namespace) =>
        new(await FakeBackend.StartAsync(hasRootName: true), @namespace);

    /// <summary>Starts an agent whose pods have the adapter's address. The caller disposes it.</summary>
    public static BinaryProcess StartAgent(Scratch scratch, string kubeconfig) => BinaryProcess.Start(
        scratch.DirectoryPath,
        ["agent", "--kubeconfig", kubeconfig, "--data", "a", "--runtime", "process", "--node-ip", "127.0.0.1"]);

    /// <summary>Defines a kind of <c>example.com/v1</c> whose replica count is <c>spec.size</c>.</summary>
    public static string Definition(string kind, string scope = "Namespaced", bool hasScale = true)
    {
        var plural = $"{kind.ToLowerInvariant()}s";
        var scale = !hasScale ? "" : "scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size, "
            + "labelSelectorPath: .status.pods}";
        return "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, "
            + $"metadata: {{name: {plural}.example.com}}, spec: {{group: example.com, scope: {scope}, "
            + $"names: {{plural: {plural}, kind: {kind}}}, versions: [{{name: v1, served: true, storage: true, "
            + $"subresources: {{{scale}}}, "
            + "schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}";
    }

    public string ApiService(string api)
    {
        var parts = api.Split('/');
        return $"{{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {{name: {parts[1]}.{parts[0]}}}, "
            + $"spec: {{group: {parts[0]}, version: {parts[1]}, groupPriorityMinimum: 100, versionPriority: 100, "
            + $"service: {{namespace: default, name: backend, port: {Port}}}, caBundle: '{FakeBackend.CaBundle}'}}}}";
    }

    /// <summary>Serves a path below the namespace.</summary>
    public void Route(string api, string path, RequestDelegate respond) =>
        _backend.Routes[$"/apis/{api}/namespaces/{_namespace}/{path}"] = respond;

    /// <summary>Serves a metric.</summary>
    /// <param name="values">
    /// <c>error</c>, <c>hang</c>, or values separated by spaces. Value N describes the pod <c>OWNER-N</c>, and
    /// <c>?</c> omits it.
    /// </param>
    public void Serve(string api, string path, string values, string owner = "any") => Route(api, path, http =>
    {
        var query = http.Request.Query.Where(one => one.Value != "").Select(one => $"{one.Key}={one.Value}").Order();
        Requests[($"{http.Request.Headers["X-Remote-User"]}", $"{path}?{string.Join('&', query)}")] = true;
        if (values == "hang") return new TaskCompletionSource().Task.WaitAsync(http.RequestAborted);
        if (values == "error")
        {
            http.Response.StatusCode = 500;
            return WriteAsync(http, "{kind: Status, apiVersion: v1, status: Failure, code: 500, message: no broker}");
        }

        var items = values.Split(' ', StringSplitOptions.RemoveEmptyEntries).Index().Where(one => one.Item != "?")
            .Select(one => ItemOf(api, $"{owner}-{one.Index}", one.Item));
        var kind = api switch { Custom => "MetricValue", External => "ExternalMetricValue", _ => "PodMetrics" };
        return WriteAsync(http, $"{{kind: {kind}List, apiVersion: {api}, items: [{string.Join(", ", items)}]}}");
    });

    /// <summary>Serves the scale of a Pool. Each user has a replica count of their own.</summary>
    public ConcurrentDictionary<string, int> ServePool(string name, int replicas)
    {
        var counts = new ConcurrentDictionary<string, int>();
        Route(Pools, $"pools/{name}/scale", async http =>
        {
            var user = $"{http.Request.Headers["X-Remote-User"]}";
            if (http.Request.Method == "PUT")
            {
                counts[user] = (int)(await JsonNode.ParseAsync(http.Request.Body))!["spec"]!["replicas"]!;
            }

            await WriteAsync(http, $"{{kind: Scale, apiVersion: autoscaling/v1, metadata: {{name: {name}, "
                + $"namespace: {_namespace}, uid: {name}}}, spec: {{replicas: {counts.GetOrAdd(user, replicas)}}}, "
                + $"status: {{replicas: {replicas}, selector: app={name}}}}}");
        });
        return counts;
    }

    public ValueTask DisposeAsync() => _backend.DisposeAsync();

    private static string ItemOf(string api, string pod, string value) => api switch
    {
        Custom => $"{{describedObject: {{kind: Pod, name: {pod}}}, metric: {{name: m}}, value: {value}}}",
        External => $"{{metricName: m, value: {value}}}",
        _ => $"{{metadata: {{name: {pod}}}, window: 1m0s, containers: [{{name: a, usage: {{memory: {value}}}}}]}}",
    };

    private static Task WriteAsync(HttpContext http, string yaml)
    {
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(Seeds.Parse(yaml).ToJsonString());
    }
}
