using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// The two events that Kubernetes sends for a pod that is removed at once, which takes only one write here. Clients
/// tell a deleted pod from one that has left their selector by its <c>deletionTimestamp</c>.
/// </summary>
/// <param name="Marking">
/// Sets the timestamp. It has the revision before the removal, so a watch that resumes from it gets both events again.
/// </param>
/// <param name="Removal">Removes the marked pod.</param>
internal sealed record MarkedRemoval(ObjectChange Marking, ObjectChange Removal)
{
    /// <summary>Returns null unless the change removes a pod that has no <c>deletionTimestamp</c>.</summary>
    /// <param name="now">Becomes the timestamp, since the store does not record the time of a removal.</param>
    public static MarkedRemoval? Of(ResourceDescriptor resource, Change change, DateTimeOffset now)
    {
        if (change is not { Current: null, Previous: { } last } || resource != Pod.Resource) return null;
        if (MetadataReader.IsBeingDeleted(last.Value.Span)) return null;

        var document = StoredObjects.ToDocument(last);
        var metadata = document.Metadata();
        metadata["deletionTimestamp"] = Timestamps.Format(now);
        metadata["deletionGracePeriodSeconds"] = 0;
        if (metadata.Number("generation") is > 0 and { } generation) metadata["generation"] = generation + 1;
        var marked = last with { Value = StoredForm.Encode(document) };

        var before = new Revision(change.Revision.Value - 1);
        var marking = new ObjectChange(resource, change with { Revision = before, Current = marked });
        var removal = new ObjectChange(resource, change with { Previous = marked });
        return new MarkedRemoval(marking, removal);
    }
}
