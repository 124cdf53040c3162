using System.Buffers.Text;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using Grpc.Core;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>Makes the kubelet's calls to a CSI driver for one volume.</summary>
/// <remarks>
/// The steps are: list the volume as in use, wait for its attachment, stage it once for the node, and publish it for
/// each pod. They are undone in reverse. A call that fails may still have taken effect, so each step is saved in the
/// journal before it is taken, and removed only after it is undone (ADR 142).
/// </remarks>
internal sealed class CsiMounter(
    MountJournal journal, CsiRegistry drivers, VolumesInUse inUse, StorageApi api, KubeletDirectory kubelet,
    PodTokens? tokens) : IMounter
{
    private const string Prefix = "csi.storage.k8s.io/";
    private const string Infeasible = "NodeResizeInfeasible";

    // False in a new agent, which stages again before it publishes: the host may have rebooted.
    private bool _isStaged;

    private MountRecord Record => journal.Record;

    private CsiPlugin Driver => drivers.Get(Record.Driver!);

    public async Task<bool> SetUpAsync(
        MountRequest request, Publication publication, CancellationToken cancellationToken)
    {
        var driver = Driver;
        var target = publication.Target;
        var settings = await SettingsAsync(cancellationToken);
        var mode = request.Persistent is null ? "Ephemeral" : "Persistent";

        // Any pod can declare an inline volume with attributes of its choice, so a driver must opt in to those.
        if (!(settings?.Texts("volumeLifecycleModes") ?? ["Persistent"]).Contains(mode))
        {
            throw new IOException($"volume mode \"{mode}\" is not supported by driver {driver.Name}; its CSIDriver "
                + "must list it in spec.volumeLifecycleModes");
        }

        // The scheduler checks this too, but a pod that names its node bypasses it.
        if (request.AccessMode == "ReadWriteOncePod"
            && Record.Publications.Any(one => one.PodUid != publication.PodUid))
        {
            throw new IOException("the volume is ReadWriteOncePod, and another pod uses it; delete that pod");
        }

        // As in Kubernetes, a driver without a CSIDriver object needs an attachment.
        Dictionary<string, string> attachment = [];
        if (request.Persistent is not null && settings.Flag("attachRequired") != false)
        {
            if (await AcquireAttachmentAsync(cancellationToken) is not { } attached) return false;
            attachment = attached;
        }

        // A publication that was complete and is set up again has lost its mount, and perhaps the staged one too.
        if (request.Persistent is not null && driver.Can(CsiCapability.Stage)
            && (!_isStaged || journal.Find(target)?.BootId is not null))
        {
            await StageAsync(request, attachment, cancellationToken);
        }

        journal.Save(publication);
        PrepareParentOf(target, request);
        await PublishAsync(request, target, settings, attachment, cancellationToken);
        await MountPaths.RunBlockingAsync(() => ApplyFsGroup(request, target, driver, settings), cancellationToken);
        try
        {
            await ExpandAsync(request, target, cancellationToken);
        }
        catch (CsiException failure) when (failure.Code == StatusCode.FailedPrecondition)
        {
            // The driver cannot expand a mounted volume. The pod starts with the old size, and refreshes report it.
            return true;
        }

        return true;
    }

    public Task TearDownAsync(string target, CancellationToken cancellationToken) => UndoAsync(
        "NodeUnpublishVolume", (node, call) => node.NodeUnpublishVolumeAsync(At(target), call), cancellationToken);

    public async Task ReleaseAsync(CancellationToken cancellationToken)
    {
        if (Record.StagingPath is { } staged)
        {
            _isStaged = false;
            await UndoAsync(
                "NodeUnstageVolume", (node, call) => node.NodeUnstageVolumeAsync(At(staged), call), cancellationToken);
            MountPaths.Remove(staged);
        }

        journal.Save(Record with { StagingPath = null, AttachmentUid = null, SizeBytes = 0 });

        // Last, because the server may attach the volume to another node as soon as this one stops listing it.
        if (!Record.IsInUse) return;
        inUse.Set(Record.Key, isInUse: false);
        await inUse.ReportAsync(cancellationToken);
        journal.Save(Record with { IsInUse = false });
    }

    // Compare UIDs: a new attachment has the same name, and another node may have had the volume in between.
    public async Task<bool> IsDetachedAsync(CancellationToken cancellationToken) =>
        Record.AttachmentUid is { } uid && (await AttachmentAsync(cancellationToken)).Text("metadata", "uid") != uid;

    public async Task RefreshAsync(MountRequest request, string target, CancellationToken cancellationToken)
    {
        // A driver that is restarting is no error for a volume that is already mounted.
        if (drivers.Find(Record.Driver!) is null) return;
        var settings = await SettingsAsync(cancellationToken);

        // Such drivers use the repeated call to renew tokens or the contents of the volume.
        if (settings.Flag("requiresRepublish") == true)
        {
            var attachment = Record.AttachmentUid is null ? null : await AttachmentAsync(cancellationToken);
            await PublishAsync(request, target, settings, MetadataOf(attachment), cancellationToken);
        }

        await ExpandAsync(request, target, cancellationToken);
    }

    public async Task<VolumeUsage?> MeasureAsync(string target, CancellationToken cancellationToken)
    {
        if (drivers.Find(Record.Driver!) is not { } driver || !driver.Can(CsiCapability.Stats)) return null;
        var stats = await driver.CallAsync(
            "NodeGetVolumeStats", (node, call) => node.NodeGetVolumeStatsAsync(At(target), call), cancellationToken);
        return new() { Bytes = In(CsiStats.Types.Unit.Bytes), Inodes = In(CsiStats.Types.Unit.Inodes) };

        VolumeAmounts? In(CsiStats.Types.Unit unit) => stats.Usage.FirstOrDefault(one => one.Unit == unit) is { } usage
            ? new(usage.Total, usage.Used, usage.Available) : null;
    }

    private static Dictionary<string, string> MetadataOf(JsonObject? attachment) =>
        (attachment.Object("status", "attachmentMetadata") ?? []).ToDictionary(one => one.Key, one => one.Value.Text());

    private static long BytesOf(string? size) => Quantity.TryParse(size ?? "", out var amount) ? amount.Value : 0;

    private static void ApplyFsGroup(MountRequest request, string target, CsiPlugin driver, JsonObject? settings)
    {
        // A driver with MountGroup has received the group in the call, and applies it itself.
        if (request.IsBlock || request.IsReadOnly || driver.Can(CsiCapability.MountGroup)
            || request.Pod.Spec.SecurityContext is not { FsGroup: { } group } security) return;
        var applies = settings.Text("fsGroupPolicy") switch
        {
            "File" => true,
            "None" => false,

            // The default, ReadWriteOnceWithFSType. It leaves shared file systems alone, whose files pods with other
            // groups may be using.
            _ => request.Csi!.FsType is { Length: > 0 } && request.Persistent?.Spec.AccessModes
                .Any(mode => mode is "ReadWriteOnce" or "ReadWriteOncePod") != false,
        };
        if (!applies) return;
        if (security.FsGroupChangePolicy == "OnRootMismatch") VolumeOwnership.ApplyOnRootMismatch(target, group);
        else VolumeOwnership.ApplyAlways(target, group);
    }

    private CsiPath At(string path) => new() { VolumeId = Record.Handle, Path = path };

    /// <summary>Returns the spec of the driver's CSIDriver, or null if it has none.</summary>
    private async Task<JsonObject?> SettingsAsync(CancellationToken cancellationToken) =>
        (await api.FindAsync(new(CsiKinds.Drivers, null, Record.Driver!), cancellationToken))?.ToDocument()
            .Object("spec");

    /// <returns>Null if there is none, or it is being deleted.</returns>
    private async Task<JsonObject?> AttachmentAsync(CancellationToken cancellationToken)
    {
        var name = CsiKinds.AttachmentName(new(Record.Driver!, Record.Handle), api.NodeName);
        var found = (await api.FindAsync(new(CsiKinds.Attachments, null, name), cancellationToken))?.ToDocument();
        return found.Text("metadata", "deletionTimestamp") == "" ? found : null;
    }

    /// <returns>The attachment's metadata, or null if the volume is not attached yet.</returns>
    private async Task<Dictionary<string, string>?> AcquireAttachmentAsync(CancellationToken cancellationToken)
    {
        // List the volume before reading its attachment. Then either the server rejects a concurrent deletion of the
        // attachment, or the read sees it (ADR 142).
        journal.Save(Record with { IsInUse = true });
        inUse.Set(Record.Key, isInUse: true);
        await inUse.ReportAsync(cancellationToken);
        var attachment = await AttachmentAsync(cancellationToken);

        // Mounts from an earlier attachment must be removed before a new one is used.
        var uid = attachment.Text("metadata", "uid");
        if (attachment.Flag("status", "attached") != true || (Record.AttachmentUid ?? uid) != uid) return null;
        journal.Save(Record with { AttachmentUid = uid });
        return MetadataOf(attachment);
    }

    private CsiAccess AccessOf(MountRequest request, bool hasGroup = true)
    {
        var mode = request.AccessMode switch
        {
            "ReadOnlyMany" => CsiAccessMode.MultiNodeReaderOnly,
            "ReadWriteMany" => CsiAccessMode.MultiNodeMultiWriter,

            // Only drivers with this capability know the two modes below.
            _ when !Driver.Can(CsiCapability.WriterCount) => CsiAccessMode.SingleNodeWriter,
            "ReadWriteOncePod" => CsiAccessMode.SingleNodeSingleWriter,
            _ => CsiAccessMode.SingleNodeMultiWriter,
        };
        var group = hasGroup && Driver.Can(CsiCapability.MountGroup) ? request.Pod.Spec.SecurityContext?.FsGroup : null;
        return new()
        {
            Mode = new() { Value = mode },
            Block = request.IsBlock ? new() : null,
            Mount = request.IsBlock ? null : new()
            {
                FsType = request.Csi!.FsType ?? "",
                Flags = { request.MountOptions },
                GroupId = group?.ToString(CultureInfo.InvariantCulture) ?? "",
            },
        };
    }

    // CSI leaves the target itself to the driver, and its parent to the caller.
    private void PrepareParentOf(string path, MountRequest request)
    {
        var parent = Directory.CreateDirectory(Path.GetDirectoryName(path)!).FullName;
        if (request.IsBlock) return;
        File.WriteAllBytes(Path.Combine(parent, MountPaths.DataFile), JsonBytes.Of(new JsonObject
        {
            ["driverName"] = Record.Driver,
            ["volumeHandle"] = Record.Handle,
            ["specVolID"] = request.Name,
            ["nodeName"] = api.NodeName,
            ["attachmentID"] = CsiKinds.AttachmentName(request.Csi!, api.NodeName),
            ["volumeLifecycleMode"] = request.Persistent is null ? "Ephemeral" : "Persistent",
        }));
    }

    private async Task StageAsync(
        MountRequest request, Dictionary<string, string> attachment, CancellationToken cancellationToken)
    {
        var path = Record.StagingPath ?? request.StagingPathIn(kubelet);
        var stage = new CsiStage
        {
            VolumeId = Record.Handle,
            PublishContext = { attachment },
            StagingPath = path,
            Access = AccessOf(request),
            Secrets = { await api.SecretAsync(request.Pod, request.Csi!.NodeStageSecretRef, cancellationToken) },
            VolumeContext = { request.Csi.VolumeAttributes?.ToDictionary() ?? [] },
        };
        journal.Save(Record with { StagingPath = path });
        PrepareParentOf(path, request);

        // Do not access an existing mount, whose file system may hang.
        if (!MountPaths.IsMounted(path)) Directory.CreateDirectory(path);
        await Driver.CallAsync(
            "NodeStageVolume", (node, call) => node.NodeStageVolumeAsync(stage, call), cancellationToken);
        _isStaged = true;
    }

    private async Task PublishAsync(MountRequest request, string target, JsonObject? settings,
        Dictionary<string, string> attachment, CancellationToken cancellationToken)
    {
        var pod = request.Pod;
        var context = request.Csi!.VolumeAttributes?.ToDictionary() ?? [];
        if (settings.Flag("podInfoOnMount") == true)
        {
            context[Prefix + "pod.name"] = pod.Metadata.Name;
            context[Prefix + "pod.namespace"] = pod.Metadata.Namespace!;
            context[Prefix + "pod.uid"] = pod.Metadata.Uid;
            context[Prefix + "serviceAccount.name"] = pod.Spec.ServiceAccountName ?? "default";
            context[Prefix + "ephemeral"] = request.Persistent is null ? "true" : "false";
        }

        var publish = new CsiPublish
        {
            VolumeId = Record.Handle,
            PublishContext = { attachment },
            StagingPath = Record.StagingPath ?? "",
            TargetPath = target,
            Access = AccessOf(request),
            ReadOnly = request.IsReadOnly,
            Secrets = { await api.SecretAsync(pod, request.Csi.NodePublishSecretRef, cancellationToken) },
            VolumeContext = { context },
        };
        if (settings.Count("tokenRequests") > 0 && !request.IsBlock)
        {
            // Drivers log the volume context, and redact secrets.
            var map = settings.Flag("serviceAccountTokenInSecrets") == true ? publish.Secrets : publish.VolumeContext;
            map[Prefix + "serviceAccount.tokens"] = await TokensAsync(pod, settings!, cancellationToken);
        }

        await Driver.CallAsync(
            "NodePublishVolume", (node, call) => node.NodePublishVolumeAsync(publish, call), cancellationToken);
    }

    private async Task<string> TokensAsync(Pod pod, JsonObject settings, CancellationToken cancellationToken)
    {
        var all = new JsonObject();
        foreach (var wanted in settings.Items("tokenRequests"))
        {
            var audience = wanted.Text("audience");
            var token = tokens is null ? null
                : await tokens.GetAsync(pod, new("", audience, wanted.Number("expirationSeconds")), cancellationToken);
            if (token?.Value?.Split('.') is not [_, var claims, _])
            {
                throw new IOException($"the driver needs a token for audience \"{audience}\": {token?.Error}");
            }

            // The driver expects the expiry beside the token, and the token cache keeps it only in the JWT.
            var expiry = JsonNode.Parse(Base64Url.DecodeFromChars(claims)).Number("exp") ?? 0;
            all[audience] = new JsonObject
            {
                ["token"] = token.Value,
                ["expirationTimestamp"] = Timestamps.Format(DateTimeOffset.FromUnixTimeSeconds(expiry)),
            };
        }

        return all.ToJsonString();
    }

    /// <summary>Grows the file system once the driver's resizer has grown the volume, and updates the claim.</summary>
    private async Task ExpandAsync(MountRequest request, string target, CancellationToken cancellationToken)
    {
        const string pending = "FileSystemResizePending";
        var pod = request.Pod;
        var size = request.Persistent?.Spec.Capacity?.GetValueOrDefault("storage");
        if (BytesOf(size) <= Record.SizeBytes || request.IsReadOnly || !Driver.Can(CsiCapability.Expand)) return;
        var key = new ResourceKey(
            PersistentVolumeClaim.Resource, pod.Metadata.Namespace, request.Volume.ClaimNameIn(pod.Metadata.Name)!);
        var claim = await api.GetForAsync(pod, key, cancellationToken);
        var conditions = claim.Items("status", "conditions").ToList();
        var isBehind = BytesOf(claim.Text("status", "capacity", "storage")) < BytesOf(size);

        // The resizer updates the volume first. Wait until it has also marked the claim for the node's part.
        if (isBehind && !conditions.Exists(one => one.Text("type") == pending)
            && claim.Text("status", "allocatedResourceStatuses", "storage") is not ("NodeResizePending" or Infeasible))
        {
            return;
        }

        // Every node expands a shared volume, also after the first has updated the claim.
        if (isBehind || (Record.SizeBytes > 0 && request.AccessMode == "ReadWriteMany"
            && claim.At("metadata", "annotations", "volume.kubernetes.io/node-expansion-not-required") is null))
        {
            var expand = new CsiExpand
            {
                VolumeId = Record.Handle,
                Path = target,
                Size = new() { RequiredBytes = BytesOf(size) },
                StagingPath = Record.StagingPath ?? "",
                Access = AccessOf(request, hasGroup: false),
                Secrets = { await api.SecretAsync(pod, request.Csi!.NodeExpandSecretRef, cancellationToken) },
            };
            try
            {
                await Driver.CallAsync(
                    "NodeExpandVolume", (node, call) => node.NodeExpandVolumeAsync(expand, call), cancellationToken);
            }
            catch (CsiException failure) when (
                isBehind && failure.Code is StatusCode.InvalidArgument or StatusCode.OutOfRange or StatusCode.NotFound)
            {
                var infeasible = new JsonObject();
                infeasible.ObjectOrNew("allocatedResourceStatuses")["storage"] = Infeasible;
                await api.PatchStatusAsync(key, claim, infeasible, cancellationToken);
                throw;
            }
        }

        if (isBehind)
        {
            // A merge patch replaces the whole list, so it is conditional on the version that was read.
            conditions.RemoveAll(one => one.Text("type") is pending or "Resizing");
            var status = new JsonObject
            {
                ["capacity"] = new JsonObject { ["storage"] = size },
                ["allocatedResourceStatuses"] = null,
                ["conditions"] = new JsonArray([.. conditions.Select(one => one.DeepClone())]),
            };
            await api.PatchStatusAsync(key, claim, status, cancellationToken);
        }

        journal.Save(Record with { SizeBytes = BytesOf(size) });
    }

    private async Task UndoAsync(string method, Func<Node.NodeClient, CallOptions, AsyncUnaryCall<CsiEmpty>> call,
        CancellationToken cancellationToken)
    {
        try
        {
            await Driver.CallAsync(method, call, cancellationToken);
        }
        catch (CsiException failure) when (failure.Code == StatusCode.NotFound)
        {
            // The setup failed for the same reason. The caller verifies that nothing is mounted.
            return;
        }
    }
}
