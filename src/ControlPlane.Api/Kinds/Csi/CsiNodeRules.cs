using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Csi;

internal sealed class CsiNodeRules() : StoredKindRules(warning: null)
{
    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Count("spec", "drivers"), Cell.Age(document, now)];

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.UniqueBy("drivers", "name");
        foreach (var driver in spec.Items("drivers"))
        {
            driver.RequireSyntax("name", ObjectNames.DriverNameProblem);
            driver.AtMost("nodeID", 256);
            driver.Syntax("topologyKeys", ObjectNames.QualifiedNameProblem);
            driver.Unique("topologyKeys");
            driver.Child("allocatable")?.NotNegative("count");
        }
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing)
    {
        var stored = existing.Items("spec", "drivers").ToLookup(driver => driver.Text("name"));
        foreach (var driver in updated.ChildOrEmpty("spec").Items("drivers"))
        {
            foreach (var before in stored[driver.Text("name")])
            {
                driver.Immutable(before, "nodeID", "topologyKeys", "allocatable");
            }
        }
    }
}
