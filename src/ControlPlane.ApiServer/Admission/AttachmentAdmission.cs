using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Keeps a single-node volume from being attached twice, and any volume from being detached while it is mounted. The
/// checks are part of the transaction, so they hold against a stale cache and a deposed leader (ADR 142).
/// </summary>
internal sealed class AttachmentAdmission : AdmissionPlugin
{
    private static readonly byte[] Start = ObjectKeys.Prefix(CsiKinds.Attachments, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);

    public override bool Handles(in AdmissionTarget target) => target.Resource == CsiKinds.Attachments
        && (target.CreatesObject || target.Operation == AdmissionOperation.Delete);

    public override void Validate(AdmissionRequest request)
    {
        var spec = (request.Object ?? request.OldObject).At("spec");
        var name = spec.Text("source", "persistentVolumeName");
        var node = spec.Text("nodeName");
        if (name == "" || request.View.Find(PersistentVolume.Resource, null, name) is not { } record) return;
        var volume = StoredObjects.ToObject(PersistentVolume.Resource, record).As<PersistentVolume>();
        if (volume.DriverSource is not { } source) return;
        if (!request.Target.CreatesObject) RequireUnused(request, source, node);
        else if (!volume.IsMultiNode) RequireNoOther(request, source, node);
    }

    private static void RequireNoOther(AdmissionRequest request, CsiVolumeSource volume, string node)
    {
        var nodes = request.View.Range(Start, End)
            .Select(other => JsonSearch.TextOf(JsonSearch.Find(other.Value.Span, "spec"u8, "nodeName"u8)));
        foreach (var other in nodes.Distinct().Where(other => other != node))
        {
            if (request.View.Find(CsiKinds.Attachments, null, CsiKinds.AttachmentName(volume, other)) is null) continue;
            throw ApiErrors.Forbidden(request.Resource, request.Name,
                $"the volume allows one node, and is attached to node \"{other}\"; delete its pods there");
        }

        request.Require(new Compare.CreatedRevision(Start, Comparison.Less, request.View.Revision.Next) { End = End });
        request.LockKey = "/volumeattachments";
    }

    private static void RequireUnused(AdmissionRequest request, CsiVolumeSource volume, string node)
    {
        if (request.OldObject.Text("metadata", "deletionTimestamp") != ""
            || request.View.Find(Node.Resource, null, node) is not { } record) return;
        if (CsiKinds.IsHeldBy(volume, StoredObjects.ToObject(Node.Resource, record).As<Node>()))
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name, $"node \"{node}\" uses the volume; delete its "
                + $"pods there or, if the host is off, taint the node with {Node.OutOfServiceTaint}");
        }

        request.Require(new Compare.ModifiedRevision(record.Key, Comparison.Equal, record.Modified));
    }
}
