using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Devices;

internal sealed class ResourceClaimRules() : StoredKindRules(DeviceValidation.Warning, hasStatus: true)
{
    public override void Default(JsonObject document) => DeviceValidation.DefaultClaim(document["spec"]);

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        List<string> states = [];
        if (document.At("metadata", "deletionTimestamp") is not null) states.Add("deleted");
        if (document.At("status", "allocation") is not null) states.Add("allocated");
        if (document.Count("status", "reservedFor") > 0) states.Add("reserved");
        return [Cell.Name(document), states.Count == 0 ? "pending" : string.Join(',', states), Cell.Age(document, now)];
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.Immutable(existing, "spec");
}
