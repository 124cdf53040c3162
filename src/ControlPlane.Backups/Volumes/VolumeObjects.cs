using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Finds a claim's pods and volume. It reads from the store, because a stale cache could hide a pod that still writes.
/// </summary>
internal sealed class VolumeObjects(IResourceClient client, CancellationToken stop)
{
    public static bool Uses(Pod pod, string claim) =>
        !pod.IsFinished && pod.Spec.Volumes.Any(volume => volume.ClaimNameIn(pod.Metadata.Name) == claim);

    public async Task<List<Pod>> PodsOfAsync(string @namespace, string claim) =>
        (await client.ListAsync<Pod>(new(@namespace), stop)).FindAll(pod => Uses(pod, claim));

    /// <inheritdoc cref="DatabaseVolumes.PodsOf"/>
    public async Task<List<(Pod Pod, string Claim)>> DatabasePodsOfAsync(PersistentVolumeClaim claim)
    {
        var pods = await client.ListAsync<Pod>(new(claim.Metadata.Namespace, AppLabels.Database), stop);
        return DatabaseVolumes.PodsOf(claim, name => pods.Find(pod => pod.Metadata.Name == name));
    }

    /// <exception cref="VolumeCopyException">The claim has no local volume.</exception>
    public async Task<PersistentVolume> VolumeOfAsync(PersistentVolumeClaim claim)
    {
        if (claim is not { Status.Phase: ClaimPhase.Bound, Spec.VolumeName: { } name })
        {
            throw new VolumeCopyException($"claim {claim.Metadata.Name} is not bound; start a pod that mounts it");
        }

        var volume = await client.GetAsync<PersistentVolume>(null, name, stop);
        return volume.LocalNode is not null && volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid ? volume
            : throw new VolumeCopyException(
                $"claim {claim.Metadata.Name} is not of the built-in provisioner; use the tools of its storage");
    }
}
