using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Placement.Kernels;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>
/// kube-scheduler's Reserve and PreBind for volumes. A round places pods without seeing each other's volumes, so they
/// are checked again here, one by one. A pod then holds its node, unbound, until its claims are bound (ADR 28).
/// </summary>
internal sealed class VolumeReserver(ControllerContext context, ClusterState state, VolumeConstraints volumes)
{
    // kube-scheduler's bindTimeoutSeconds.
    private static readonly TimeSpan BindTimeout = TimeSpan.FromMinutes(10);

    // Keeps a provisioner that rejects every node, or a rejected write, from causing a busy loop.
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly Dictionary<ScheduledPod, Wait> _waiting = [];

    /// <summary>Returns the placed pods that can be bound now. The others wait here, or are pending again.</summary>
    public async Task<List<ScheduledPod>> ReserveAsync(List<ScheduledPod> placed, CancellationToken cancellationToken)
    {
        var ready = new List<ScheduledPod>(placed.Count);
        foreach (var pod in placed)
        {
            var needsCheck = pod.Class.Constraints.VolumeFilter is not null
                || volumes.DependsOnOtherPods(pod.Pod.As<Pod>());
            if (!needsCheck || await ReserveAsync(pod, cancellationToken)) ready.Add(pod);
        }

        return ready;
    }

    /// <summary>Returns the pods whose claims are now bound. Those whose wait has failed are pending again.</summary>
    public List<ScheduledPod> DequeueBound()
    {
        List<ScheduledPod> bound = [];
        foreach (var (pod, wait) in _waiting)
        {
            var view = pod.Pod.As<Pod>();
            var unbound = volumes.Storage.ClaimsOf(view).Where(one => volumes.Storage.VolumeOf(one) is null).ToList();
            var waited = context.Time.GetElapsedTime(wait.Since);

            // A provisioner removes the annotation if it cannot use the node.
            var hasFailed = wait.IsRejected || view.Metadata.IsBeingDeleted
                || state.Nodes.RowOf(pod.NodeName ?? "") == BestFit.None || unbound.Exists(claim =>
                    wait.Provisioning.TryGetValue(claim.Metadata.Name, out var written)
                    && VersionOf(claim) >= written && claim.SelectedNode != pod.NodeName);
            if (pod.Phase == SchedulingPhase.Assumed)
            {
                if (unbound.Count == 0) bound.Add(pod);
                else if (waited > (hasFailed ? RetryDelay : BindTimeout)) Release(pod);
                else continue;
            }

            _waiting.Remove(pod);
        }

        return bound;
    }

    private static long VersionOf(PersistentVolumeClaim claim) =>
        long.Parse(claim.Metadata.ResourceVersion!, CultureInfo.InvariantCulture);

    private async Task<bool> ReserveAsync(ScheduledPod pod, CancellationToken cancellationToken)
    {
        var view = pod.Pod.As<Pod>();
        var row = state.Nodes.RowOf(pod.NodeName!);
        var node = row == BestFit.None ? null : state.Nodes.AttributesOf(row);
        if (node is null || volumes.AddTo(PodConstraints.Of(view.Spec), view).RejectionReason(node) is not null
            || volumes.FilterFor(view).Choose(node) is not { } chosen)
        {
            Release(pod);
            return false;
        }

        volumes.SetNode(view, node.Name);
        if (chosen.Count == 0) return true;
        var wait = _waiting[pod] = new(context.Time.GetTimestamp(), []);
        try
        {
            foreach (var (claim, volume) in chosen)
            {
                if (volume is null)
                {
                    var selected = new JsonObject { [PersistentVolumeClaim.SelectedNodeAnnotation] = node.Name };
                    var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = selected } };
                    wait.Provisioning[claim.Metadata.Name] = await PatchAsync(claim, patch, cancellationToken);
                }
                else if (!volumes.Storage.IsReserved(volume))
                {
                    await PatchAsync(volume, VolumeDocument.BindPatch(volume, claim), cancellationToken);
                    volumes.Storage.Assume(volume, claim);
                }
            }

            Record(pod, "Normal", "WaitingForVolumes", $"Selected node {node.Name}; waiting for these claims to be "
                + $"bound: {string.Join(", ", chosen.Select(one => one.Claim.Metadata.Name))}");
        }
        catch (ApiException rejection)
        {
            _waiting[pod] = wait with { IsRejected = true };
            if (!rejection.IsConflict) Record(pod, "Warning", "FailedScheduling", $"bind volumes: {rejection.Message}");
        }

        return false;
    }

    private void Release(ScheduledPod pod)
    {
        volumes.Invalidate();
        state.FinishBinding(pod, SchedulingPhase.Waiting);

        // The pod may have been deleted while it waited.
        state.Apply(new(pod.Pod, pod.Pod));
    }

    private void Record(ScheduledPod pod, string type, string reason, string message) => context.Events.Record(
        ClusterState.SchedulerName, new PlanStep.Event(pod.Pod.Key, pod.Pod.Uid, null, type, reason, message));

    /// <returns>The new resourceVersion.</returns>
    private async Task<long> PatchAsync<T>(T read, JsonObject patch, CancellationToken cancellationToken)
        where T : class, IResource<T>
    {
        patch.Metadata()["resourceVersion"] = read.Metadata.ResourceVersion;
        var written = await context.Client.MergePatchAsync(
            read.ToKey(), patch, cancellationToken, query: new WriteQuery(ClusterState.SchedulerName));
        return written.ResourceVersion;
    }

    /// <param name="Provisioning">For each claim to provision, the resourceVersion that selected the node.</param>
    private sealed record Wait(long Since, Dictionary<string, long> Provisioning, bool IsRejected = false);
}
