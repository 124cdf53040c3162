using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Requires the <c>create</c> permission when a PUT or an apply creates the object. Such a request was only authorized
/// as <c>update</c> or <c>patch</c>.
/// </summary>
internal sealed class CreateAuthorization(IAuthorizer authorizer) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => target.CreatesObject;

    public override void Mutate(AdmissionRequest request)
    {
        if (request.PathName is not { } name) return;
        authorizer.Require(request.Caller, AccessRequest.For("create", request.Resource, request.Namespace, name));
    }
}
