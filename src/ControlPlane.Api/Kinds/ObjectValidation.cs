using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds;

/// <summary>
/// Runs all validation for a write: metadata, required fields, and the rules of the kind and its types.
/// </summary>
public static class ObjectValidation
{
    /// <summary>Validates a canonical, defaulted and prepared document.</summary>
    /// <param name="existing">The stored object, or null for a create. Errors that it already has are not reported
    /// (validation ratcheting), so an object stored under weaker rules can still be updated and deleted.</param>
    /// <param name="subresource">Null for the object itself.</param>
    public static FieldErrors Validate(
        JsonObject document, JsonObject? existing, ResourceDescriptor resource, string? subresource)
    {
        var rules = KindTable.RulesOf(resource);
        var errors = ValidateAlone(document, resource, subresource);
        if (existing is null) rules.ValidateCreate(document, errors);
        else
        {
            if (errors.Any) errors = errors.Except(ValidateAlone(existing, resource, subresource));
            SchemaValidation.ValidateUpdate(document, existing, resource, errors);
            rules.ValidateUpdate(document, existing, subresource, errors);
        }

        rules.ValidateDefined(document, existing, errors);
        return errors;
    }

    private static FieldErrors ValidateAlone(JsonObject document, ResourceDescriptor resource, string? subresource)
    {
        var (errors, rules) = (new FieldErrors(), KindTable.RulesOf(resource));
        SchemaValidation.Validate(document, resource, errors, isMetadataOnly: subresource == "status");
        if (subresource == "status") rules.ValidateStatus(document, errors);
        else rules.Validate(document, errors);
        return errors;
    }
}
