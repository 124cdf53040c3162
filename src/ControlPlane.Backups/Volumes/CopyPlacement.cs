using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Controllers.Scheduler;

namespace ControlPlane.Backups.Volumes;

/// <summary>Chooses the node for a copy of a claim, so that the claim's pods can follow it.</summary>
internal sealed class CopyPlacement(VolumeOperation operation, string claim)
{
    private const int ObstaclesShownMax = 3;

    private readonly IResourceClient _client = operation.Client;
    private readonly CancellationToken _stop = operation.Stop;

    /// <summary>The size of the data, or 0 if that is unknown.</summary>
    public long SizeBytes { get; init; }

    /// <summary>Returns a node's free space for volumes, or null if that is unknown.</summary>
    public Func<string, Task<long?>> ReadFreeBytes { get; init; } = _ => Task.FromResult<long?>(null);

    /// <param name="preferred">The node that has the claim's data.</param>
    public async Task<Node> ChooseAsync(string? wanted, string? excluded = null, string? preferred = null)
    {
        var pods = await operation.Objects.PodsOfAsync(operation.Namespace, claim);
        var pinned = await FindPinnedNodeAsync(pods, wanted, excluded);
        var siblings = await SiblingsAsync(pods);
        var followers = pinned is null ? FollowersOf(pods, await ExternalClaimsAsync()) : [];
        wanted = pinned ?? wanted;
        var nodes = await _client.ListAsync<Node>(ListQuery.All, _stop);
        HashSet<string?> ready = [.. nodes.Where(node => node.IsReady).Select(node => node.Metadata.Name)];
        nodes.RemoveAll(node => !node.IsReady || node.Spec.Unschedulable || node.Metadata.Name == excluded);
        var candidates = wanted is [_, ..] ? nodes.FindAll(node => node.Metadata.Name == wanted)
            : await RankAsync(nodes, preferred, siblings, hasPods: followers.Count > 0);
        if (candidates.Count == 0)
        {
            throw new VolumeCopyException(wanted is [_, ..]
                ? $"node {wanted} is missing, not ready or cordoned; choose another"
                : "no other node is ready, untainted and fits the pods; name one with --node");
        }

        // Beside another claim, no other node would do. A named one may compress its files.
        if (wanted is null or "" && siblings.Count == 0) candidates = await WithRoomAsync(candidates);
        if (followers.Count == 0) return candidates[0];
        var uids = pods.Select(pod => pod.Metadata.Uid).ToHashSet();
        var trial = await PlacementTrial.ReadAsync(
            _client, pod => pod.Metadata.IsBeingDeleted || uids.Contains(pod.Metadata.Uid), _stop);
        string? ObstacleOn(Node node) => trial.FindLastingObstacle(followers, node.Metadata.Name);
        var home = candidates.Find(node => node.Metadata.Name == preferred);
        if (home is not null && ObstacleOn(home) is null) return home;

        // A restore in place ties the pods to no other node than they are tied to already.
        var chosen = candidates.Find(node => trial.FindObstacle(followers, node.Metadata.Name) is null)
            ?? candidates.Find(node => ObstacleOn(node) is null) ?? home;
        if (chosen is not null) return chosen;

        // After the loss of a host, the pods are down anyway, and can wait for capacity beside their data.
        if (excluded is null && !followers.Exists(pod => pod.IsReady && ready.Contains(pod.Spec.NodeName)))
        {
            followers = followers.ConvertAll(WithoutRequests);
            if (candidates.Find(node => ObstacleOn(node) is null) is { } crowded) return crowded;
        }

        var obstacles = candidates.Take(ObstaclesShownMax).Select(one => $"on {one.Metadata.Name}, {ObstacleOn(one)}");
        throw new VolumeCopyException($"the claim's pods could not follow it: {string.Join("; ", obstacles)}; "
            + "choose another node, or scale their workload to 0 to copy it anyway");
    }

    /// <summary>Returns a warning if the pods have local claims on other nodes, or null.</summary>
    public async Task<string?> CheckAsync(string node)
    {
        var siblings = await SiblingsAsync(await operation.Objects.PodsOfAsync(operation.Namespace, claim));
        return string.Join(", ", siblings.Where(pair => pair.Value != node).Select(pair => pair.Key)) is [_, ..] names
            ? $"its pods stay pending until their other claims are on node {node}; move or restore: {names}" : null;
    }

    private async Task<List<Node>> WithRoomAsync(List<Node> nodes)
    {
        if (SizeBytes == 0) return nodes;
        var freeBytes = await Task.WhenAll(nodes.Select(node => ReadFreeBytes(node.Metadata.Name)));
        var roomy = nodes.Where((_, index) => !(freeBytes[index] < SizeBytes)).ToList();
        return roomy.Count > 0 ? roomy : throw new VolumeCopyException(
            $"the data has {ByteSize.Format(SizeBytes)}, and no node has more than "
            + $"{ByteSize.Format(freeBytes.Max() ?? 0)} free; free disk space, or name a node with --node");
    }

    // The pods that must run beside the copy, with only the claims that can never move along.
    private static List<Pod> FollowersOf(List<Pod> pods, HashSet<string?> external)
    {
        // A terminating pod counts only until it has a replacement.
        var followers = pods.Exists(pod => pod.IsAlive)
            ? pods.FindAll(pod => pod.IsAlive) : pods.FindAll(pod => !pod.IsFinished);
        return followers.ConvertAll(pod =>
        {
            var volumes = pod.Spec.Volumes.RemoveAll(
                volume => volume.Ephemeral is not null || !external.Contains(volume.ClaimNameIn(pod.Metadata.Name)));
            return pod with { Spec = pod.Spec with { Volumes = volumes } };
        });
    }

    private static Pod WithoutRequests(Pod pod)
    {
        var containers = pod.Spec.Containers.Select(container => container with { Resources = new() });
        return pod with { Spec = pod.Spec with { Containers = [.. containers], InitContainers = [] } };
    }

    private async Task<HashSet<string?>> ExternalClaimsAsync()
    {
        var volumes = await _client.ListAsync<PersistentVolume>(ListQuery.All, _stop);
        var claims = volumes.Where(volume => volume.LocalNode is null).Select(volume => volume.Spec.ClaimRef);
        return [.. claims.Where(one => one?.Namespace == operation.Namespace).Select(one => one!.Name).Except([claim])];
    }

    // A pod can start only if all its local claims are on one node, so their nodes come before the emptiest.
    private async Task<List<Node>> RankAsync(
        List<Node> nodes, string? preferred, Dictionary<string, string> siblings, bool hasPods)
    {
        var volumes = (await _client.ListAsync<PersistentVolume>(ListQuery.All, _stop))
            .ToLookup(volume => volume.LocalNode);
        return
        [
            .. from node in nodes
               let name = node.Metadata.Name
               let hasData = name == preferred || siblings.ContainsValue(name)
               let isReal = node.Metadata.Labels?.ContainsKey(Node.SimulatedLabel) != true
               where hasData || (isReal && (hasPods || node.Spec.Taints.IsEmpty))
               orderby name != preferred, !hasData, !node.Spec.Taints.IsEmpty, volumes[name].Count()
               select node,
        ];
    }

    // A template with a nodeName bypasses the scheduler, so its pods could not follow the copy.
    private async Task<string?> FindPinnedNodeAsync(List<Pod> pods, string? wanted, string? excluded)
    {
        string? found = null;
        foreach (var owner in pods.Select(pod => pod.Metadata.ControllerRef).OfType<OwnerReference>().Distinct())
        {
            if (await PinnedNodeOfAsync(owner) is not [_, ..] pinned) continue;
            if (pinned == excluded || ((found ?? wanted) is [_, ..] other && other != pinned))
            {
                throw new VolumeCopyException(
                    $"the pod template of {owner.Kind} {owner.Name} has nodeName: {pinned}; remove that first");
            }

            found = pinned;
        }

        return found;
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
