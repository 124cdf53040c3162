using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.PersistentVolumes;

internal sealed class PersistentVolumeRules() : KindRules(hasStatus: true)
{
    private const string PhaseTime = "lastPhaseTransitionTime";

    // The spec fields that are not volume sources.
    private static readonly ImmutableHashSet<string> Common =
    [
        "accessModes", "capacity", "claimRef", "mountOptions", "nodeAffinity", "persistentVolumeReclaimPolicy",
        "storageClassName", "volumeAttributesClassName", "volumeMode",
    ];

    /// <summary>Lets each agent watch only the volumes on its own node.</summary>
    public override ImmutableArray<string> SelectableFields => [PersistentVolume.NodeField];

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.DefaultText("volumeMode", "Filesystem");
        spec.DefaultText("persistentVolumeReclaimPolicy", "Retain");
        if (spec.Object("hostPath") is { } host) host.Default("type", "");
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject
        {
            ["phase"] = VolumePhase.Pending,
            [PhaseTime] = Timestamps.Format(context.Now),
        };
        VolumeChecks.AddFinalizer(document, PersistentVolume.ProtectionFinalizer);
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        var status = updated.ObjectOrNew("status");
        var before = existing.Object("status") ?? [];
        if (status.Has(PhaseTime) && status.Text(PhaseTime) != before.Text(PhaseTime)) return;
        if (status.Text("phase") == before.Text("phase")) status.Restore(PhaseTime, before);
        else status[PhaseTime] = Timestamps.Format(context.Now);
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        VolumeChecks.Common(spec);
        if (spec.Count("capacity") == 0) spec.Required("capacity");
        else VolumeChecks.Size(spec, "capacity", spec.Value["capacity"]);
        foreach (var (name, _) in (spec.Value.Object("capacity") ?? []).Where(amount => amount.Key != "storage"))
        {
            spec.NotSupported("capacity", name, "storage");
        }

        var sources = SourcesOf(spec.Value).ToList();
        if (sources.Count == 0) spec.Required("", "must specify a volume type");
        foreach (var more in sources.Skip(1))
        {
            spec.Forbidden(more, "may not specify more than 1 volume type");
        }

        if (spec.Text("csi", "driver") == StorageClass.Local) ValidateLocalVolume(spec);
        if (spec.Has("local") && !spec.Has("nodeAffinity"))
        {
            spec.Required("nodeAffinity", "Local volume requires node affinity");
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (subresource is not null) return;
        var after = updated.ChildOrEmpty("spec");
        var before = existing.Object("spec") ?? [];
        if (SourcesOf(after.Value).Union(SourcesOf(before))
            .Any(source => !JsonNode.DeepEquals(after.Value[source], before[source])))
        {
            after.Forbidden("persistentvolumesource", "spec.persistentvolumesource is immutable after creation");
        }

        foreach (var field in (ReadOnlySpan<string>)["nodeAffinity", "volumeMode"])
        {
            if (before.Has(field) && !JsonNode.DeepEquals(after.Value[field], before[field]))
            {
                after.Invalid(field, after.Value[field], "field is immutable");
            }
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.At("spec", "capacity", "storage")?.ToString() ?? "0",
        VolumeChecks.AbbreviateModes(document.Texts("spec", "accessModes")),
        document.Text("spec", "persistentVolumeReclaimPolicy"),
        VolumeChecks.Phase(document),
        document.Object("spec", "claimRef") is { } claim ? $"{claim.Text("namespace")}/{claim.Text("name")}" : "",
        VolumeChecks.ClassOf(document) ?? "",
        VolumeChecks.AttributesClass(document),
        document.Text("status", "reason"),
        Cell.Age(document, now),
        document.Text("spec", "volumeMode"),
    ];

    // The agent creates and removes a directory with this name.
    private static void ValidateLocalVolume(ObjectCheck spec)
    {
        var csi = spec.ChildOrEmpty("csi");
        csi.RequireSyntax("volumeHandle", ObjectNames.Dns1123SubdomainProblem);
        var attributes = csi.ChildOrEmpty("volumeAttributes");
        if (attributes.Text(PersistentVolume.NodeAttribute).Length > 0) return;
        attributes.Required(PersistentVolume.NodeAttribute, "the node that stores the volume's directory");
    }

    internal static IEnumerable<string> SourcesOf(JsonObject spec) =>
        spec.Where(field => field.Value is not null && !Common.Contains(field.Key)).Select(field => field.Key);
}
