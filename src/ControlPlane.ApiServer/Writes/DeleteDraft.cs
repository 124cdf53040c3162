using ControlPlane.ApiServer.Admission;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>An attempt to delete an object, with the options that webhooks and policies see.</summary>
internal sealed class DeleteDraft(ResourceDescriptor resource, DeleteRequest options, StoreView view)
    : AdmissionRequest(new(resource, null, AdmissionOperation.Delete), options.Caller, view, options.Warnings)
{
    public DeleteRequest Options => options;

    public override bool IsForcedDeletion => options.GracePeriodSeconds == 0;
}
