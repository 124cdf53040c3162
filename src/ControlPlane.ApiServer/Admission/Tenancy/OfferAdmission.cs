using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>Lets only the server write offers, whatever a role grants. A forgery would bypass queue limits.</summary>
internal sealed class OfferAdmission : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => target.Resource == Offer.Resource && target.WritesObject;

    public override void Mutate(AdmissionRequest request)
    {
        if (ReferenceEquals(request.Caller, Caller.Server)) return;
        throw ApiErrors.Forbidden(
            Offer.Resource, request.Name, "only the scheduler writes offers; create a Framework to receive them");
    }
}
