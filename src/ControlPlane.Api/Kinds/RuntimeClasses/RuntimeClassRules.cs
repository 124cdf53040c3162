using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.RuntimeClasses;

internal sealed class RuntimeClassRules : KindRules
{
    public override bool IsCreatedByPut => true;

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors) =>
        ObjectCheck.Of(updated, errors).Immutable(existing, "handler");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("handler"), Cell.Age(document, now)];

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var runtimeClass = ObjectCheck.Of(document, errors);
        runtimeClass.RequireSyntax("handler", ObjectNames.Dns1123LabelProblem);
        var scheduling = runtimeClass.ChildOrEmpty("scheduling");
        scheduling.Labels("nodeSelector");
        var seen = new HashSet<(string, string, string, string)>();
        foreach (var one in scheduling.Items("tolerations"))
        {
            if (seen.Add((one.Text("key"), one.Text("operator"), one.Text("value"), one.Text("effect")))) continue;
            one.Duplicate("");
        }
    }
}
