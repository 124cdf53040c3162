using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Runs the <see cref="ServiceAllocator"/> on every write of a Service.</summary>
internal sealed class ServiceAdmission : AdmissionPlugin
{
    private readonly Lock _gate = new();
    private readonly AllocationIndex<ServiceAllocation> _index = new(Service.Resource, ServiceAllocator.AllocationsOf);

    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == Service.Resource && target.WritesObject;

    public override void Allocate(AdmissionRequest request)
    {
        lock (_gate)
        {
            if (!ServiceAllocator.Admit(request, _index)) return;
        }

        request.Require(_index.UnchangedSince(request.View));
        // Not a valid namespace name, so it is distinct from the locks of quotas.
        request.LockKey = "/services";
    }
}
