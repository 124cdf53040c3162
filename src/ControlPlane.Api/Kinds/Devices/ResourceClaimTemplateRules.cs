using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Devices;

internal sealed class ResourceClaimTemplateRules() : StoredKindRules(DeviceValidation.Warning)
{
    public override void Default(JsonObject document) => DeviceValidation.DefaultClaim(document.At("spec", "spec"));

    internal override void Check(ObjectCheck document)
    {
        var metadata = document.ChildOrEmpty("spec").ChildOrEmpty("metadata");
        metadata.Labels("labels");
        metadata.Annotations("annotations");
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.Immutable(existing, "spec");
}
