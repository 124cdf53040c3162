using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Csi;

internal sealed class VolumeAttachmentRules() : StoredKindRules(warning: null, hasStatus: true)
{
    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["attached"] = false };
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Text("spec", "attacher"),
        document.Text("spec", "source", "persistentVolumeName"),
        document.Text("spec", "nodeName"),
        document.Flag("status", "attached") ?? false,
        Cell.Age(document, now),
    ];

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.RequireSyntax("attacher", ObjectNames.DriverNameProblem);
        spec.RequireSyntax("nodeName", ObjectNames.Dns1123SubdomainProblem);
        var source = spec.ChildOrEmpty("source");
        source.Syntax("persistentVolumeName", ObjectNames.Dns1123SubdomainProblem);
        source.Child("inlineVolumeSpec")?.Require("csi", "accessModes");
        if (source.CountOf("persistentVolumeName", "inlineVolumeSpec") == 1) return;
        source.Required("", "must specify exactly one of inlineVolumeSpec and persistentVolumeName");
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.Immutable(existing, "spec");
}
