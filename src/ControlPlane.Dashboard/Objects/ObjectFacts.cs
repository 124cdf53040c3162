using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Dashboard.Objects;

/// <summary>A table on an object's page.</summary>
internal sealed record DetailTable(string Title, string[] Columns, IEnumerable<DetailCell[]> Rows);

/// <param name="Link">The object that the cell links to, if any.</param>
/// <param name="IsCode">Whether whitespace is significant.</param>
internal readonly record struct DetailCell(string Text, ResourceKey? Link = null, bool IsCode = false)
{
    public static implicit operator DetailCell(string text) => new(text);
}

/// <summary>Extracts the facts that an object's page shows. Never returns a Secret's values.</summary>
internal static class ObjectFacts
{
    private const int ValueCharsMax = 2_000;

    private static readonly string[] ColumnsOfEveryKind = ["Name", "Age", "Created At"];

    // Fields that "kubectl get -o wide" lacks. Kinds that are not listed show their whole spec and status instead.
    private static readonly Dictionary<string, (string Label, string Path)[]> FieldsByKind = new()
    {
        ["pods"] =
        [
            ("Host IP", "status.hostIP"), ("QoS class", "status.qosClass"), ("Priority", "spec.priority"),
            ("Restart policy", "spec.restartPolicy"), ("Node selector", "spec.nodeSelector"),
        ],
        ["nodes"] =
        [
            ("Architecture", "status.nodeInfo.architecture"), ("Pod CIDR", "spec.podCIDR"),
            ("Capacity", "status.capacity"), ("Allocatable", "status.allocatable"),
        ],
        ["services"] =
        [
            ("External name", "spec.externalName"), ("Session affinity", "spec.sessionAffinity"),
            ("Traffic policy", "spec.internalTrafficPolicy"),
        ],
        ["ingresses.networking.k8s.io"] = [],
        ["deployments.apps"] = [("Strategy", "spec.strategy.type"), ("Rolling update", "spec.strategy.rollingUpdate")],
        ["replicasets.apps"] = [],
        ["statefulsets.apps"] =
        [
            ("Update strategy", "spec.updateStrategy.type"), ("Pod management", "spec.podManagementPolicy"),
            ("Revision", "status.currentRevision"),
        ],
        ["daemonsets.apps"] = [("Update strategy", "spec.updateStrategy.type")],
        ["jobs.batch"] =
        [
            ("Parallelism", "spec.parallelism"), ("Failed", "status.failed"),
            ("Backoff limit", "spec.backoffLimit"), ("Completion mode", "spec.completionMode"),
        ],
        ["cronjobs.batch"] =
            [("Concurrency", "spec.concurrencyPolicy"), ("Last success", "status.lastSuccessfulTime")],
        ["workflows.controlplane.dev"] =
            [("Concurrency", "spec.concurrencyPolicy"), ("Last success", "status.lastSuccessfulTime")],
        ["workflowruns.controlplane.dev"] = [("Attempt", "spec.attempt"), ("Scheduled for", "spec.scheduledTime")],
        ["queues.controlplane.dev"] =
        [
            ("Guarantee", "spec.guarantee"), ("Limit", "spec.limit"), ("Borrowing", "spec.borrowing"),
            ("Used", "status.used"), ("Waiting for", "status.waiting"), ("Held back", "status.heldBack"),
        ],
        ["databaseservers.controlplane.dev"] =
        [
            ("Operation", "status.operation.request.action"), ("Image", "spec.image"), ("Size", "spec.size"),
            ("Memory", "spec.memory"), ("Backup schedule", "spec.backup"), ("Extensions", "spec.extensions"),
            ("Parameters", "spec.parameters"), ("Clients", "spec.clients"), ("Deletion policy", "spec.deletionPolicy"),
        ],
        ["namespaces"] = [],
        ["resourcequotas"] = [],
        ["customresourcedefinitions.apiextensions.k8s.io"] =
        [
            ("Group", "spec.group"), ("Kind", "spec.names.kind"), ("Scope", "spec.scope"),
            ("Stored versions", "status.storedVersions"),
        ],
    };

    /// <summary>Returns the cells of <c>kubectl get -o wide</c>, followed by further fields of the kind.</summary>
    public static IEnumerable<(string Label, string Value)> Of(ResourceObject item, DateTimeOffset now)
    {
        var document = item.ToDocument();
        return KindTable.ColumnsOf(item.Resource).Select(column => column.Name).Zip(KindListing.CellsOf(item, now))
            .Where(cell => !ColumnsOfEveryKind.Contains(cell.First))
            .Concat((FieldsByKind.GetValueOrDefault(item.Resource.QualifiedName) ?? [])
                .Select(field => (field.Label, Value: Show(document.At(field.Path.Split('.')))))
                .Where(field => field.Value.Length > 0));
    }

    /// <summary>Returns the tables of an object's kind. Some may have no rows.</summary>
    public static IEnumerable<DetailTable> TablesOf(
        ResourceObject item, IEnumerable<ResourceObject> endpointSlices, ObjectCatalog catalog)
    {
        var document = item.ToDocument();
        if (ObjectRelations.PodTemplateOf(item, document) is { } pod) return [Containers(pod)];
        return item.Resource.QualifiedName switch
        {
            "services" =>
            [
                Table("Ports", document.Items("spec", "ports"), ("Name", "name"), ("Port", "port"),
                    ("Protocol", "protocol"), ("Target port", "targetPort"), ("Node port", "nodePort")),
                Endpoints(SlicesOf(item, endpointSlices), catalog),
            ],
            "ingresses.networking.k8s.io" => [Routes(document)],
            "endpointslices.discovery.k8s.io" => [Endpoints([document], catalog)],
            "nodes" =>
            [
                Table("Taints", document.Items("spec", "taints"),
                    ("Key", "key"), ("Value", "value"), ("Effect", "effect")),
            ],
            "configmaps" =>
            [
                new("Data", ["Key", "Value"], (document.Object("data") ?? [])
                    .Select(entry => new DetailCell[] { entry.Key, new(Show(entry.Value), IsCode: true) })
                    .Concat(Hidden(document.Object("binaryData"), "(binary)"))),
            ],
            "secrets" => [new("Data", ["Key", "Value"], Hidden(document.Object("data"), "(not shown)"))],
            "resourcequotas" =>
            [
                new("Quota", ["Resource", "Used", "Hard"], (document.Object("spec", "hard") ?? []).Select(hard =>
                    new DetailCell[] { hard.Key, Show(document.At("status", "used", hard.Key)), Show(hard.Value) })),
            ],
            "roles.rbac.authorization.k8s.io" or "clusterroles.rbac.authorization.k8s.io" =>
            [
                Table("Rules", document.Items("rules"), ("Verbs", "verbs"), ("Resources", "resources"),
                    ("API groups", "apiGroups"), ("Names", "resourceNames"), ("URLs", "nonResourceURLs")),
            ],
            "rolebindings.rbac.authorization.k8s.io" or "clusterrolebindings.rbac.authorization.k8s.io" =>
            [
                Table("Subjects", document.Items("subjects"),
                    ("Kind", "kind"), ("Name", "name"), ("Namespace", "namespace")),
            ],
            var kind when FieldsByKind.ContainsKey(kind) => [],
            _ =>
            [
                Leaves("Status", document.Object("status")?.Where(field => field.Key != "conditions")),
                Leaves("Spec", document.Object("spec")
                    ?? document.Where(field => field.Key is not ("apiVersion" or "kind" or "metadata" or "status"))),
            ],
        };
    }

    /// <summary>Returns the documents of those EndpointSlices that belong to a Service.</summary>
    public static IEnumerable<JsonObject> SlicesOf(ResourceObject service, IEnumerable<ResourceObject> slices) => slices
        .Where(slice => slice.Namespace == service.Namespace && service.Name
            == slice.As<EndpointSlice>().Metadata.Labels?.GetValueOrDefault("kubernetes.io/service-name"))
        .Select(slice => slice.ToDocument());

    private static IEnumerable<DetailCell[]> Hidden(JsonObject? data, string placeholder) =>
        (data ?? []).Select(entry => new DetailCell[] { entry.Key, placeholder });

    private static DetailTable Routes(JsonObject ingress)
    {
        var rows = ingress.Items("spec", "rules").SelectMany(rule => rule.Items("http", "paths").Select(path =>
            Row(rule.TextOrNull("host") ?? "*", path.Text("path"), path.Text("pathType"), path.Object("backend"))));
        return new("Routes", ["Host", "Path", "Match", "Service", "Port", "TLS Secret"],
            ingress.Object("spec", "defaultBackend") is { } other ? rows.Append(Row("*", "", "Default", other)) : rows);

        DetailCell[] Row(string host, string path, string match, JsonObject? backend) =>
        [
            host, path, match, backend.Text("service", "name"),
            $"{backend.At("service", "port", "number") ?? backend.At("service", "port", "name")}",
            ingress.Items("spec", "tls").FirstOrDefault(tls => tls.Texts("hosts").Contains(host)).Text("secretName"),
        ];
    }

    private static DetailTable Containers(JsonObject pod)
    {
        var statuses = pod.Items("status", "initContainerStatuses").Concat(pod.Items("status", "containerStatuses"));
        return new("Containers", ["Name", "Image", "State", "Restarts", "Requests", "Limits", "Ports"],
            [.. Rows("initContainers", " (init)"), .. Rows("containers", "")]);

        IEnumerable<DetailCell[]> Rows(string field, string suffix) => pod.Items("spec", field).Select(container =>
        {
            var status = statuses.FirstOrDefault(one => one.Text("name") == container.Text("name"));
            return new DetailCell[]
            {
                container.Text("name") + suffix, container.Text("image"), ContainerStateOf(status),
                Show(status.At("restartCount")), Show(container.At("resources", "requests")),
                Show(container.At("resources", "limits")),
                string.Join(", ", container.Items("ports")
                    .Select(port => $"{port["containerPort"]}/{port["protocol"]}")),
            };
        });
    }

    private static string ContainerStateOf(JsonObject? status)
    {
        var state = status.Object("state");
        if (state.Object("running") is not null) return status.Flag("ready") == true ? "ready" : "running, not ready";
        if (state.Object("terminated") is { } end) return $"{end.Text("reason")}, exit code {Show(end["exitCode"])}";
        return state.Text("waiting", "reason");
    }

    private static DetailTable Endpoints(IEnumerable<JsonObject> slices, ObjectCatalog catalog) => new(
        "Endpoints", ["Address", "Ports", "State", "Pod", "Node"],
        slices.SelectMany(slice => slice.Items("endpoints").Select(endpoint =>
        {
            var target = endpoint.Object("targetRef");
            var node = endpoint.Text("nodeName");
            return new DetailCell[]
            {
                Show(endpoint["addresses"]), string.Join(", ", slice.Items("ports").Select(port => port["port"])),
                endpoint.Flag("conditions", "ready") == false ? "not ready" : "ready",
                new(target.Text("name"),
                    catalog.KeyOf("", target.Text("kind"), target.Text("namespace"), target.Text("name"))),
                new(node, catalog.KeyOf("", "Node", null, node)),
            };
        })));

    private static DetailTable Table(
        string title, IEnumerable<JsonObject> items, params (string Column, string Field)[] fields) => new(
        title, [.. fields.Select(field => field.Column)],
        items.Select(item => fields.Select(field => new DetailCell(Show(item[field.Field]))).ToArray()));

    private static DetailTable Leaves(string title, IEnumerable<KeyValuePair<string, JsonNode?>>? fields) =>
        new(title, ["Field", "Value"], (fields ?? []).SelectMany(field => LeavesOf(field.Key, field.Value)));

    private static IEnumerable<DetailCell[]> LeavesOf(string path, JsonNode? node) => node switch
    {
        JsonObject map => map.SelectMany(field => LeavesOf($"{path}.{field.Key}", field.Value)),
        JsonArray list when list.Any(item => item is JsonObject) =>
            list.SelectMany((item, index) => LeavesOf($"{path}[{index}]", item)),
        _ => [[path, Show(node)]],
    };

    private static string Show(JsonNode? node) => Excerpt.Of(node switch
    {
        null => "",
        JsonObject map => string.Join(", ", map.Select(field => $"{field.Key} {Show(field.Value)}")),
        JsonArray list => string.Join(", ", list.Select(item => Show(item) is { Length: > 0 } text ? text : "\"\"")),
        _ => node.ToString(),
    }, ValueCharsMax);
}
