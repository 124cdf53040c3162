using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>Lets only the registry write ImageTags, which assert that a majority has their blobs.</summary>
internal sealed class ImageTagAdmission : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == ImageTag.Resource && target.WritesObject;

    public override void Mutate(AdmissionRequest request)
    {
        if (ReferenceEquals(request.Caller, Caller.Server)) return;
        throw ApiErrors.Forbidden(
            ImageTag.Resource, request.Name, "only the registry writes ImageTags; use `controlplane image push`");
    }
}
