using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Placement.Constraints;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>
/// Derives node constraints from a pod's PersistentVolumeClaims: once a claim has data, the pod must run where the data
/// is.
/// </summary>
/// <param name="find">Returns a cached object by kind, namespace and name, or null.</param>
/// <param name="list">Returns the cached objects of a kind. If null, there are none.</param>
internal sealed class VolumeConstraints(
    Func<ResourceDescriptor, string?, string, ResourceObject?> find,
    Func<ResourceDescriptor, IEnumerable<ResourceObject>>? list = null)
{
    private readonly ClaimUsers _users = new();
    private (long Version, Dictionary<string, double> ByNode)? _claimedBytes;

    /// <summary>The kinds that this class reads.</summary>
    public static ImmutableArray<ResourceDescriptor> Kinds =>
    [
        PersistentVolumeClaim.Resource, PersistentVolume.Resource, StorageClass.Resource, CsiKinds.Drivers,
        CsiKinds.Nodes, CsiKinds.Capacities,
    ];

    public StorageView Storage => field ??= new(find, list ?? (_ => []));

    /// <summary>Incremented whenever the constraints of a pod may have changed.</summary>
    public long Version { get; private set; }

    public static bool HasClaims(Pod pod) =>
        pod.Spec.Volumes.Any(volume => volume is not { PersistentVolumeClaim: null, Ephemeral: null });

    public void Invalidate() => Version++;

    /// <summary>Records the node on which a pod uses its claims, or null once it no longer does.</summary>
    public void SetNode(Pod pod, string? node)
    {
        if (HasClaims(pod) && _users.Set(pod, node)) Invalidate();
    }

    /// <summary>Returns whether the placement of another pod can take a volume or an attach slot from a pod.</summary>
    public bool DependsOnOtherPods(Pod pod) =>
        HasClaims(pod) && Storage.ClaimsOf(pod).Any(claim => IsSinglePod(claim) || Storage.DriverOf(claim) is not null);

    /// <summary>Returns the size of the local volumes that a pod's placement would fix to a node for good.</summary>
    public long NewLocalBytesOf(Pod pod)
    {
        var lasting = pod.Spec.Volumes.Where(volume => volume.Ephemeral is null)
            .Select(volume => volume.ClaimNameIn(pod.Metadata.Name)).ToHashSet();
        var claims = Storage.ClaimsOf(pod)
            .Where(claim => lasting.Contains(claim.Metadata.Name) && IsLocal(claim) && NodeOf(claim) is null);
        return long.CreateSaturating(claims.Sum(claim => (double)VolumeFit.SizeOf(claim).Value));
    }

    /// <summary>Returns the total size of the claims whose local volumes are on a node.</summary>
    public double ClaimedBytesOn(string nodeName)
    {
        if (_claimedBytes?.Version != Version)
        {
            var claims = (list?.Invoke(PersistentVolumeClaim.Resource) ?? [])
                .Select(item => item.As<PersistentVolumeClaim>()).Where(IsLocal);
            var byNode = claims.AggregateBy(
                claim => NodeOf(claim) ?? "", 0.0, (sum, claim) => sum + VolumeFit.SizeOf(claim).Value);
            _claimedBytes = (Version, byNode.ToDictionary());
        }

        return _claimedBytes!.Value.ByNode.GetValueOrDefault(nodeName);
    }

    public VolumeFilter FilterFor(Pod pod) => new(pod, Storage, _users);

    /// <summary>Adds the constraints of the pod's claims.</summary>
    public PlacementConstraints AddTo(PlacementConstraints constraints, Pod pod)
    {
        foreach (var volume in pod.Spec.Volumes)
        {
            if (volume.ClaimNameIn(pod.Metadata.Name) is not { } name) continue;
            var claim = find(PersistentVolumeClaim.Resource, pod.Metadata.Namespace, name)?.As<PersistentVolumeClaim>();
            var obstacle = volume.Ephemeral is null ? null : EphemeralObstacleOf(claim, name, pod);
            obstacle ??= ObstacleOf(claim, name) ?? ConflictOf(claim!, pod);
            if (obstacle is not null) return constraints with { Obstacle = obstacle };
            if (PlaceOf(claim!) is { } place)
            {
                constraints = constraints with { Volumes = constraints.Volumes.Add(place) };
            }
        }

        if (pod.IsBound || !DependsOnOtherPods(pod)) return constraints;
        var filter = new Lazy<VolumeFilter>(() => FilterFor(pod));
        return constraints with { VolumeFilter = node => filter.Value.RejectionReason(node) };
    }

    private static string? EphemeralObstacleOf(PersistentVolumeClaim? claim, string name, Pod pod) => claim is null
        ? $"waiting for ephemeral volume controller to create the persistentvolumeclaim \"{name}\""
        : EphemeralVolumeSource.OwnershipError(pod.Metadata, claim.Metadata);

    private bool IsLocal(PersistentVolumeClaim claim)
    {
        if (Storage.VolumeOf(claim) is { } volume) return volume.LocalNode is not null;
        return find(StorageClass.Resource, null, claim.ClassName)?.As<StorageClass>().Provisioner == StorageClass.Local;
    }

    private string? NodeOf(PersistentVolumeClaim claim) => Storage.VolumeOf(claim)?.LocalNode ?? claim.SelectedNode;

    private static bool IsSinglePod(PersistentVolumeClaim claim) =>
        claim.Spec.AccessModes.Contains("ReadWriteOncePod");

    private string? ConflictOf(PersistentVolumeClaim claim, Pod pod) => IsSinglePod(claim)
        && _users.Of(pod.Metadata.Namespace, claim.Metadata.Name)
            .FirstOrDefault(user => user.Metadata.Uid != pod.Metadata.Uid) is { } other
        ? $"persistentvolumeclaim \"{claim.Metadata.Name}\" is ReadWriteOncePod, and pod {other.Metadata.Name} uses it"
        : null;

    private string? ObstacleOf(PersistentVolumeClaim? claim, string name)
    {
        if (claim is null) return $"persistentvolumeclaim \"{name}\" not found";
        if (claim.Metadata.IsBeingDeleted) return $"persistentvolumeclaim \"{name}\" is being deleted";
        if (claim.Status.Phase == ClaimPhase.Lost) return $"persistentvolumeclaim \"{name}\" has lost its volume";
        if (Storage.VolumeOf(claim)?.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.ReplacedBy) == true)
        {
            return $"persistentvolumeclaim \"{name}\" is being moved or restored";
        }

        if (claim.SelectedNode is not null || Storage.VolumeOf(claim) is not null) return null;
        return WhyUnbound(claim) is { } reason
            ? $"pod has unbound immediate PersistentVolumeClaims (persistentvolumeclaim \"{name}\": {reason})"
            : null;
    }

    // Returns null if the claim can be provisioned on whichever node the pod is assigned to.
    private string? WhyUnbound(PersistentVolumeClaim claim)
    {
        if (claim.Spec.VolumeName is { Length: > 0 } volume) return $"persistentvolume \"{volume}\" not found";
        if (claim.ClassName is not { Length: > 0 } name) return "no storage class and no matching volume";
        var found = find(StorageClass.Resource, null, name)?.As<StorageClass>();
        if (found is null) return $"storage class \"{name}\" not found";
        if (found.Provisioner != StorageClass.Local)
        {
            return Storage.DelayingClassOf(claim) is null ? $"no matching volume of storage class \"{name}\"" : null;
        }

        // The reserved volume determines the node.
        return Storage.ReservedFor(claim) is { } reserved
            ? $"it is being bound to persistentvolume \"{reserved.Metadata.Name}\""
            : VolumeFit.ProvisioningErrorOf(claim);
    }

    private VolumeAffinity? PlaceOf(PersistentVolumeClaim claim)
    {
        var name = claim.Metadata.Name;
        if (Storage.VolumeOf(claim) is { } volume)
        {
            if (volume.LocalNode is { } directoryNode) return On(directoryNode, name);
            return volume.Spec.NodeAffinity?.Required is { } required
                ? new(
                    PodConstraints.TermsOf(required),
                    $"persistentvolumeclaim \"{name}\" has volume {volume.Metadata.Name}")
                : null;
        }

        return claim.SelectedNode is { } node ? On(node, name) : null;
    }

    private static VolumeAffinity On(string node, string claim) => new(
        [new NodeTerm([], [new NodeRequirement("metadata.name", NodeOperator.In, [node])])],
        $"persistentvolumeclaim \"{claim}\" is stored on node {node}");
}
