using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Frameworks;

/// <summary>Accepts or declines an offer.</summary>
/// <remarks>The body of a POST to <c>offers/NAME/response</c>.</remarks>
/// <param name="Pods">The tasks, which are all created or not at all. None declines the offer.</param>
/// <param name="RefuseSeconds">
/// The time during which the node is not offered again. Defaults to 5 for a decline, and 0 otherwise.
/// </param>
[OwnKind($"offers/{Subresource}")]
public sealed record OfferResponse(
    [property: Field(Schema = "io.k8s.api.core.v1.Pod")] IReadOnlyList<JsonObject> Pods, int? RefuseSeconds = null)
{
    public const string Subresource = "response";

    public const int RefuseSecondsMax = 365 * 24 * 3600;

    public static GroupVersionKind Kind { get; } = new("controlplane.dev", "v1", "OfferResponse");

    /// <summary>Reads a request body. The pods are validated when they are created.</summary>
    /// <exception cref="ApiException">422 if the body is invalid.</exception>
    public static OfferResponse Parse(JsonObject document, string offer)
    {
        var check = ObjectCheck.Of(document);
        foreach (var (field, value) in document)
        {
            var problem = (field, value) switch
            {
                (_, null) or ("apiVersion" or "kind" or "metadata", _) => null,
                ("pods", JsonArray pods) when pods.All(pod => pod is JsonObject) => null,
                ("pods", _) => "must be a list of pods",
                ("refuseSeconds", _) => value.Number() is >= 0 and <= RefuseSecondsMax ? null
                    : $"must be an integer between 0 and {RefuseSecondsMax}",
                _ => "unknown field; use pods or refuseSeconds",
            };
            if (problem is not null) check.Invalid(field, value, problem);
        }

        if (document.Count("pods") > Offer.PodsMax) check.AtMost("pods", Offer.PodsMax);
        check.ThrowIfInvalid(Kind, offer);
        return new([.. document.Items("pods")], (int?)document.Number("refuseSeconds"));
    }

    public JsonObject ToDocument() => new()
    {
        ["apiVersion"] = Kind.ApiVersion,
        ["kind"] = Kind.Kind,
        ["pods"] = new JsonArray([.. Pods.Select(pod => pod.DeepClone())]),
        ["refuseSeconds"] = RefuseSeconds,
    };
}
