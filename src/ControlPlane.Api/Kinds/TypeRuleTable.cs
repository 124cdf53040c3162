using System.Collections.Frozen;
using ControlPlane.Api.Kinds.AdmissionRegistration;
using ControlPlane.Api.Kinds.Devices;
using ControlPlane.Api.Kinds.FlowControl;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds;

/// <summary>Applies the <see cref="TypeRule"/> of each schema type, and the schema's enums, wherever the type appears
/// in a document.</summary>
internal static class TypeRuleTable
{
    internal static readonly FrozenDictionary<string, Action<ObjectCheck>> ByType = ((TypeRule[])
    [
        .. SharedTypeRules.All, .. PodSpecValidation.All, .. ContainerValidation.All, .. EnvironmentValidation.All,
        .. ProbeValidation.All, .. ResourceValidation.All, .. SecurityValidation.All, .. PlacementValidation.All,
        .. VolumeValidation.All, .. VolumePluginValidation.All, .. VolumeChecks.All, .. DeviceValidation.All,
        .. FlowControlValidation.All, .. MatchValidation.All,
    ]).ToFrozenDictionary(
        rule => (rule.Type.StartsWith("meta.", StringComparison.Ordinal)
            ? "io.k8s.apimachinery.pkg.apis."
            : "io.k8s.api.") + rule.Type,
        rule => rule.Validate,
        StringComparer.Ordinal);

    public static void Check(ObjectCheck document, SchemaNode schema) => SchemaWalk.Visit(document, schema, Validate);

    private static void Validate(ObjectCheck check, SchemaNode schema)
    {
        if (schema.Name is not null && ByType.TryGetValue(schema.Name, out var rule)) rule(check);
        foreach (var field in schema.FieldsWithEnums)
        {
            // An empty string is reported as a missing value, where one is required.
            if (check.Text(field.Name).Length > 0 || !field.IsRequired)
            {
                check.OneOf(field.Name, field.EnumValues.AsSpan());
            }
        }
    }
}
