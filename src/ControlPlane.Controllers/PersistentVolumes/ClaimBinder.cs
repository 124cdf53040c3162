using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>
/// Binds each PersistentVolumeClaim to a matching available volume, hands it to an external provisioner, or
/// provisions a directory on the node of its first pod. Removes the protection finalizer from a deleted claim
/// once no pod uses it. <see cref="VolumeReclaimer"/> acts on the volume only after the claim is gone.
/// </summary>
public sealed class ClaimBinder : IReconciler<PersistentVolumeClaim>
{
    private const string ProvisionerAnnotation = "volume.kubernetes.io/storage-provisioner";
    private const string BoundAnnotation = "pv.kubernetes.io/bind-completed";

    private static readonly TimeSpan NodePollInterval = TimeSpan.FromSeconds(5);

    public static string Name => "persistentvolume-binder";

    // A binding is final, so it must take into account the volumes and classes that preceded the claim.
    public static Interest Interest => Interest.For<PersistentVolumeClaim>()
        .Watches<Pod>(ClaimsOf, waitForCache: true)
        .Watches<PersistentVolume>(Claimants).Watches<PersistentVolume>(waitForCache: true)
        .Watches<StorageClass>(WaitingFor).Watches<StorageClass>(waitForCache: true)
        .Watches<Node>();

    public Plan Reconcile(PersistentVolumeClaim resource, World world)
    {
        var plan = new Plan();
        if (resource.Metadata.IsBeingDeleted && MayUnprotect(resource, world)) Unprotect(plan, resource);
        else if (!string.IsNullOrEmpty(resource.Spec.VolumeName)) CompleteBinding(plan, resource, world);
        else Bind(plan, resource, world);
        return plan;
    }

    private static IEnumerable<ObjectName> ClaimsOf(Pod pod) => pod.Spec.Volumes
        .Select(volume => volume.ClaimNameIn(pod.Metadata.Name)).OfType<string>()
        .Select(claim => new ObjectName(pod.Metadata.Namespace, claim));

    // An available volume is relevant to every pending claim that it matches.
    private static IEnumerable<ObjectName> Claimants(PersistentVolume volume, World world)
    {
        if (volume.Spec.ClaimRef is { Name: { } name } claim) return [new(claim.Namespace, name)];
        return world.All<PersistentVolumeClaim>()
            .Where(one => one.Spec.VolumeName == volume.Metadata.Name
                || (string.IsNullOrEmpty(one.Spec.VolumeName) && VolumeFit.Matches(volume, one)))
            .Select(NameOf);
    }

    private static IEnumerable<ObjectName> WaitingFor(StorageClass storageClass, World world) =>
        world.All<PersistentVolumeClaim>()
            .Where(claim => string.IsNullOrEmpty(claim.Spec.VolumeName)
                && claim.ClassName == storageClass.Metadata.Name)
            .Select(NameOf);

    private static ObjectName NameOf(PersistentVolumeClaim claim) => new(claim.Metadata.Namespace, claim.Metadata.Name);

    // The pod cache is current up to the claim's deletion, and no pod is bound after it.
    private static bool MayUnprotect(PersistentVolumeClaim claim, World world)
    {
        if (claim.Metadata.Finalizers?.Contains(PersistentVolumeClaim.ProtectionFinalizer) != true) return false;
        if (PodsOf(claim, world).Any(pod => pod.IsBound && !IsStoppedOwner(pod, claim))) return false;

        // The reclaimer deletes only a volume that was Bound, so let a new one get there first.
        if (string.IsNullOrEmpty(claim.Spec.VolumeName)) return !HasUnboundDirectory(claim, world);
        var volume = world.Get<PersistentVolume>(null, claim.Spec.VolumeName);
        return volume?.Spec.ClaimRef?.Uid != claim.Metadata.Uid || volume.Status.Phase == VolumePhase.Bound;
    }

    // Provisioning creates the volume, and names it in the claim with a second write.
    private static bool HasUnboundDirectory(PersistentVolumeClaim claim, World world) =>
        world.Get<PersistentVolume>(null, VolumeDocument.ProvisionedNameOf(claim)) is { LocalNode: not null } volume
        && volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid && VolumeFit.Matches(volume, claim);

    private static void Unprotect(Plan plan, PersistentVolumeClaim claim)
    {
        var others = claim.Metadata.Finalizers!.Value.Remove(PersistentVolumeClaim.ProtectionFinalizer);
        plan.Patch(claim, Metadata("finalizers", ToJsonArray(others)));
    }

    // In a foreground deletion, a pod whose containers have stopped waits for its ephemeral volume's claim.
    private static bool IsStoppedOwner(Pod pod, PersistentVolumeClaim claim) =>
        pod.Metadata is { IsBeingDeleted: true, DeletionGracePeriodSeconds: 0 }
        && claim.Metadata.OwnerReferences?.Any(owner => owner.Uid == pod.Metadata.Uid) == true;

    /// <summary>
    /// Completes the binding of a claim that names its volume, by setting the volume's <c>claimRef</c>.
    /// </summary>
    private static void CompleteBinding(Plan plan, PersistentVolumeClaim claim, World world)
    {
        var name = claim.Spec.VolumeName!;
        if (world.Get<PersistentVolume>(null, name) is not { } volume)
        {
            if (claim.Status.Phase == ClaimPhase.Bound)
            {
                MarkLost(plan, claim);
                plan.Event(claim, "Warning", "ClaimLost",
                    "Bound claim has lost its PersistentVolume. Data on the volume is lost!");
            }
            else if (claim.SelectedNode is null && claim.Status.Phase != ClaimPhase.Lost)
            {
                plan.Event(claim, "Warning", "FailedBinding", $"persistentvolume \"{name}\" not found");
            }

            return;
        }

        var wasBound = claim.Status.Phase is ClaimPhase.Bound or ClaimPhase.Lost;
        if (volume.IsReservedForOtherThan(claim.Metadata) && wasBound)
        {
            // Right after a move, the cache may have the copy from before it got the claim's UID.
            if (claim.Status.Phase == ClaimPhase.Lost || VolumeReclaimer.IsUnfinishedCopy(volume)) return;
            MarkLost(plan, claim);
            plan.Event(claim, "Warning", "ClaimMisbound",
                $"volume \"{name}\" is now bound to a different claim; restore its spec.claimRef, or delete this one");
            return;
        }

        if (volume.Spec.ClaimRef?.Uid != claim.Metadata.Uid)
        {
            // As in Kubernetes, nothing is compared if the two name each other, or were bound before.
            if (!wasBound && !VolumeFit.IsReservedFor(volume, claim) && VolumeFit.MismatchOf(volume, claim) is { } why)
            {
                plan.Event(claim, "Warning", "FailedBinding", $"volume \"{name}\" {why}");
                return;
            }

            plan.Patch(volume, VolumeDocument.BindPatch(volume, claim));
        }

        if (volume.LocalNode is not null && VolumeFit.SizeOf(claim) > VolumeFit.SizeOf(volume))
        {
            // The agent raises any project quota to the recorded capacity.
            plan.Patch(volume, VolumeDocument.ExpandPatch(claim));
            return;
        }

        MarkBound(plan, claim, volume);
    }

    private static void MarkBound(Plan plan, PersistentVolumeClaim claim, PersistentVolume volume)
    {
        // kube-scheduler treats a claim without this annotation as unbound.
        if (claim.Metadata.Annotations?.ContainsKey(BoundAnnotation) != true)
        {
            plan.Patch(claim, Metadata("annotations", new JsonObject { [BoundAnnotation] = "yes" }));
        }

        var status = claim.Status with { Phase = ClaimPhase.Bound, AccessModes = volume.Spec.AccessModes };

        // Once the claim is bound, a driver's resizer and the agent maintain its capacity and attributes class.
        if (claim.Status.Phase != ClaimPhase.Bound || volume.LocalNode is not null)
        {
            status = status with { Capacity = volume.Spec.Capacity };
        }

        if (claim.Status.Phase == ClaimPhase.Pending)
        {
            status = status with { CurrentVolumeAttributesClassName = volume.Spec.VolumeAttributesClassName };
        }

        plan.SetStatus(claim, claim with { Status = status });
    }

    private static void Bind(Plan plan, PersistentVolumeClaim claim, World world)
    {
        if (FindVolume(claim, world) is { } free)
        {
            plan.Patch(free, VolumeDocument.BindPatch(free, claim));
            plan.Patch(claim, VolumeNamePatch(free.Metadata.Name));
            return;
        }

        foreach (var unfit in world.All<PersistentVolume>().Where(volume => VolumeFit.IsReservedFor(volume, claim)))
        {
            plan.Event(claim, "Warning", "VolumeMismatch", $"volume \"{unfit.Metadata.Name}\" is reserved for this "
                + $"claim, but {VolumeFit.MismatchOf(unfit, claim)}");
        }

        if (claim.ClassName is not { Length: > 0 } className)
        {
            plan.Event(claim, "Normal", "FailedBinding",
                "no persistent volumes available for this claim and no storage class is set");
            return;
        }

        if (world.Get<StorageClass>(null, className) is not { } storageClass)
        {
            plan.Event(claim, "Warning", "ProvisioningFailed",
                $"storageclass.storage.k8s.io \"{className}\" not found");
            return;
        }

        if (storageClass.Provisioner != StorageClass.Local)
        {
            RequestExternalVolume(plan, claim, storageClass);
            return;
        }

        if (VolumeFit.ProvisioningErrorOf(claim) is { } reason)
        {
            plan.Event(claim, "Warning", "ProvisioningFailed", reason);
            return;
        }

        ProvisionDirectory(plan, claim, storageClass, world);
    }

    private static PersistentVolume? FindVolume(PersistentVolumeClaim claim, World world)
    {
        var matching = VolumeFit.Matching(world.All<PersistentVolume>(), claim).ToList();
        if (matching is [{ Spec.ClaimRef: not null } reserved, ..]) return reserved;
        var storageClass = world.Get<StorageClass>(null, claim.ClassName);

        // Once a node has been selected for the pod, an existing directory elsewhere is of no use.
        if (storageClass is { Provisioner: StorageClass.Local } && claim.SelectedNode is not null) return null;
        if (storageClass is null or { Provisioner: StorageClass.Local })
        {
            return matching.Find(volume => claim.SelectedNode is null || volume.LocalNode is null);
        }

        if (matching is [] || !VolumeFit.WaitsForScheduler(storageClass)) return matching.FirstOrDefault();

        // The scheduler reserves a volume, unless the pod got its node from an offer or from its spec.
        if (claim.Metadata.Annotations?.ContainsKey(ProvisionerAnnotation) == true
            || PodsOf(claim, world).FirstOrDefault(pod => pod.IsBound)?.Spec.NodeName is not { } node) return null;
        var labels = world.Get<Node>(null, node)?.Metadata.Labels;
        return matching.Find(volume => VolumeFit.IsReachable(volume, node, labels));
    }

    private static void RequestExternalVolume(Plan plan, PersistentVolumeClaim claim, StorageClass storageClass)
    {
        var provisioner = storageClass.Provisioner;
        if (VolumeFit.WaitsForScheduler(storageClass) && claim.SelectedNode is null)
        {
            plan.Event(claim, "Normal", "WaitForFirstConsumer",
                "waiting for the scheduler to choose a node for the first consumer; do not set its spec.nodeName");
        }
        else if (provisioner == VolumeFit.NoProvisioner)
        {
            plan.Event(claim, "Warning", "ProvisioningFailed",
                $"no volume matches; create a PersistentVolume of class {storageClass.Metadata.Name}");
        }
        else if (claim.Metadata.Annotations?.GetValueOrDefault(ProvisionerAnnotation) != provisioner)
        {
            plan.Patch(claim, Metadata("annotations", new JsonObject
            {
                [ProvisionerAnnotation] = provisioner,
                ["volume.beta.kubernetes.io/storage-provisioner"] = provisioner,
            }));
        }
        else
        {
            plan.Event(claim, "Normal", "ExternalProvisioning", "Waiting for a volume to be created by the external "
                + $"provisioner '{provisioner}'; check that it is running, or create a PersistentVolume");
        }
    }

    private static void ProvisionDirectory(
        Plan plan, PersistentVolumeClaim claim, StorageClass storageClass, World world)
    {
        // A pod created with a nodeName bypasses the scheduler, so use its node.
        var pods = PodsOf(claim, world).ToList();
        var node = claim.SelectedNode ?? pods.FirstOrDefault(pod => pod.IsBound)?.Spec.NodeName;
        if (node is null)
        {
            if (pods.Count > 0) return;
            plan.Event(claim, "Normal", "WaitForFirstConsumer",
                "waiting for first consumer to be created before binding");
            return;
        }

        if (world.Get<Node>(null, node) is null)
        {
            // The node was deleted before any data was written. Clear the selection so that the next pod can choose
            // again.
            plan.RequeueAfter(NodePollInterval);
            if (claim.SelectedNode is null || pods.Any(pod => pod.Spec.NodeName == node)) return;
            plan.Patch(claim, Metadata(
                "annotations", new JsonObject { [PersistentVolumeClaim.SelectedNodeAnnotation] = null }));
            return;
        }

        if (!world.MayCreate) return;
        var document = VolumeDocument.OfDirectory(claim, storageClass, node);
        var name = document.Text("metadata", "name");
        plan.Create(PersistentVolume.Resource, document, Plan.EventOnCreate(
            claim, "Normal", "ProvisioningSucceeded", $"Successfully provisioned volume {name} on node {node}:"
                + " a directory whose size only a project quota limits"));
        plan.Patch(claim, VolumeNamePatch(name));
    }

    internal static IEnumerable<Pod> PodsOf(PersistentVolumeClaim claim, World world) =>
        world.All<Pod>(claim.Metadata.Namespace).Where(pod => pod.Spec.Volumes.Any(
            volume => volume.ClaimNameIn(pod.Metadata.Name) == claim.Metadata.Name));

    // The other fields of the status describe the volume, so they go with it.
    private static void MarkLost(Plan plan, PersistentVolumeClaim claim) =>
        plan.SetStatus(claim, claim with { Status = new() { Phase = ClaimPhase.Lost } });

    private static JsonObject VolumeNamePatch(string volume)
    {
        var annotations = new JsonObject { [BoundAnnotation] = "yes", [VolumeDocument.BoundByController] = "yes" };
        var patch = Metadata("annotations", annotations);
        patch["spec"] = new JsonObject { ["volumeName"] = volume };
        return patch;
    }

    private static JsonObject Metadata(string field, JsonNode value) =>
        new() { ["metadata"] = new JsonObject { [field] = value } };

    private static JsonArray ToJsonArray(IEnumerable<string> values) => new([.. values.Select(text => (JsonNode)text)]);
}
