using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.PersistentVolumes;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// The writes that give a claim a copy as its volume (ADR 144). The claim's <c>volumeName</c> is the commit point:
/// <see cref="CleanUpAsync"/> reads it, and gives up whichever volume the claim does not have.
/// </summary>
internal sealed class VolumeSwitch(IResourceClient client, CancellationToken stop)
{
    public const string Replaces = LocalVolumeAnnotations.Replaces;

    // On a copy: the volume that it replaces has other data, and so gets a claim of its own.
    private const string KeepsSource = "controlplane.dev/keeps-source";

    private const string Policy = "persistentVolumeReclaimPolicy";

    public static string CopyNameOf(string operationUid) => $"copy-{operationUid}";

    public static bool NeedsCleanup(PersistentVolume volume) =>
        !volume.Metadata.IsBeingDeleted && volume.Metadata.Annotations?.ContainsKey(Replaces) == true;

    /// <summary>Returns the copy's PersistentVolume, to which no claim can bind yet.</summary>
    /// <param name="source">Null for a new claim.</param>
    public async Task<PersistentVolume> BeginAsync(
        string uid, PersistentVolumeClaim claim, PersistentVolume? source, Func<Task<Node>> chooseNode)
    {
        var name = CopyNameOf(uid);

        // The name is deterministic, so a new leader finds its predecessor's copy and keeps that node.
        if (await client.FindAsync<PersistentVolume>(null, name, stop) is { } resumed) return resumed;
        if (source is not null) RequireIdle(source, name);

        // The claimRef has the operation's UID and not the claim's, so that the claim cannot take an unverified copy.
        var document = VolumeDocument.OfDirectory(claim with { Metadata = claim.Metadata with { Uid = uid } },
            new StorageClass { Metadata = new() { Name = claim.Spec.StorageClassName ?? "" } },
            (await chooseNode()).Metadata.Name);
        document.Metadata()["name"] = name;
        document.Object("spec", "csi")!["volumeHandle"] = name;
        var annotations = document.Metadata().ObjectOrNew("annotations");
        annotations[Replaces] = source?.Metadata.Name ?? "";
        if (source is not null)
        {
            // A volume from before quotas may be larger than its claim.
            annotations[LocalVolumeAnnotations.EnforceSize] =
                source.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.EnforceSize) ?? "false";
            document.Object("spec", "capacity")!["storage"] = source.Spec.Capacity!["storage"];
            foreach (var (key, value) in source.Metadata.Labels?.ToList() ?? [])
            {
                document.Metadata().ObjectOrNew("labels")[key] = value;
            }
        }

        return await client.CreateAsync<PersistentVolume>(null, document, stop);
    }

    /// <summary>Keeps the scheduler and the agent from starting a pod on the source.</summary>
    public async Task LockAsync(PersistentVolume source, PersistentVolume copy)
    {
        source = await client.GetAsync<PersistentVolume>(null, source.Metadata.Name, stop);
        RequireIdle(source, copy.Metadata.Name);
        await SetLockAsync(source, copy.Metadata.Name);
    }

    /// <summary>Lets the claim have the verified copy.</summary>
    /// <param name="claimUid">Null for a claim that is about to be created.</param>
    public Task OfferAsync(PersistentVolume copy, string? claimUid, string? policy)
    {
        var spec = new JsonObject { ["claimRef"] = new JsonObject { ["uid"] = claimUid }, [Policy] = policy };
        return client.MergePatchAsync(copy.ToKey(), new() { ["spec"] = spec }, stop);
    }

    /// <summary>Makes the cleanup after a commit keep the source.</summary>
    public Task KeepSourceAsync(PersistentVolume copy) =>
        client.MergePatchAsync(copy.ToKey(), AnnotationPatch(KeepsSource, "true"), stop);

    public async Task CommitAsync(PersistentVolumeClaim claim, PersistentVolume source, PersistentVolume copy)
    {
        // Its policy may have changed during the copy.
        source = await client.GetAsync<PersistentVolume>(null, source.Metadata.Name, stop);
        await OfferAsync(copy, claim.Metadata.Uid, source.Spec.PersistentVolumeReclaimPolicy);
        var patch = AnnotationPatch(PersistentVolumeClaim.SelectedNodeAnnotation, copy.LocalNode);

        // This write is the commit point.
        patch["spec"] = new JsonObject { ["volumeName"] = copy.Metadata.Name };
        await client.MergePatchAsync(claim.ToKey(), patch, stop);
    }

    /// <summary>Completes or undoes an operation that has ended or was deleted. Idempotent.</summary>
    /// <returns>False if it must be called again later.</returns>
    public async Task<bool> CleanUpAsync(string copyName)
    {
        var copy = await client.FindAsync<PersistentVolume>(null, copyName, stop);
        if (copy is null || !NeedsCleanup(copy)) return true;
        var name = copy.Metadata.Annotations![Replaces];
        if (name != "") await UnlockAsync(name, copyName);
        var source = name == "" ? null : await client.FindAsync<PersistentVolume>(null, name, stop);
        var claim = copy.Spec.ClaimRef is { Name: { } claimName } owner
            ? await client.FindAsync<PersistentVolumeClaim>(owner.Namespace, claimName, stop) : null;
        var isCommitted = claim?.Spec.VolumeName == copyName;
        if (isCommitted && source is not null)
        {
            var successor = $"{claim!.Metadata.Uid}/{copy.LocalNode}/{copyName}";
            var marked = await client.MergePatchAsync(
                source.ToKey(), AnnotationPatch(LocalVolumeAnnotations.SupersededBy, successor), stop);
            source = marked.As<PersistentVolume>();
            var hasOtherData = copy.Metadata.Annotations.ContainsKey(KeepsSource);
            var outcome = hasOtherData
                ? await new PreviousVolumes(client, stop).KeepAsync(claim, source) : PreviousVolumes.Outcome.Rejected;
            if (outcome == PreviousVolumes.Outcome.Waiting) return false;
            if (outcome == PreviousVolumes.Outcome.Rejected)
            {
                var node = await client.FindAsync<Node>(null, source.LocalNode!, stop);
                if (hasOtherData && node is not null && !KeptVolume.IsSupportedBy(node)) return false;
                await ReleaseAsync(source, source.Spec.PersistentVolumeReclaimPolicy);
            }
        }

        // If the claim is gone, it may have used the copy, which then has the policy that its owner chose.
        if (!isCommitted) await ReleaseAsync(copy, claim is null ? copy.Spec.PersistentVolumeReclaimPolicy : "Delete");
        if (await client.FindAsync<PersistentVolume>(null, copyName, stop) is { Metadata.IsBeingDeleted: false })
        {
            await client.MergePatchAsync(copy.ToKey(), AnnotationPatch(Replaces, null), stop);
        }

        return true;
    }

    public async Task UnlockAsync(string sourceName, string copyName)
    {
        var source = await client.FindAsync<PersistentVolume>(null, sourceName, stop);
        if (source is not null && LockOf(source) == copyName) await SetLockAsync(source, null);
    }

    // A commit rewrites the copy and rejects a released one, so it cannot slip in after the claim was read.
    private async Task ReleaseAsync(PersistentVolume volume, string? policy)
    {
        var release = new JsonObject { ["status"] = new JsonObject { ["phase"] = VolumePhase.Released } };
        release.Metadata()["resourceVersion"] = $"{volume.Metadata.ResourceVersion}";
        await client.MergePatchAsync(volume.ToKey(), release, stop, subresource: "status");
        if (volume.Spec.PersistentVolumeReclaimPolicy != policy)
        {
            var spec = new JsonObject { [Policy] = policy };
            await client.MergePatchAsync(volume.ToKey(), new() { ["spec"] = spec }, stop);
        }

        if (policy == "Delete") await client.DeleteIfExistsAsync(volume, stop);
    }

    // The version is a precondition, so that two operations cannot both see the volume unlocked.
    private Task SetLockAsync(PersistentVolume source, string? copyName)
    {
        var patch = AnnotationPatch(LocalVolumeAnnotations.ReplacedBy, copyName);
        patch.Metadata()["resourceVersion"] = $"{source.Metadata.ResourceVersion}";
        return client.MergePatchAsync(source.ToKey(), patch, stop);
    }

    public static string? LockOf(PersistentVolume volume) =>
        volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.ReplacedBy);

    private static JsonObject AnnotationPatch(string key, string? value) =>
        new() { ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [key] = value } } };

    private static void RequireIdle(PersistentVolume source, string copyName)
    {
        if (!NeedsCleanup(source) && (LockOf(source) ?? copyName) == copyName) return;
        throw new VolumeCopyException(
            $"claim {source.Spec.ClaimRef?.Name} is being moved or restored; try again later");
    }
}
