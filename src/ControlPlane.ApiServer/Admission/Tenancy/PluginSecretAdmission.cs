using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Reserves the Secrets that store plug-ins for <c>system:masters</c>, whatever a role grants. Their content is code
/// that runs on the servers.
/// </summary>
internal sealed class PluginSecretAdmission : AdmissionPlugin
{
    /// <summary>Returns whether a request is for a Secret that holds a plug-in, before or after the write.</summary>
    /// <remarks>The leader finds a plug-in by its type, and reads its chunks by name.</remarks>
    public static bool IsPlugin(AdmissionRequest request) =>
        request.Resource == Secret.Resource && request.Namespace == "kube-system"
        && (request.Name.StartsWith("plugin.", StringComparison.Ordinal)
            || HasPluginType(request.Object) || HasPluginType(request.OldObject));

    public override bool Handles(in AdmissionTarget target) => target.Resource == Secret.Resource;

    public override void Validate(AdmissionRequest request)
    {
        if (IsPlugin(request) && !request.Caller.IsIn(Caller.Masters))
        {
            throw ApiErrors.Forbidden(Secret.Resource, request.Name, "Secrets in kube-system named plugin.* or of type "
                + $"controlplane.dev/plugin hold code that runs on the servers; only {Caller.Masters} may write them");
        }
    }

    private static bool HasPluginType(JsonObject? secret) =>
        secret.Text("type").StartsWith("controlplane.dev/plugin", StringComparison.Ordinal);
}
