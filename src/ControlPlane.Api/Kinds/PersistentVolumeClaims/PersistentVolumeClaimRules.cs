using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.PersistentVolumeClaims;

internal sealed class PersistentVolumeClaimRules() : KindRules(hasStatus: true)
{
    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.DefaultText("volumeMode", "Filesystem");
        // The two fields mirror each other. The older dataSource is dropped unless it refers to a claim or snapshot.
        if (spec.Object("dataSourceRef") is { } reference)
        {
            if (!reference.Has("namespace")) spec.Default("dataSource", reference.DeepClone());
        }
        else if ((spec.Text("dataSource", "apiGroup"), spec.Text("dataSource", "kind"))
            is ("", "PersistentVolumeClaim") or ("snapshot.storage.k8s.io", "VolumeSnapshot"))
        {
            spec["dataSourceRef"] = spec["dataSource"]!.DeepClone();
        }
        else spec.Remove("dataSource");
    }

    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        var spec = document.ObjectOrNew("spec");
        if (isNew)
        {
            // Mutating webhooks see both.
            document.ObjectOrNew("status").DefaultText("phase", ClaimPhase.Pending);
            VolumeChecks.AddFinalizer(document, PersistentVolumeClaim.ProtectionFinalizer);
            if (VolumeChecks.ClassOf(document) is null && StorageClassRules.DefaultOne.FindName(others) is { } chosen)
            {
                spec["storageClassName"] = chosen;
            }

            return;
        }

        AdmitResize(document, others);
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["phase"] = ClaimPhase.Pending };
        VolumeChecks.AddFinalizer(document, PersistentVolumeClaim.ProtectionFinalizer);
    }

    internal override void CheckStatus(ObjectCheck document)
    {
        var status = document.ChildOrEmpty("status");
        status.NotNegativeAmounts("capacity");
        status.NotNegativeAmounts("allocatedResources");
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (subresource is not null) return;
        var spec = updated.ChildOrEmpty("spec");
        var after = (JsonObject)spec.Value.DeepClone();
        var before = existing.Object("spec") ?? [];
        // volumeName and storageClassName may each be set once.
        foreach (var field in (ReadOnlySpan<string>)["volumeName", "storageClassName"])
        {
            if (!before.Has(field) || (field == "volumeName" && before.Text(field) == "")) after.Restore(field, before);
        }

        if (existing.Text("status", "phase") == ClaimPhase.Bound)
        {
            after.Restore("resources", before);
            after.Restore("volumeAttributesClassName", before);

            // LocalVolumeAdmission rejects this change unless it ends a move or restore (ADR 144).
            if (after.Text("volumeName").StartsWith("copy-", StringComparison.Ordinal))
            {
                after.Restore("volumeName", before);
            }
        }

        if (!JsonNode.DeepEquals(after, before))
        {
            spec.Forbidden("", "spec is immutable after creation except resources.requests for bound claims");
        }
        else if (SizeOf(updated.Value) < SizeOf(existing)
            && !(SizeOf(updated.Value) > Read(existing.At("status", "capacity", "storage"))))
        {
            // An expansion that has not happened yet can be retried with a smaller size.
            spec.ChildOrEmpty("resources", "requests").Forbidden("storage",
                "field can not be less than status.capacity");
        }

        CheckLegacyClass(updated, existing);
    }

    // Quota is charged to the class, so the annotation may only move into the spec.
    private static void CheckLegacyClass(ObjectCheck updated, JsonObject existing)
    {
        var before = existing.Text("metadata", "annotations", StorageClass.LegacyAnnotation);
        var after = updated.Value.Text("metadata", "annotations", StorageClass.LegacyAnnotation);
        if (after == before || (after == "" && updated.Value.Text("spec", "storageClassName") == before)) return;
        updated.ChildOrEmpty("metadata", "annotations")
            .Invalid(StorageClass.LegacyAnnotation, after, "field is immutable");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var isBound = document.Text("spec", "volumeName").Length > 0;
        return
        [
            Cell.Name(document),
            VolumeChecks.Phase(document),
            document.Text("spec", "volumeName"),
            isBound ? document.At("status", "capacity", "storage")?.ToString() ?? "0" : "",
            isBound ? VolumeChecks.AbbreviateModes(document.Texts("status", "accessModes")) : "",
            VolumeChecks.ClassOf(document) ?? "",
            VolumeChecks.AttributesClass(document),
            Cell.Age(document, now),
            document.Text("spec", "volumeMode"),
        ];
    }

    private static void AdmitResize(JsonObject document, Surroundings others)
    {
        var @namespace = document.Text("metadata", "namespace");
        var name = document.Text("metadata", "name");
        if (others.Find(PersistentVolumeClaim.Resource, @namespace, name) is not { } existing) return;
        if (!(SizeOf(document) > SizeOf(existing))) return;
        var className = VolumeChecks.ClassOf(existing) ?? "";
        if (others.Find(StorageClass.Resource, null, className).Flag("allowVolumeExpansion") == true) return;
        throw ApiErrors.Forbidden(PersistentVolumeClaim.Resource, name,
            "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must"
            + $" support resize: class \"{className}\" does not have allowVolumeExpansion: true");
    }

    private static Quantity SizeOf(JsonObject claim) => Read(claim.At("spec", "resources", "requests", "storage"));

    private static Quantity Read(JsonNode? size) =>
        size is not null && Quantity.TryParse(size.ToString(), out var amount) ? amount : Quantity.Zero;
}
