using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>The scheduler's queries over the cached storage objects.</summary>
/// <param name="find">Returns a cached object by kind, namespace and name, or null.</param>
/// <param name="list">Returns the cached objects of a kind.</param>
internal sealed class StorageView(
    Func<ResourceDescriptor, string?, string, ResourceObject?> find,
    Func<ResourceDescriptor, IEnumerable<ResourceObject>> list)
{
    private readonly ConditionalWeakTable<ResourceObject, JsonObject> _documents = [];

    // Keyed by the cached version, so an entry expires when the cache sees the write.
    private readonly ConditionalWeakTable<PersistentVolume, string> _assumedClaims = [];

    /// <summary>Returns those of a pod's claims that exist.</summary>
    public IEnumerable<PersistentVolumeClaim> ClaimsOf(Pod pod) => pod.Spec.Volumes
        .Select(volume => volume.ClaimNameIn(pod.Metadata.Name)).OfType<string>().Distinct()
        .Select(name => find(PersistentVolumeClaim.Resource, pod.Metadata.Namespace, name)?.As<PersistentVolumeClaim>())
        .OfType<PersistentVolumeClaim>();

    public PersistentVolume? VolumeOf(PersistentVolumeClaim claim) => claim.Spec.VolumeName is { Length: > 0 } name
        ? find(PersistentVolume.Resource, null, name)?.As<PersistentVolume>() : null;

    /// <summary>Returns the class of an unbound claim that the scheduler must find a volume for, or null.</summary>
    public StorageClass? DelayingClassOf(PersistentVolumeClaim claim) => string.IsNullOrEmpty(claim.Spec.VolumeName)
        && find(StorageClass.Resource, null, claim.ClassName)?.As<StorageClass>() is { } found
        && VolumeFit.WaitsForScheduler(found) ? found : null;

    /// <summary>Returns the name of the CSI driver that has or may provision a claim's volume, or null.</summary>
    public string? DriverOf(PersistentVolumeClaim claim) =>
        VolumeOf(claim)?.DriverSource?.Driver ?? DelayingClassOf(claim)?.Provisioner;

    /// <summary>Returns a driver's entry in a CSINode, or null.</summary>
    public JsonObject? DriverOn(string node, string driver) => DocumentOf(find(CsiKinds.Nodes, null, node))
        .Items("spec", "drivers").FirstOrDefault(entry => entry.Text("name") == driver);

    public bool RunsAnywhere(string driver) => list(CsiKinds.Nodes).Any(one => DriverOn(one.Name, driver) is not null);

    /// <summary>Records that a volume has been given to a claim.</summary>
    public void Assume(PersistentVolume volume, PersistentVolumeClaim claim) =>
        _assumedClaims.AddOrUpdate(volume, claim.Metadata.Uid);

    public bool IsReserved(PersistentVolume volume) =>
        volume.Spec.ClaimRef is not null || _assumedClaims.TryGetValue(volume, out _);

    /// <summary>Returns the volume that is reserved for a claim, or else all that match it, smallest first.</summary>
    public List<PersistentVolume> CandidatesFor(PersistentVolumeClaim claim)
    {
        var all = list(PersistentVolume.Resource).Select(one => one.As<PersistentVolume>());
        var matching = VolumeFit.Matching(all, claim)
            .Where(volume => !_assumedClaims.TryGetValue(volume, out var uid) || uid == claim.Metadata.Uid).ToList();
        if (matching.Find(IsReserved) is { } reserved) return [reserved];
        return claim.SelectedNode is null ? matching : [];
    }

    /// <summary>Returns the volume whose <c>claimRef</c> will bind it to an unbound claim, or null.</summary>
    public PersistentVolume? ReservedFor(PersistentVolumeClaim claim) => VolumeFit.Matching(
        list(PersistentVolume.Resource).Select(one => one.As<PersistentVolume>())
            .Where(volume => VolumeFit.IsReservedFor(volume, claim)),
        claim).FirstOrDefault();

    /// <summary>Returns a test of whether a driver reports too little capacity on a node for a claim.</summary>
    public Func<NodeAttributes, bool> LacksCapacityOn(PersistentVolumeClaim claim, StorageClass storageClass)
    {
        var driver = DocumentOf(find(CsiKinds.Drivers, null, storageClass.Provisioner));

        // The reported capacity may already exclude a claim that is being provisioned.
        if (claim.SelectedNode is not null || driver.Flag("spec", "storageCapacity") != true) return _ => false;
        var spacious = list(CsiKinds.Capacities).Select(DocumentOf)
            .Where(one => one.Text("storageClassName") == storageClass.Metadata.Name
                && Quantity.TryParse($"{one.At("maximumVolumeSize") ?? one.At("capacity")}", out var size)
                && size >= VolumeFit.SizeOf(claim))
            .Select(one => one.At("nodeTopology")?.Deserialize(LabelSelectorSpec.TypeInfo)).ToList();
        return node => !spacious.Exists(topology => topology?.Matches(node.Labels) == true);
    }

    /// <summary>Returns a test of whether a class can provision a claim for a node, given capacity.</summary>
    public Func<NodeAttributes, bool> ProvisionableOn(PersistentVolumeClaim claim, StorageClass storageClass)
    {
        if (storageClass.Provisioner == VolumeFit.NoProvisioner) return _ => false;
        if (claim.SelectedNode is { } selected) return node => node.Name == selected;
        var allowed = DocumentOf(find(StorageClass.Resource, null, storageClass.Metadata.Name))
            .Items("allowedTopologies").ToList();
        return node => allowed.Count == 0 || allowed.Exists(term => term.Items("matchLabelExpressions").All(rule =>
            node.Labels.TryGetValue(rule.Text("key"), out var value) && rule.Texts("values").Contains(value)));
    }

    private JsonObject? DocumentOf(ResourceObject? item) =>
        item is null ? null : _documents.GetValue(item, static stored => stored.ToDocument());
}
