using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Runs the <see cref="ServiceAllocator"/> on every write of a Service.</summary>
internal sealed class ServiceAdmission : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == Service.Resource && target.WritesObject;

    public override void Allocate(AdmissionRequest request)
    {
        var comparison = ServiceAllocator.Admit(request.Object!, request.OldObject, request.View, request.Warnings);
        if (comparison is not { } isFree) return;
        request.Require(isFree);
        // Not a valid namespace name, so it is distinct from the locks of quotas.
        request.LockKey = "/services";
    }
}
