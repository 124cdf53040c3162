using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Csi;

internal sealed class CsiStorageCapacityRules() : StoredKindRules(warning: null)
{
    public override bool IsDeletionAnsweredWithObject => false;

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("metadata", "creationTimestamp")];

    internal override void Check(ObjectCheck document)
    {
        document.RequireSyntax("storageClassName", ObjectNames.Dns1123SubdomainProblem);
        if (document.Amount("capacity") is { IsNegative: true })
        {
            document.Invalid("capacity", "must be greater than or equal to 0");
        }
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.Immutable(existing, "nodeTopology", "storageClassName");
}
