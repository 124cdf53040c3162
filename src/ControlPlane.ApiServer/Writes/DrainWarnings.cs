using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Warns of an evicted pod that is not replaced, or whose replacement is tied to its cordoned node.</summary>
internal sealed class DrainWarnings(PipelineContext context, StoreView view)
{
    public IEnumerable<string> Of(Pod pod)
    {
        if (Find<Node>(null, pod.Spec.NodeName) is not { Spec.Unschedulable: true }) yield break;
        var team = pod.Metadata.Namespace;
        var outage = $"pod {team}/{pod.Metadata.Name} cannot start on another node";
        var claims = pod.Spec.Volumes.Where(volume => volume.Ephemeral is null)
            .Select(volume => volume.ClaimNameIn(pod.Metadata.Name));
        foreach (var claim in claims)
        {
            var volume = Find<PersistentVolume>(null, Find<PersistentVolumeClaim>(team, claim)?.Spec.VolumeName);
            if (volume?.LocalNode is not { } node) continue;
            yield return $"{outage}, because its data is on {node}; uncordon that node, or run: "
                + $"controlplane volume move -n {team} {claim}";
        }

        if (pod.Spec.NodeSelector is not { Count: > 0 } selector) yield break;
        var hasOther = context.Values.All<Node>(view, null).Any(node => !node.Object.Spec.Unschedulable
            && selector.All(label => node.Object.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value));
        if (!hasOther) yield return $"{outage}, because no schedulable one matches its nodeSelector; label one";
    }

    public IEnumerable<string> OfJob(Pod pod)
    {
        if (pod.Metadata.ControllerRef is not { Kind: "Job" } owner) yield break;
        var team = pod.Metadata.Namespace;
        if (Find<Job>(team, owner.Name) is not { } job || !JobEviction.Fails(job.Spec)) yield break;
        yield return $"evicting pod {team}/{pod.Metadata.Name} fails job {owner.Name}, whose backoff limit or failure "
            + "policy allows no second run; let it finish first, or start it again afterwards";
    }

    /// <summary>Returns whether a drain must wait for the pod to end. A lost node would not report that.</summary>
    public bool MustAwait(Pod pod) => FinishBeforeDrain.IsSet(pod)
        && Find<Node>(null, pod.Spec.NodeName) is { Spec.Unschedulable: true, IsReady: true };

    private T? Find<T>(string? @namespace, string? name) where T : class, IResource<T> =>
        name is [_, ..] && context.Find(view, new ResourceKey(T.Resource, @namespace, name)) is { } record
            ? StoredObjects.ToObject(T.Resource, record).As<T>() : null;
}
