using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The rules that backups, restores and moves share.</summary>
internal class VolumeCopyRules() : KindRules(hasStatus: true)
{
    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.RequireSyntax("claim", ObjectNames.Dns1123SubdomainProblem);
        spec.Syntax("node", ObjectNames.Dns1123SubdomainProblem);
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource) =>
        updated.Immutable(existing, "spec");

    internal override void DeriveConditions(JsonObject document, JsonObject? existing)
    {
        var outcome = document.Items("status", "conditions")
            .FirstOrDefault(condition => condition.Text("type") == BackupOutcome.Condition)?.DeepClone();
        ReadyConditions.SetFromPhase(document, document.TextOrNull("status", "phase"));
        if (outcome is not null) document["status"]!["conditions"]!.AsArray().Add(outcome);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Text("spec", "claim"),
        document.TextOrNull("status", "phase") ?? VolumeCopyPhase.Pending,
        ByteSize.Format(document.Number("status", "copiedBytes") ?? 0),
        Cell.Age(document, now),
        document.Text("status", "message"),
    ];
}

internal sealed class VolumeRestoreRules : VolumeCopyRules
{
    internal override void Check(ObjectCheck document)
    {
        base.Check(document);
        var spec = document.ChildOrEmpty("spec");
        spec.Syntax("backupNamespace", ObjectNames.Dns1123LabelProblem);
        spec.Syntax("size", text => Quantity.TryParse(text, out var size) && size > Quantity.Zero ? null
            : "must be a positive quantity, such as 10Gi");
        if (spec.IsTrue("replace") && spec.Has("size")) spec.Forbidden("size", "excludes replace; expand the claim");
        if (spec.Text("file") is not [_, ..] file)
        {
            spec.RequireSyntax("backup", ObjectNames.Dns1123SubdomainProblem);
            return;
        }

        if (spec.CountOf("backup", "backupNamespace") > 0) spec.Forbidden("file", "excludes backup; remove one");
        if (!spec.IsTrue("replace") && !spec.Has("size")) spec.Required("size", "a file does not record it");
        if (file.Split('/') is not ["volumes", [not '.', ..], [not '.', ..], [not '.', ..]])
        {
            spec.Invalid("file", "must be volumes/NAMESPACE.UID/CLAIM/FILE, relative to --volume-backup-to");
        }
    }

    // Without its pin, a restore that the controller has created would read a later namespace with the source's name.
    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        base.CheckUpdate(updated, existing, subresource);
        var annotations = updated.ChildOrEmpty("metadata", "annotations");
        annotations.Immutable(existing.At("metadata", "annotations"), RecoveryTarget.NamespaceUidAnnotation);
    }
}
