using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.RuntimeClasses;

internal sealed class RuntimeClassRules : KindRules
{
    public override bool IsCreatedByPut => true;

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource) =>
        updated.Immutable(existing, "handler");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("handler"), Cell.Age(document, now)];

    internal override void Check(ObjectCheck document)
    {
        document.RequireSyntax("handler", ObjectNames.Dns1123LabelProblem);
        var scheduling = document.ChildOrEmpty("scheduling");
        scheduling.Labels("nodeSelector");
        var seen = new HashSet<(string, string, string, string)>();
        foreach (var one in scheduling.Items("tolerations"))
        {
            if (seen.Add((one.Text("key"), one.Text("operator"), one.Text("value"), one.Text("effect")))) continue;
            one.Duplicate("");
        }
    }
}
