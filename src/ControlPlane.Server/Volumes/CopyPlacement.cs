using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Resources;
using ControlPlane.Client;

namespace ControlPlane.Server.Volumes;

/// <summary>Chooses the node for a copy of a claim, so that the claim's pods can follow it.</summary>
internal sealed class CopyPlacement(VolumeOperation operation, string claim)
{
    private readonly IResourceClient _client = operation.Client;
    private readonly CancellationToken _stop = operation.Stop;

    public async Task<Node> ChooseAsync(string? wanted, string? excluded = null, string? preferred = null)
    {
        var pods = await operation.Objects.PodsOfAsync(operation.Namespace, claim);
        var selectors = pods.SelectMany(pod => pod.Spec.NodeSelector?.ToList() ?? []).ToList();
        var allNodes = await _client.ListAsync<Node>(ListQuery.All, _stop);
        var nodes = allNodes.FindAll(node => node.IsReady && !node.Spec.Unschedulable
            && selectors.TrueForAll(label => node.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value));

        // A template with a nodeName bypasses the scheduler, so its pods could not follow the copy.
        foreach (var owner in pods.Select(pod => pod.Metadata.ControllerRef).OfType<OwnerReference>().Distinct())
        {
            if (await PinnedNodeOfAsync(owner) is not [_, ..] pinned) continue;
            wanted = pinned != excluded && (wanted is null or "" || wanted == pinned) ? pinned
                : throw new VolumeCopyException(
                    $"the pod template of {owner.Kind} {owner.Name} has nodeName: {pinned}; remove that first");
        }

        if (wanted is [_, ..])
        {
            return nodes.Find(node => node.Metadata.Name == wanted) ?? throw new VolumeCopyException(
                $"node {wanted} is missing, not ready, cordoned or outside the pods' nodeSelector; choose another");
        }

        nodes.RemoveAll(node => node.Metadata.Name == excluded);

        // A pod can start only if all its local claims are on one node, so their nodes come before the emptiest.
        var siblings = await SiblingsAsync(pods);
        var volumes = (await _client.ListAsync<PersistentVolume>(ListQuery.All, _stop))
            .ToLookup(volume => volume.LocalNode);
        return nodes.Find(node => node.Metadata.Name == preferred)
            ?? nodes.Find(node => siblings.ContainsValue(node.Metadata.Name))
            ?? nodes.Where(node => node.Spec.Taints.IsEmpty
                    && node.Metadata.Labels?.ContainsKey(Node.SimulatedLabel) != true)
                .MinBy(node => volumes[node.Metadata.Name].Count())
            ?? throw new VolumeCopyException(
                "no other node is ready, untainted and fits the pods; name one with --node");
    }

    /// <summary>Returns a warning if the pods have local claims on other nodes, or null.</summary>
    public async Task<string?> CheckAsync(string node)
    {
        var siblings = await SiblingsAsync(await operation.Objects.PodsOfAsync(operation.Namespace, claim));
        return string.Join(", ", siblings.Where(pair => pair.Value != node).Select(pair => pair.Key)) is [_, ..] names
            ? $"its pods stay pending until their other claims are on node {node}; move or restore: {names}" : null;
    }

    // Maps the pods' other local claims to their nodes.
    private async Task<Dictionary<string, string>> SiblingsAsync(List<Pod> pods)
    {
        var nodes = new Dictionary<string, string>();
        var names = pods.SelectMany(pod => pod.Spec.Volumes.Select(volume => volume.ClaimNameIn(pod.Metadata.Name)));
        foreach (var name in names.OfType<string>().Except([claim]))
        {
            var sibling = await _client.FindAsync<PersistentVolumeClaim>(operation.Namespace, name, _stop);
            if (sibling?.Spec.VolumeName is not [_, ..] volumeName) continue;
            var volume = await _client.FindAsync<PersistentVolume>(null, volumeName, _stop);
            if (volume?.LocalNode is { } node) nodes[name] = node;
        }

        return nodes;
    }

    private async Task<string?> PinnedNodeOfAsync(OwnerReference owner)
    {
        ResourceDescriptor[] kinds = [StatefulSet.Resource, ReplicaSet.Resource, Job.Resource];
        if (Array.Find(kinds, kind => kind.Kind.Kind == owner.Kind) is not { } resource) return null;
        var item = await _client.FindAsync(new(resource, operation.Namespace, owner.Name), _stop);
        return item?.ToDocument().Text("spec", "template", "spec", "nodeName");
    }
}
