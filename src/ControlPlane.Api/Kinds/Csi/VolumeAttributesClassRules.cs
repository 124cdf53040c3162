using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Csi;

internal sealed class VolumeAttributesClassRules() : StoredKindRules(warning: null)
{
    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("driverName"), Cell.Age(document, now)];

    internal override void Check(ObjectCheck document)
    {
        document.RequireSyntax("driverName", name => ObjectNames.QualifiedNameProblem(name.ToLowerInvariant()));
        document.Require("parameters");
        document.AtMost("parameters", 512);
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.Immutable(existing, "driverName", "parameters");
}
