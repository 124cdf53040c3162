using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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
        document["status"] = new JsonObject { ["phase"] = "Pending", [PhaseTime] = Timestamps.Format(context.Now) };
        VolumeChecks.AddFinalizer(document, PersistentVolume.ProtectionFinalizer);
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        var (status, before) = (updated.ObjectOrNew("status"), existing.Object("status") ?? []);
        if (status.Has(PhaseTime) && status.Text(PhaseTime) != before.Text(PhaseTime)) return;
        if (status.Text("phase") == before.Text("phase")) status.Restore(PhaseTime, before);
        else status[PhaseTime] = Timestamps.Format(context.Now);
    }

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var spec = document.Object("spec") ?? [];
        VolumeChecks.Common(ObjectCheck.Of(document, errors).ChildOrEmpty("spec"));
        if (spec.Count("capacity") == 0) errors.Required("spec.capacity");
        else VolumeChecks.Size(spec["capacity"], "spec.capacity", errors);
        foreach (var (name, _) in (spec.Object("capacity") ?? []).Where(amount => amount.Key != "storage"))
        {
            errors.NotSupported("spec.capacity", name, "storage");
        }

        var sources = SourcesOf(spec).ToList();
        if (sources.Count == 0) errors.Required("spec", "must specify a volume type");
        foreach (var more in sources.Skip(1))
        {
            errors.Forbidden($"spec.{more}", "may not specify more than 1 volume type");
        }

        if (spec.Text("csi", "driver") == StorageClass.Local) ValidateLocalVolume(spec, errors);
        if (spec.Has("local") && !spec.Has("nodeAffinity"))
        {
            errors.Required("spec.nodeAffinity", "Local volume requires node affinity");
        }
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (subresource is not null) return;
        var (after, before) = (updated.Object("spec") ?? [], existing.Object("spec") ?? []);
        if (SourcesOf(after).Union(SourcesOf(before))
            .Any(source => !JsonNode.DeepEquals(after[source], before[source])))
        {
            errors.Forbidden(
                "spec.persistentvolumesource", "spec.persistentvolumesource is immutable after creation");
        }

        foreach (var field in (ReadOnlySpan<string>)["nodeAffinity", "volumeMode"])
        {
            if (before.Has(field) && !JsonNode.DeepEquals(after[field], before[field]))
            {
                errors.Invalid($"spec.{field}", Fields.Show(after[field]), "field is immutable");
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
        document.Text("spec", "storageClassName"),
        VolumeChecks.Unset,
        document.Text("status", "reason"),
        Cell.Age(document, now),
        document.Text("spec", "volumeMode"),
    ];

    // The agent creates and removes a directory with this name.
    private static void ValidateLocalVolume(JsonObject spec, FieldErrors errors)
    {
        const string Handle = "spec.csi.volumeHandle";
        if (!spec.TryGetText(out var directory, "csi", "volumeHandle")) errors.Required(Handle);
        else if (ObjectNames.Dns1123SubdomainProblem(directory) is { } problem)
        {
            errors.Invalid(Handle, $"\"{directory}\"", problem);
        }

        if (!spec.TryGetText(out _, "csi", "volumeAttributes", PersistentVolume.NodeAttribute))
        {
            errors.Required(PersistentVolume.NodeField, "the node that stores the volume's directory");
        }
    }

    internal static IEnumerable<string> SourcesOf(JsonObject spec) =>
        spec.Where(field => field.Value is not null && !Common.Contains(field.Key)).Select(field => field.Key);
}
