using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>
/// Binds each PersistentVolumeClaim to a matching available volume, hands it to an external provisioner, or
/// provisions a directory on the node of its first pod. Removes the protection finalizer from a deleted claim
/// once no pod uses it.
/// </summary>
public sealed class ClaimBinder : IReconciler<PersistentVolumeClaim>
{
    private const string ProvisionerAnnotation = "volume.kubernetes.io/storage-provisioner";
    private const string BoundAnnotation = "pv.kubernetes.io/bind-completed";

    private static readonly TimeSpan NodePollInterval = TimeSpan.FromSeconds(5);

    public static string Name => "persistentvolume-binder";

    // A binding is final, so it must take into account the volumes, classes and features that preceded the claim.
    public static Interest Interest => Interest.For<PersistentVolumeClaim>()
        .Watches<Pod>(ClaimsOf, waitForCache: true)
        .Watches<PersistentVolume>(Claimants).Watches<PersistentVolume>(waitForCache: true)
        .Watches<StorageClass>(WaitingFor).Watches<StorageClass>(waitForCache: true)
        .Watches<ConfigMap>(waitForCache: true)
        .Watches<Node>();

    public Plan Reconcile(PersistentVolumeClaim resource, World world)
    {
        var plan = new Plan();
        if (resource.Metadata.IsBeingDeleted) Release(plan, resource, world);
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
                || (string.IsNullOrEmpty(one.Spec.VolumeName) && VolumeFit.MismatchOf(volume, one) is null))
            .Select(NameOf);
    }

    private static IEnumerable<ObjectName> WaitingFor(StorageClass storageClass, World world) =>
        world.All<PersistentVolumeClaim>()
            .Where(claim => string.IsNullOrEmpty(claim.Spec.VolumeName)
                && claim.Spec.StorageClassName == storageClass.Metadata.Name)
            .Select(NameOf);

    private static ObjectName NameOf(PersistentVolumeClaim claim) => new(claim.Metadata.Namespace, claim.Metadata.Name);

    // Delete data only after observing the claim's deletion, never because a claim is missing from a possibly stale
    // cache. The pod cache is current up to the deletion, and no pod is bound after it.
    private static void Release(Plan plan, PersistentVolumeClaim claim, World world)
    {
        var finalizers = claim.Metadata.Finalizers ?? [];
        if (!finalizers.Contains(PersistentVolumeClaim.ProtectionFinalizer)) return;
        if (PodsOf(claim, world).Any(pod => pod.IsBound && !IsStoppedOwner(pod, claim))) return;
        if (claim.Spec.VolumeName is { Length: > 0 } name && world.Get<PersistentVolume>(null, name) is { } volume
            && volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid)
        {
            plan.SetStatus(volume, volume with { Status = volume.Status with { Phase = VolumePhase.Released } });
            var isDeleted = volume.Spec.PersistentVolumeReclaimPolicy == "Delete"
                && !VolumeFit.HasExternalDeleter(volume);
            if (isDeleted && !volume.Metadata.IsBeingDeleted) plan.Delete(volume);
        }

        plan.Patch(
            claim, Metadata("finalizers", ToJsonArray(finalizers.Remove(PersistentVolumeClaim.ProtectionFinalizer))));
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
                SetPhase(plan, claim, ClaimPhase.Lost);
                plan.Event(claim, "Warning", "ClaimLost",
                    "Bound claim has lost its PersistentVolume. Data on the volume is lost!");
            }
            else if (claim.SelectedNode is null && claim.Status.Phase != ClaimPhase.Lost)
            {
                plan.Event(claim, "Warning", "FailedBinding", $"persistentvolume \"{name}\" not found");
            }

            return;
        }

        // Ignore the UID: right after a move, the cache may have the copy from before it got the claim's.
        if (claim.Status.Phase is ClaimPhase.Bound or ClaimPhase.Lost && volume.Spec.ClaimRef is { } other
            && (other.Namespace, other.Name) != (claim.Metadata.Namespace, claim.Metadata.Name))
        {
            if (claim.Status.Phase == ClaimPhase.Lost) return;
            SetPhase(plan, claim, ClaimPhase.Lost);
            plan.Event(claim, "Warning", "ClaimMisbound",
                $"volume \"{name}\" is now bound to a different claim; restore its spec.claimRef, or delete this one");
            return;
        }

        var owner = volume.Spec.ClaimRef;
        if (owner?.Uid != claim.Metadata.Uid)
        {
            if (VolumeFit.MismatchOf(volume, claim) is { } problem)
            {
                plan.Event(claim, "Warning", "FailedBinding", $"volume \"{name}\" {problem}");
                return;
            }

            plan.Patch(volume, VolumeDocument.BindPatch(claim));
        }

        if (volume.LocalNode is not null && VolumeFit.SizeOf(claim) > VolumeFit.SizeOf(volume))
        {
            // The agent raises any project quota to the recorded capacity.
            plan.Patch(volume, VolumeDocument.ExpandPatch(claim));
            return;
        }

        if (volume.DriverSource is not null)
        {
            if (claim.Metadata.Annotations?.ContainsKey(BoundAnnotation) != true)
            {
                plan.Patch(claim, Metadata("annotations", new JsonObject { [BoundAnnotation] = "yes" }));
            }

            // From now on, the driver's resizer and the agent maintain the claim's capacity.
            if (claim.Status.Phase == ClaimPhase.Bound) return;
        }

        plan.SetStatus(claim, claim with
        {
            Status = claim.Status with
            {
                Phase = ClaimPhase.Bound,
                AccessModes = volume.Spec.AccessModes,
                Capacity = volume.Spec.Capacity,
            },
        });
    }

    private static void Bind(Plan plan, PersistentVolumeClaim claim, World world)
    {
        if (FindVolume(claim, world) is { } free)
        {
            plan.Patch(free, VolumeDocument.BindPatch(claim));
            plan.Patch(claim, VolumeNamePatch(free.Metadata.Name));
            return;
        }

        if (claim.Spec.StorageClassName is not { Length: > 0 } className)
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

        if (ProvisioningErrorOf(claim, world) is { } reason)
        {
            plan.Event(claim, "Warning", "ProvisioningFailed", reason);

            // Enabling the feature triggers no reconcile.
            if (claim.Spec.AccessModes.Contains("ReadWriteOncePod")) plan.RequeueAfter(TimeSpan.FromMinutes(1));
            return;
        }

        ProvisionDirectory(plan, claim, storageClass, world);
    }

    private static bool SchedulesVolumes(World world) => ClusterFeature.VolumeScheduling.IsEnabledIn(
        world.Get<ConfigMap>(ClusterFeature.Key.Namespace, ClusterFeature.Key.Name));

    private static PersistentVolume? FindVolume(PersistentVolumeClaim claim, World world)
    {
        var matching = VolumeFit.Matching(world.All<PersistentVolume>(), claim).ToList();
        var storageClass = claim.Spec.StorageClassName is { Length: > 0 } className
            ? world.Get<StorageClass>(null, className) : null;

        // Once a node has been selected for the pod, an existing directory elsewhere is of no use.
        if (storageClass is null or { Provisioner: StorageClass.Local })
        {
            return claim.SelectedNode is null ? matching.FirstOrDefault() : null;
        }

        if (matching is [] or [{ Spec.ClaimRef: not null }, ..] || !VolumeFit.WaitsForScheduler(storageClass)
            || (claim.SelectedNode is null && !SchedulesVolumes(world))) return matching.FirstOrDefault();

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

    private static string? ProvisioningErrorOf(PersistentVolumeClaim claim, World world)
    {
        if (claim.Spec.VolumeMode == "Block") return "local volumes do not support volumeMode Block; use Filesystem";
        if (claim.Spec.Selector is not null)
        {
            return "claim.spec.selector is not supported for dynamic provisioning; remove it, or create a"
                + " PersistentVolume with these labels";
        }

        return claim.Spec.AccessModes.Contains("ReadWriteOncePod") && !SchedulesVolumes(world)
            ? "ReadWriteOncePod needs the feature volume-scheduling; enable it, or use ReadWriteOnce" : null;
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

    private static void SetPhase(Plan plan, PersistentVolumeClaim claim, string phase) =>
        plan.SetStatus(claim, claim with { Status = claim.Status with { Phase = phase } });

    private static JsonObject VolumeNamePatch(string volume) =>
        new() { ["spec"] = new JsonObject { ["volumeName"] = volume } };

    private static JsonObject Metadata(string field, JsonNode value) =>
        new() { ["metadata"] = new JsonObject { [field] = value } };

    private static JsonArray ToJsonArray(IEnumerable<string> values) => new([.. values.Select(text => (JsonNode)text)]);
}
