using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Devices;

internal sealed class DeviceClassRules() : StoredKindRules(DeviceValidation.Warning, hasGeneration: true)
{
    internal override void Check(ObjectCheck document)
    {
        document.Child("spec")?.AtMost("selectors", 32);
        document.Child("spec")?.AtMost("config", 32);
    }
}
