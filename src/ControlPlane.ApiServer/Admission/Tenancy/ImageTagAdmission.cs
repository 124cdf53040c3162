using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Lets only the registry write ImageTags, which assert that a majority has their blobs, and guards the deletion of an
/// image whose digest an object refers to.
/// </summary>
internal sealed class ImageTagAdmission(PipelineContext context) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => target.Resource == ImageTag.Resource
        && (target.WritesObject || target.Operation == AdmissionOperation.Delete);

    public override void Mutate(AdmissionRequest request)
    {
        if (!request.Target.WritesObject || ReferenceEquals(request.Caller, Caller.Server)) return;
        throw ApiErrors.Forbidden(
            ImageTag.Resource, request.Name, "only the registry writes ImageTags; use `controlplane image push`");
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Target.WritesObject || FindUser(request) is not { } user) return;
        var problem = $"{user} refers to this image";
        if (request.IsForcedDeletion)
        {
            request.Warnings.Add($"{problem}, and can no longer pull it");
            return;
        }

        throw ApiErrors.Forbidden(ImageTag.Resource, request.Name, $"{problem}; delete that object, or drop an app's "
            + "old releases with `controlplane app prune --keep N`. To delete it anyway, run: kubectl delete imagetag "
            + $"-n {request.Namespace} {request.Name} --force --grace-period=0");
    }

    // Returns an object that refers to a digest which no other image of the repository has, or null.
    private string? FindUser(AdmissionRequest request)
    {
        if (request.NamespaceRecord is not { } record
            || StoredObjects.ToDocument(record).Metadata().Has("deletionTimestamp")) return null;
        var remaining = context.Values.All<ImageTag>(request.View, request.Namespace).Select(found => found.Object)
            .Where(other => other.Metadata.Name != request.Name
                && other.Spec.Repository == request.OldObject.Text("spec", "repository"));
        var blobs = request.OldObject.Texts("spec", "blobs");
        var lost = blobs.Except(remaining.SelectMany(other => other.Spec.Blobs)).ToList();
        if (lost.Count == 0) return null;
        var pinned = PinnedImages.In(request.View, context.Kinds.At(request.View), request.Namespace!);
        return lost.Find(pinned.ContainsKey) is { } digest ? pinned[digest] : null;
    }
}
