using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Leases;

internal sealed class LeaseRules : KindRules
{
    public override bool IsCreatedByPut => true;

    public override bool IsRenewed => true;

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        if (spec.Number("leaseDurationSeconds") <= 0) spec.Invalid("leaseDurationSeconds", "must be greater than 0");
        spec.NotNegative("leaseTransitions");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("spec", "holderIdentity"), Cell.Age(document, now)];
}
