using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>
/// The spec of one of our kinds as its user spelled it. Admission, validation and controllers see the normal form, and
/// the store gets this one, because no deploy tool knows how we normalize (ADR 250).
/// </summary>
internal sealed class WrittenSpec
{
    private readonly JsonObject _written;
    private readonly JsonNode? _normal;

    /// <param name="sent">The spec before it was cleaned. Modified.</param>
    /// <param name="normal">The same spec after cleaning and defaulting, which is copied.</param>
    public WrittenSpec(ResourceDescriptor resource, JsonObject sent, JsonNode? normal, ICollection<string> warnings)
    {
        var cleaner = new DocumentCleaner(resource.Kind) { KeepsSpelling = true };
        cleaner.Clean(new JsonObject { ["spec"] = sent }, SchemaCatalog.BuiltIn.Of(resource));
        foreach (var (path, number) in cleaner.Quoted)
        {
            warnings.Add($"{path}: {number} is stored as a string, which deploy tools show as a difference; write "
                + $"\"{number}\" in quotes");
        }

        _written = sent;
        _normal = normal?.DeepClone();
    }

    public static bool AppliesTo(ResourceDescriptor resource) =>
        resource is { Group: "controlplane.dev", Custom: null }
        && SchemaCatalog.BuiltIn.Of(resource).Fields.ContainsKey("spec");

    /// <summary>Brings the spec of a stored object into the normal form, in place.</summary>
    /// <exception cref="ApiException">400 if a value has the wrong type.</exception>
    public static void Normalize(JsonObject document, ResourceDescriptor resource, KindRules rules)
    {
        new DocumentCleaner(resource.Kind).CleanMember(
            document, "spec", SchemaCatalog.BuiltIn.Of(resource).Fields["spec"].Node);
        CanonicalForm.Apply(document, resource);
        rules.Default(document);
    }

    /// <summary>Returns the typed view of an object's normal form.</summary>
    public static T Read<T>(ResourceObject item, KindRules rules) where T : class, IResource<T>
    {
        var document = item.ToDocument();
        try
        {
            Normalize(document, item.Resource, rules);
        }
        catch (ApiException invalid)
        {
            throw new JsonException(invalid.Message, invalid);
        }

        return document.Deserialize(T.TypeInfo)!;
    }

    /// <summary>Gives each field that admission has not changed its spelling back. Defaults of the spec stay.</summary>
    public void RestoreIn(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        foreach (var (name, value) in _written)
        {
            if (JsonNode.DeepEquals(spec[name], _normal?[name])) spec[name] = value!.DeepClone();
        }
    }
}
