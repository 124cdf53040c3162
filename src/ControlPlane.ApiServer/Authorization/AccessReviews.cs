using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Serves SelfSubjectReview and the reviews of <c>authorization.k8s.io</c>. Nothing is stored.</summary>
internal sealed class AccessReviews(ClusterAuthorizer authorizer)
{
    public bool Handles(ResourceDescriptor resource) => resource.Custom is null
        && (resource.Group, resource.Plural) is ("authorization.k8s.io", _) or (_, "selfsubjectreviews");

    /// <summary>Returns the review with its status set.</summary>
    /// <param name="namespace">The namespace in the path of a LocalSubjectAccessReview.</param>
    /// <exception cref="ApiException">400 or 422 for an invalid review.</exception>
    public JsonObject Review(ResourceDescriptor resource, string? @namespace, JsonObject review, Caller caller)
    {
        var response = new JsonObject
        {
            ["kind"] = resource.Kind.Kind,
            ["apiVersion"] = resource.Kind.ApiVersion,
            ["metadata"] = new JsonObject { ["creationTimestamp"] = null },
        };
        if (resource.IsNamespaced)
        {
            response.Metadata()["namespace"] =
                @namespace ?? throw ApiErrors.BadRequest("namespace is required on this type");
        }

        var spec = review.Object("spec");
        if (spec is not null) response["spec"] = spec.DeepClone();
        response["status"] = resource.Plural switch
        {
            "selfsubjectreviews" => new JsonObject { ["userInfo"] = caller.ToUserInfo() },
            "selfsubjectrulesreviews" => Rules(spec.Text("namespace"), caller),
            "selfsubjectaccessreviews" => Decide(resource, null, spec, caller),
            _ => Decide(resource, @namespace, spec, new(spec.Text("user"), [.. spec.Texts("groups")])),
        };
        return response;
    }

    private static void Validate(ResourceDescriptor resource, string? @namespace, JsonObject? spec, Caller subject)
    {
        var errors = new FieldErrors();
        var attributes = spec.Object("resourceAttributes");
        var path = spec.Object("nonResourceAttributes");
        if (attributes is not null && path is not null)
        {
            errors.Invalid(
                "spec.nonResourceAttributes", Fields.Show(path),
                "cannot be specified in combination with resourceAttributes");
        }
        else if (attributes is null && path is null)
        {
            errors.Invalid(
                "spec.resourceAttributes", "null",
                "exactly one of nonResourceAttributes or resourceAttributes must be specified");
        }

        if (subject.Name.Length == 0 && subject.Groups.IsEmpty)
        {
            errors.Invalid("spec.user", "\"\"", "at least one of user or group must be specified");
        }

        if (@namespace is not null && attributes is not null && attributes.Text("namespace") != @namespace)
        {
            errors.Invalid(
                "spec.resourceAttributes.namespace", Fields.Show(attributes.Text("namespace")),
                "must match metadata.namespace");
        }

        if (@namespace is not null && path is not null)
        {
            errors.Invalid("spec.nonResourceAttributes", Fields.Show(path), "disallowed on this kind of request");
        }

        if (errors.Any) throw ApiErrors.Invalid(resource.Kind, "", errors);
    }

    private static string? Optional(string text) => text.Length == 0 ? null : text;

    private JsonObject Decide(ResourceDescriptor resource, string? @namespace, JsonObject? spec, Caller subject)
    {
        Validate(resource, @namespace, spec, subject);
        var path = spec.Object("nonResourceAttributes");
        var request = spec.Object("resourceAttributes") is { } about
            ? new AccessRequest(
                about.Text("verb"), about.Text("group"), about.Text("resource"), Optional(about.Text("subresource")),
                Optional(about.Text("namespace")), Optional(about.Text("name")), "")
            : AccessRequest.ForPath(path.Text("verb"), path.Text("path"));
        var status = new JsonObject { ["allowed"] = authorizer.Allows(subject, request, out var reason) };
        if (reason is not null) status["reason"] = reason;
        return status;
    }

    private JsonObject Rules(string @namespace, Caller caller)
    {
        var rules = authorizer.RulesFor(caller, @namespace).ToLookup(rule => rule.NonResourceURLs.IsEmpty);
        return new JsonObject
        {
            ["resourceRules"] = new JsonArray([.. rules[true].Select(rule => rule.ToDocument())]),
            ["nonResourceRules"] = new JsonArray([.. rules[false].Select(rule => rule.ToDocument())]),
            ["incomplete"] = false,
        };
    }
}
