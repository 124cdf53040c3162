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
        var check = CheckAlone(document, resource, subresource);
        if (existing is null) rules.CheckCreate(check);
        else
        {
            if (check.HasErrors)
            {
                var stored = CheckAlone(existing, resource, subresource);
                check = ObjectCheck.Of(document, check.Errors.Except(stored.Errors));
            }

            SchemaValidation.ValidateUpdate(document, existing, resource, check.Errors);
            rules.CheckUpdate(check, existing, subresource);
        }

        rules.CheckDefined(check, existing);
        return check.Errors;
    }

    private static ObjectCheck CheckAlone(JsonObject document, ResourceDescriptor resource, string? subresource)
    {
        var check = ObjectCheck.Of(document);
        var rules = KindTable.RulesOf(resource);
        SchemaValidation.Validate(document, resource, check.Errors, isMetadataOnly: subresource == "status");
        if (subresource == "status") rules.CheckStatus(check);
        else rules.CheckWithTypes(check);
        return check;
    }
}
