using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>Validation that applies to every value of a schema type, in whichever kind and field it appears.</summary>
/// <param name="Type">The type's name in <c>schemas.json</c>, without <c>io.k8s.api.</c> or
/// <c>io.k8s.apimachinery.pkg.apis.</c>: <c>core.v1.Container</c>, <c>meta.v1.LabelSelector</c>.</param>
internal sealed record TypeRule(string Type, Action<ObjectCheck> Validate);
