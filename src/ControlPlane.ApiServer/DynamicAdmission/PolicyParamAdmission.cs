using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>
/// Requires the author of a policy or a binding to be allowed to read its params, since messages can reveal them.
/// </summary>
internal sealed class PolicyParamAdmission(PipelineContext context, IAuthorizer authorizer) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.WritesObject && (target.Resource == Registrations.Policies || target.Resource == Registrations.Bindings);

    public override void Validate(AdmissionRequest request)
    {
        var isPolicy = request.Resource == Registrations.Policies;
        var field = isPolicy ? "paramKind" : "paramRef";
        if (request.Object.Object("spec", field) is not { } reference
            || (JsonNode.DeepEquals(reference, request.OldObject.At("spec", field))
                && request.Object.Text("spec", "policyName") == request.OldObject.Text("spec", "policyName")))
        {
            return;
        }

        var policy = request.Object;
        if (!isPolicy)
        {
            var policyName = request.Object.Text("spec", "policyName");
            var record = context.Find(request.View, new(Registrations.Policies, null, policyName));
            policy = record is null ? null : StoredObjects.ToDocument(record);
        }

        // While the kind is unknown, it could turn out to be any.
        var (group, plural) = BoundPolicy.ParamKindOf(policy) is not { } kind ? ("*", "*")
            : (kind.Group, context.Kinds.At(request.View).TryFind(kind, out var resource) ? resource.Plural : "*");
        var access = new AccessRequest(
            "get", group, plural, null, reference.TextOrNull("namespace"), reference.TextOrNull("name"), "");
        if (authorizer.Allows(request.Caller, access)) return;
        var errors = new FieldErrors();
        errors.Forbidden($"spec.{field}", $"user \"{request.Caller.Name}\" must have \"get\" permission on the params"
            + $" (resource \"{plural}\" in API group \"{group}\")");
        throw ApiErrors.Invalid(request.Resource.Kind, request.Name, errors);
    }
}
