using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>
/// Runs <see cref="AttachPlanner"/> for each CSI volume. The key is <see cref="CsiKinds.UniqueName"/>, because several
/// PersistentVolumes can name one volume, and then share its attachments.
/// </summary>
internal sealed class AttachController : KeyedController<string>
{
    private readonly Informer _volumes, _claims, _attachments, _drivers;
    private readonly Informer[] _all;
    private readonly PlanExecutor _executor;

    public AttachController(ControllerContext context, int workers) : base(context, "attachdetach-controller", workers)
    {
        var informers = context.Informers;
        var pods = informers.For(Pod.Resource);
        var nodes = informers.For(Node.Resource);
        _volumes = informers.For(PersistentVolume.Resource);
        _claims = informers.For(PersistentVolumeClaim.Resource);
        _attachments = informers.For(CsiKinds.Attachments);
        _drivers = informers.For(CsiKinds.Drivers);
        _all = [_volumes, _claims, _attachments, _drivers, pods, nodes];
        _executor = new(context.Client, context.Events, Name);
        _volumes.OnChange(change => EnqueueVolume(change.Latest.Name));
        _claims.OnChange(change => EnqueueClaim(change.Latest));
        _attachments.OnChange(change => EnqueueAttachment(change.Latest));
        _drivers.OnChange(_ => _volumes.Cache.All().ToList().ForEach(volume => EnqueueVolume(volume.Name)));
        pods.OnChange(change =>
        {
            if (_volumes.Cache.Count == 0) return;
            EnqueuePod(change.Latest.As<Pod>());
            if (change.Old is { } old && old.Uid != change.Latest.Uid) EnqueuePod(old.As<Pod>());
        });
        nodes.OnChange(change =>
        {
            if (_attachments.Cache.Count == 0) return;
            foreach (var one in _attachments.Cache.Indexed(InformerSet.AttachmentsByNode.Name, change.Latest.Name))
            {
                EnqueueAttachment(one);
            }
        });
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_all.Select(informer => informer.WhenSynced(cancellationToken)));

    protected override async Task<SyncResult> SyncAsync(string key, CancellationToken cancellationToken)
    {
        var volumes = _volumes.Cache.Indexed(InformerSet.VolumesByHandle.Name, key)
            .Select(volume => volume.As<PersistentVolume>()).ToList();
        if (volumes.Count == 0) return SyncResult.Done();
        var driver = _drivers.Cache.Get(null, volumes[0].Spec.Csi!.Driver)?.ToDocument();
        var attachments = volumes.SelectMany(
            volume => _attachments.Cache.Indexed(InformerSet.AttachmentsByVolume.Name, volume.Metadata.Name));
        var plan = AttachPlanner.PlanFor(volumes, attachments, driver.Flag("spec", "attachRequired") ?? true,
            new CacheWorld(_all, Context.Time.GetUtcNow()));
        var outcomes = await _executor.ExecutePerObjectAsync(plan, cancellationToken);
        var owner = _volumes.Cache.Get(null, volumes[0].Metadata.Name);
        foreach (var outcome in outcomes) Context.ReportRejection(Name, owner, outcome);
        return outcomes.All(one => one is PlanOutcome.Succeeded)
            ? SyncResult.Done(plan.ReconcileAfter) : SyncResult.Failed();
    }

    private void EnqueuePod(Pod pod)
    {
        foreach (var volume in pod.Spec.Volumes)
        {
            if (volume.ClaimNameIn(pod.Metadata.Name) is not { } name) continue;
            EnqueueClaim(_claims.Cache.Get(pod.Metadata.Namespace, name));
        }
    }

    private void EnqueueClaim(ResourceObject? claim) =>
        EnqueueVolume(claim?.As<PersistentVolumeClaim>().Spec.VolumeName ?? "");

    private void EnqueueAttachment(ResourceObject attachment) =>
        EnqueueVolume(attachment.ToDocument().Text("spec", "source", "persistentVolumeName"));

    private void EnqueueVolume(string name)
    {
        if (_volumes.Cache.Get(null, name)?.As<PersistentVolume>().DriverSource is not { } source) return;
        Queue.Add(CsiKinds.UniqueName(source));
    }
}
