using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>Builds pods and nodes as a server would return them. JSON may use single quotes.</summary>
internal static class Given
{
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static PodSpec Spec(string json) => Pod("p", spec: json).As<Pod>().Spec;

    /// <param name="age">The creation time, in seconds after the start.</param>
    public static ResourceObject Pod(string name, string spec = "{}", string? uid = null, int age = 0, string? phase = null, string @namespace = "ns", long revision = 1, string labels = "{}") =>
        Make(ControlPlane.Api.Kinds.Pods.Pod.Resource, @namespace, name, uid ?? $"uid-of-{name}", revision, PodDocument(name, spec, age, phase, labels));

    public static ResourceObject Node(string name, int cpu = 4, int pods = 110, string spec = "{}", string labels = "{}", string? uid = null, long revision = 1) =>
        Make(ControlPlane.Api.Kinds.Nodes.Node.Resource, null, name, uid ?? $"uid-of-{name}", revision, NodeDocument(name, cpu, pods, spec, labels));

    /// <param name="queue">The value of its queue label, or null for none.</param>
    public static ResourceObject Namespace(string name, string? queue = null) => Make(
        ControlPlane.Api.Kinds.Namespaces.Namespace.Resource, null, name, $"uid-of-{name}", 1,
        NamespaceDocument(name, queue));

    public static JsonObject NamespaceDocument(string name, string? queue = null) => new()
    {
        ["metadata"] = new JsonObject
        {
            ["name"] = name,
            ["labels"] = queue is null ? null : new JsonObject { ["controlplane.dev/queue"] = queue },
        },
    };

    public static ResourceObject Queue(string name, string spec) => Make(
        ControlPlane.Api.Kinds.Queues.Queue.Resource, null, name, $"uid-of-{name}", 1,
        new() { ["metadata"] = new JsonObject { ["name"] = name }, ["spec"] = Parse(spec) });

    /// <param name="topology">The topology key that confines the group, or null for none.</param>
    /// <param name="endsTogether">Whether preemption evicts all of its pods together.</param>
    public static ResourceObject PodGroup(
        string name, int minCount, string? topology = null, bool endsTogether = false, string? parent = null) =>
        Group(ControlPlane.Api.Kinds.PodGroups.PodGroup.Resource,
            name, $"'minCount':{minCount}", topology, endsTogether, parent);

    public static ResourceObject Composite(
        string name, int minCount, string? topology = null, bool endsTogether = false, string? parent = null) =>
        Group(ControlPlane.Api.Kinds.PodGroups.CompositePodGroup.Resource,
            name, $"'minGroupCount':{minCount}", topology, endsTogether, parent);

    public static JsonObject PodDocument(string name, string spec = "{}", int age = 0, string? phase = null, string labels = "{}") => new()
    {
        ["metadata"] = new JsonObject
        {
            ["name"] = name,
            ["creationTimestamp"] = Timestamps.Format(Start.AddSeconds(age)),
            ["labels"] = Parse(labels),
        },
        ["spec"] = Parse(spec),
        ["status"] = new JsonObject { ["phase"] = phase ?? "Pending" },
    };

    public static JsonObject NodeDocument(string name, int cpu = 4, int pods = 110, string spec = "{}", string labels = "{}") => new()
    {
        ["metadata"] = new JsonObject { ["name"] = name, ["labels"] = Parse(labels) },
        ["spec"] = Parse(spec),
        ["status"] = new JsonObject
        {
            ["allocatable"] = new JsonObject { ["cpu"] = $"{cpu}", ["memory"] = "8Gi", ["pods"] = $"{pods}" },
            ["conditions"] = new JsonArray(new JsonObject { ["type"] = "Ready", ["status"] = "True" }),
        },
    };

    /// <summary>Returns the spec of a pod with one container that requests this much CPU.</summary>
    public static string Requesting(string cpu, string more = "") =>
        $"{{'containers':[{{'name':'c','image':'i','resources':{{'requests':{{'cpu':'{cpu}'}}}}}}]{(more.Length == 0 ? "" : ",")}{more}}}";

    public static ClusterChange Added(ResourceObject item) => new(null, item);

    public static ClusterChange Changed(ResourceObject old, ResourceObject item) => new(old, item);

    public static ClusterChange Deleted(ResourceObject item) => new(item, null);

    public static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json.Replace('\'', '"'))!;

    private static ResourceObject Group(
        ResourceDescriptor resource, string name, string gang, string? topology, bool endsTogether, string? parent)
    {
        var spec = Parse($"{{'schedulingPolicy':{{'gang':{{{gang}}}}}}}");
        if (topology is not null) spec["schedulingConstraints"] = Parse($"{{'topology':[{{'key':'{topology}'}}]}}");
        if (endsTogether) spec["disruptionMode"] = Parse("{'all':{}}");
        if (parent is not null) spec["parentCompositePodGroupName"] = parent;
        return Make(resource, "ns", name, $"uid-of-{name}", 1,
            new() { ["metadata"] = new JsonObject { ["name"] = name }, ["spec"] = spec });
    }

    private static ResourceObject Make(ResourceDescriptor resource, string? @namespace, string name, string uid, long revision, JsonObject document)
    {
        document["metadata"]!["uid"] = uid;
        document["metadata"]!["namespace"] = @namespace;
        return new(resource, @namespace, name, uid, revision, Encoding.UTF8.GetBytes(document.ToJsonString()));
    }
}
