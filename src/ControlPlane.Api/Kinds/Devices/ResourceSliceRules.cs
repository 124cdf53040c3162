using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Devices;

internal sealed class ResourceSliceRules() : StoredKindRules(DeviceValidation.Warning, hasGeneration: true)
{
    public override ImmutableArray<string> SelectableFields => ["spec.nodeName", "spec.driver"];

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Text("spec", "nodeName"),
        document.Text("spec", "driver"),
        document.Text("spec", "pool", "name"),
        Cell.Age(document, now),
    ];

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.RequireSyntax("driver", ObjectNames.DriverNameProblem);
        spec.Syntax("nodeName", ObjectNames.Dns1123SubdomainProblem);
        spec.AtMost("devices", 128);
        spec.UniqueBy("devices", "name");
        spec.Child("nodeSelector")?.AtMost("nodeSelectorTerms", 1);
        if (spec.Value.Flag("allNodes") == false) spec.Invalid("allNodes", "must be either unset or set to true");
        if (spec.CountOf("nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection") == 1) return;
        spec.Required(
            "", "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required");
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing)
    {
        var spec = updated.ChildOrEmpty("spec");
        spec.Immutable(existing["spec"], "driver", "nodeName");
        spec.ChildOrEmpty("pool").Immutable(existing.At("spec", "pool"), "name");
    }
}
