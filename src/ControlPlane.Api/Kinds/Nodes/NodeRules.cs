using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Nodes;

internal sealed class NodeRules() : KindRules(hasStatus: true)
{
    private const string NotReady = "node.kubernetes.io/not-ready";

    public override ImmutableArray<string> SelectableFields => ["spec.unschedulable"];

    public override string SelectableField(JsonObject document, string path)
    {
        if (path != "spec.unschedulable") return base.SelectableField(document, path);
        return document.Flag("spec", "unschedulable") == true ? "true" : "false";
    }

    public override void Default(JsonObject document)
    {
        // podCIDR mirrors podCIDRs[0] and takes precedence if they differ.
        if (document.Object("spec") is { } spec && spec.Texts("podCIDRs") is [var first, ..])
        {
            spec.DefaultText("podCIDR", first);
            if (spec.Text("podCIDR") != first) spec.SetTexts("podCIDRs", [spec.Text("podCIDR")]);
        }

        if (document.Object("status") is not { } status) return;
        if (status.Object("capacity") is { Count: > 0 } capacity && !status.Has("allocatable"))
        {
            status["allocatable"] = capacity.DeepClone();
        }
    }

    /// <summary>
    /// Keeps the status that an agent registers its node with. A node that is not yet ready gets the not-ready taint,
    /// so that no pod is scheduled on it. A node that registers as ready is trusted, which saves one write per node.
    /// </summary>
    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        document.ObjectOrNew("metadata").Remove("generation");
        var spec = document.ObjectOrNew("spec");
        if (!IsReady(document)) AddNotReadyTaint(spec);
        var status = document.ObjectOrNew("status");
        status.Default("daemonEndpoints", new JsonObject { ["kubeletEndpoint"] = new JsonObject { ["Port"] = 0 } });
        var info = status.ObjectOrNew("nodeInfo");
        foreach (var field in (ReadOnlySpan<string>)
            ["machineID", "systemUUID", "bootID", "kernelVersion", "osImage", "containerRuntimeVersion",
             "kubeletVersion", "kubeProxyVersion", "operatingSystem", "architecture"])
        {
            info.Default(field, "");
        }
    }

    // The allocatable amount of an extended resource follows its capacity, unless the same write sets both.
    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        if (subresource != "status" || updated.Object("status", "allocatable") is not { } allocatable) return;
        var capacity = updated.Object("status", "capacity") ?? [];
        var before = existing.Object("status");
        foreach (var name in capacity.Concat(before.Object("capacity") ?? []).Select(one => one.Key).Distinct())
        {
            if (name.Contains('/') && allocatable.Text(name) == before.Text("allocatable", name)
                && (capacity.Text(name) != before.Text("capacity", name) || allocatable[name] is null))
            {
                allocatable.Restore(name, capacity);
            }
        }
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        var seen = new HashSet<(string, string)>();
        foreach (var taint in spec.Items("taints"))
        {
            taint.RequireSyntax("key", ObjectNames.QualifiedNameProblem);
            taint.Syntax("value", ObjectNames.LabelValueProblem);
            if (taint.Require("effect")) taint.OneOf("effect", "NoSchedule", "PreferNoSchedule", "NoExecute");
            var key = taint.Text("key");
            var effect = taint.Text("effect");
            if (!seen.Add((key, effect))) taint.Duplicate("", $"{key}:{effect}");
        }

        spec.Syntax("podCIDRs", ValueSyntax.Cidr);
        if (spec.Value.Texts("podCIDRs").DistinctBy(cidr => cidr.Contains(':')).Count() < spec.Count("podCIDRs"))
        {
            spec.Invalid("podCIDRs", "may specify no more than one CIDR for each IP family");
        }

        CheckStatus(document);
    }

    internal override void CheckStatus(ObjectCheck document)
    {
        var status = document.ChildOrEmpty("status");
        status.NotNegativeAmounts("capacity");
        status.NotNegativeAmounts("allocatable");
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        var spec = updated.ChildOrEmpty("spec");
        if (existing.TryGetText(out var before, "spec", "providerID") && spec.Text("providerID") != before)
        {
            spec.Forbidden("providerID", "node updates may not change providerID except from \"\" to valid");
        }

        if (spec.Text("externalID") != existing.Text("spec", "externalID"))
        {
            spec.Forbidden("externalID", "may not be updated");
        }

        // The node's pods already have addresses in this range.
        if (existing.TryGetText(out var range, "spec", "podCIDR") && spec.Text("podCIDR") != range)
        {
            spec.Forbidden("podCIDR", "node updates may not change podCIDR except from \"\" to valid");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var info = document.At("status", "nodeInfo");
        return
        [
            Cell.Name(document),
            Status(document),
            Roles(document),
            Cell.Age(document, now),
            info.Text("kubeletVersion"),
            Address(document, "InternalIP"),
            Address(document, "ExternalIP"),
            OrUnknown(info.Text("osImage")),
            OrUnknown(info.Text("kernelVersion")),
            OrUnknown(info.Text("containerRuntimeVersion")),
        ];
    }

    private static void AddNotReadyTaint(JsonObject spec)
    {
        if (spec["taints"] is not JsonArray taints) spec["taints"] = taints = [];
        if (taints.OfType<JsonObject>()
            .Any(taint => taint.Text("key") == NotReady && taint.Text("effect") == "NoSchedule"))
        {
            return;
        }

        taints.Add((JsonNode)new JsonObject { ["key"] = NotReady, ["effect"] = "NoSchedule" });
    }

    private static bool IsReady(JsonObject document) =>
        document.Items("status", "conditions")
            .Any(condition => condition.Text("type") == "Ready" && condition.Text("status") == "True");

    private static string Status(JsonObject document)
    {
        var ready = document.Items("status", "conditions")
            .FirstOrDefault(condition => condition.Text("type") == "Ready");
        var status = ready?.Text("status") switch
        {
            null => "Unknown",
            "True" => "Ready",
            _ => "NotReady",
        };
        return document.Flag("spec", "unschedulable") == true ? status + ",SchedulingDisabled" : status;
    }

    private static string Roles(JsonObject document)
    {
        const string Prefix = "node-role.kubernetes.io/";
        var roles = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var (key, value) in document.Object("metadata", "labels") ?? [])
        {
            if (key.StartsWith(Prefix, StringComparison.Ordinal) && key.Length > Prefix.Length)
            {
                roles.Add(key[Prefix.Length..]);
            }
            else if (key == "kubernetes.io/role" && value?.ToString() is { Length: > 0 } role) roles.Add(role);
        }

        return roles.Count == 0 ? Cell.None : string.Join(',', roles);
    }

    private static string Address(JsonObject document, string type) =>
        Cell.OrNone(document.Items("status", "addresses").FirstOrDefault(address => address.Text("type") == type)
            .Text("address"));

    private static string OrUnknown(string? text) => string.IsNullOrEmpty(text) ? "<unknown>" : text;
}
