using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>Holds a deleted VolumeAttributesClass with a finalizer while a claim or a volume refers to it.</summary>
internal sealed class AttributesClassProtection : KeyedController<string>
{
    private const string Finalizer = "kubernetes.io/vac-protection";

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    private readonly Informer _classes, _claims, _volumes;
    private readonly PlanExecutor _executor;

    public AttributesClassProtection(ControllerContext context)
        : base(context, "volumeattributesclass-protection-controller", workers: 1)
    {
        _classes = context.Informers.For(CsiKinds.AttributesClasses);
        _claims = context.Informers.For(PersistentVolumeClaim.Resource);
        _volumes = context.Informers.For(PersistentVolume.Resource);
        _executor = new(context.Client, context.Events, Name);
        _classes.OnChange(change => Queue.Add(change.Name.Name));
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) => Task.WhenAll(
        ((Informer[])[_classes, _claims, _volumes]).Select(one => one.WhenSynced(cancellationToken)));

    protected override async Task<SyncResult> SyncAsync(string key, CancellationToken cancellationToken)
    {
        if (_classes.Cache.Get(null, key) is not { } item) return SyncResult.Done();
        var metadata = item.ToDocument().Metadata();
        var finalizers = metadata.Texts("finalizers").ToList();
        var isDeleted = metadata.Has("deletionTimestamp");
        if (finalizers.Contains(Finalizer) != isDeleted) return SyncResult.Done();
        if (isDeleted)
        {
            if (await IsUsedAsync(item, cancellationToken)) return SyncResult.Done(PollInterval);
            finalizers.Remove(Finalizer);
        }
        else finalizers.Add(Finalizer);

        var patch = new JsonObject();
        patch.Metadata()["finalizers"] = new JsonArray([.. finalizers.Select(name => (JsonNode)name)]);
        var outcome = await _executor.ExecuteAsync(new Plan().Patch(item, patch), cancellationToken);
        Context.ReportRejection(Name, item, outcome);
        return outcome is PlanOutcome.Succeeded ? SyncResult.Done() : SyncResult.Failed();
    }

    private async Task<bool> IsUsedAsync(ResourceObject item, CancellationToken cancellationToken)
    {
        foreach (var informer in (Informer[])[_claims, _volumes])
        {
            await informer.CatchUpAsync(item.ResourceVersion, cancellationToken);
            if (informer.Cache.All().Any(user => RefersTo(user.ToDocument(), item.Name))) return true;
        }

        return false;
    }

    private static bool RefersTo(JsonObject user, string name) => user.Text("spec", "volumeAttributesClassName") == name
        || user.Text("status", "currentVolumeAttributesClassName") == name
        || user.Text("status", "modifyVolumeStatus", "targetVolumeAttributesClassName") == name;
}
