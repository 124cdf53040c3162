using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>
/// Decides which VolumeAttachments a CSI volume has. The driver's attacher acts on them. No timeout ever detaches a
/// volume (ADR 142). Pure.
/// </summary>
internal static class AttachPlanner
{
    // Events expire after an hour.
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(10);

    /// <param name="volumes">The PersistentVolumes with one driver and handle. At least one.</param>
    /// <param name="attachments">Their attachments. Those that others have created are ignored.</param>
    /// <param name="world">Provides claims, pods and nodes.</param>
    public static Plan PlanFor(
        List<PersistentVolume> volumes, IEnumerable<ResourceObject> attachments, bool isRequired, World world)
    {
        var plan = new Plan();
        var source = volumes[0].Spec.Csi!;
        var isMultiNode = volumes.TrueForAll(volume => volume.IsMultiNode);
        var existing = attachments.Select(item => (Item: item, Node: item.ToDocument().Text("spec", "nodeName")))
            .Where(one => one.Item.Name == CsiKinds.AttachmentName(source, one.Node))
            .ToDictionary(one => one.Node, one => one.Item);
        var users = volumes.Where(_ => isRequired)
            .SelectMany(volume => PodsOf(volume, world).Select(pod => (Pod: pod, Volume: volume.Metadata.Name)))
            .OrderBy(user => user.Pod.Metadata.CreationTimestamp).ToLookup(user => user.Pod.Spec.NodeName!);
        foreach (var (name, attachment) in existing.Where(pair => !users.Contains(pair.Key)))
        {
            // Deleting a Node does not turn its host off.
            var isHeld = world.Get<Node>(null, name) is { } node ? CsiKinds.IsHeldBy(source, node) : !isMultiNode;
            if (!isHeld && !attachment.ToDocument().Metadata().Has("deletionTimestamp")) plan.Delete(attachment);
        }

        var holder = existing.Keys.FirstOrDefault();
        foreach (var onNode in users)
        {
            var waiting = onNode.Where(user => !user.Pod.Metadata.IsBeingDeleted).ToList();
            if (waiting is not [var (_, volume), ..]) continue;
            if (existing.TryGetValue(onNode.Key, out var attachment))
            {
                if (attachment.ToDocument().Text("status", "attachError", "message") is { Length: > 0 } error)
                {
                    Report($"AttachVolume.Attach failed for volume \"{volume}\" : {error}");
                }
            }
            else if (isMultiNode || holder is null)
            {
                plan.Create(CsiKinds.Attachments, DocumentOf(source, volume, holder = onNode.Key));
            }
            else
            {
                Report($"Multi-Attach error for volume \"{volume}\": it is attached to node {holder}"
                    + RemedyFor(source, holder, world.Get<Node>(null, holder)));
            }

            void Report(string message)
            {
                foreach (var (pod, _) in waiting) plan.Event(pod, "Warning", "FailedAttachVolume", message);
                plan.RequeueAfter(ReportInterval);
            }
        }

        return plan;
    }

    private static string RemedyFor(CsiVolumeSource source, string name, Node? node) => node switch
    {
        null => ", which was deleted. Once that host is off, run: kubectl delete volumeattachment "
            + CsiKinds.AttachmentName(source, name),
        { IsReady: false, IsOutOfService: false } => ", which is not ready. Once that host is off, run: "
            + $"kubectl taint node {name} {Node.OutOfServiceTaint}=nodeshutdown:NoExecute",
        _ => ", until its pods there are deleted and the driver has detached it",
    };

    private static IEnumerable<Pod> PodsOf(PersistentVolume volume, World world) =>
        volume.Spec.ClaimRef is { Name: { } name } owner
        && world.Get<PersistentVolumeClaim>(owner.Namespace, name) is { } claim
        && claim.Metadata.Uid == owner.Uid && claim.Spec.VolumeName == volume.Metadata.Name
            ? ClaimBinder.PodsOf(claim, world).Where(pod => pod is { IsBound: true, IsFinished: false }) : [];

    private static JsonObject DocumentOf(CsiVolumeSource source, string volume, string node) => new()
    {
        ["apiVersion"] = "storage.k8s.io/v1",
        ["kind"] = "VolumeAttachment",
        ["metadata"] = new JsonObject { ["name"] = CsiKinds.AttachmentName(source, node) },
        ["spec"] = new JsonObject
        {
            ["attacher"] = source.Driver,
            ["nodeName"] = node,
            ["source"] = new JsonObject { ["persistentVolumeName"] = volume },
        },
    };
}
