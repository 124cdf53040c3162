using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Views;
using ControlPlane.Api.Wire;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Agent.Devices;

/// <summary>Applies each reading to the pods: evicts those whose GPU has failed, and reports the others' use.</summary>
internal sealed class GpuSupervisor(
    GpuMonitor monitor, PodRunner runner, string data, IResourceClient client, IPodEventRecorder events,
    TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    // How long the exit of a container waits for the driver's verdict.
    private static readonly TimeSpan DiagnosisTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan WriteInterval = TimeSpan.FromSeconds(1);

    // By the pod's UID. Only the monitor's task uses the trackers and the faults.
    private readonly Dictionary<string, GpuUseTracker> _trackers = [];
    private readonly ConcurrentDictionary<string, (Pod Pod, GpuVerdict? Verdict)> _unwritten = new();
    private HashSet<string> _faults = [];
    private volatile IReadOnlyList<GpuStatus>? _statuses;

    /// <summary>For the node's metrics. Null before the first reading, and under a device plug-in.</summary>
    public IReadOnlyList<GpuStatus>? Statuses => monitor.IsReplaced() ? null : _statuses;

    public Task ServeAsync(CancellationToken stopping)
    {
        tasks.Every("gpu-use", WriteInterval, WriteAsync);
        return Task.CompletedTask;
    }

    public void Observe(GpuReading reading)
    {
        var holders = Holders();
        WarnOfFaults(reading);
        _statuses = [.. reading.Gpus.Where(gpu => gpu.Uuid.Length > 0).Select(gpu => StatusOf(gpu, reading, holders))];
        foreach (var uid in _trackers.Keys.Except(holders.Select(one => one.Actor.Uid)).ToList()) _trackers.Remove(uid);
        foreach (var (actor, holding) in holders)
        {
            if (reading.Problem is not null) _unwritten[actor.Uid] = (holding.Pod, null);
            else if (holding.FailureIn(reading) is not { } failure) Measure(actor, holding, reading);
            else if (actor.State is { Stop: null }) runner.Evict(actor, PodInput.Stop.GpuFailure(failure));
        }

        EvictStranded(reading, holders);
    }

    /// <summary>
    /// Looks for the cause of a container's failure in its GPUs. A program sees a GPU fail before the next probe does,
    /// and its exit would count against its Job.
    /// </summary>
    /// <returns>Null if the pod has no GPU. Otherwise the exit to report, after any eviction.</returns>
    public Task<PodInput>? Diagnose(PodActor actor, PodInput.Exited exit) =>
        !monitor.IsReplaced() && HoldingOf(actor) is { } holding ? DiagnoseAsync(holding, exit) : null;

    // The scheduler learns of a failure with the node's next status. Until then it can bind a pod for the failed GPU,
    // typically the replacement of the evicted one, which would wait here while other nodes are free.
    private void EvictStranded(GpuReading reading, List<(PodActor Actor, GpuHolding Holding)> holders)
    {
        if (reading.Problem is not null || reading.Gpus.FirstOrDefault(gpu => gpu.HasFailed) is not { } failed) return;
        var held = holders.Where(one => one.Actor.State is { Stop: null }).SelectMany(one => one.Holding.Uuids);
        var freeCount = reading.Available.Select(gpu => gpu.Uuid).Except(held).Count();
        foreach (var actor in runner.Actors)
        {
            if (actor.State is not { IsOver: false, Stop: null } state) continue;
            if (state.Containers.Any(container => container.Phase == ContainerPhase.Running)) continue;
            if (!DeviceRequest.Of(actor.Pod).Any(NeedsMore) || HoldingOf(actor) is not null) continue;
            runner.Evict(actor, PodInput.Stop.GpuFailure($"{failed.Name} {failed.Fault}"));
        }

        bool NeedsMore(DeviceRequest request) =>
            request is { Resource: NodeTable.GpuName, Share: "" } && request.Count > freeCount;
    }

    private async Task<PodInput> DiagnoseAsync(GpuHolding holding, PodInput.Exited exit)
    {
        // The neighbor may have released its memory since.
        var before = monitor.Latest;
        var refresh = monitor.RefreshAsync(CancellationToken.None);
        await Task.WhenAny(refresh, Task.Delay(DiagnosisTimeout, time, tasks.Stopping));
        if ((FindSqueeze(holding, monitor.Latest) ?? FindSqueeze(holding, before)) is not { } cause) return exit;
        events.RecordEvent(holding.Pod, exit.Container, "Warning", "GpuMemoryTaken", cause);
        return exit with { Message = exit.Message is [_, ..] own ? own : cause };
    }

    private string? FindSqueeze(GpuHolding victim, GpuReading? reading)
    {
        if (reading is not { Problem: null }) return null;
        var causes =
            from gpu in victim.In(reading)
            where victim.IsSqueezedOn(gpu)
            from other in Holders().Select(one => one.Holding)
            where other.Pod.Metadata.Uid != victim.Pod.Metadata.Uid && other.ExceedsFractionOn(gpu)
            select $"Less than this pod's fraction of GPU memory was free: {other.NameFor(victim.Pod)} "
                + other.DescribeExcessOn(gpu);
        return causes.FirstOrDefault();
    }

    private List<(PodActor Actor, GpuHolding Holding)> Holders() =>
    [
        .. from actor in runner.Actors
           let holding = actor.State is { IsOver: false } ? HoldingOf(actor) : null
           where holding is not null
           select (actor, holding),
    ];

    private GpuHolding? HoldingOf(PodActor actor) =>
        DeviceRequest.Of(actor.Pod).Any() ? GpuHolding.Of(actor.Pod, DeviceAllocator.Load(data, actor.Uid)) : null;

    private void WarnOfFaults(GpuReading reading)
    {
        var faults = reading.Gpus.Where(gpu => gpu.Fault is not null)
            .Select(gpu => $"{gpu.Name} {gpu.Fault}").ToHashSet();
        foreach (var fault in faults.Except(_faults)) events.RecordNodeWarning("GpuWithdrawn", fault);
        _faults = faults;
    }

    private void Measure(PodActor actor, GpuHolding holding, GpuReading reading)
    {
        var now = time.GetUptime();
        if (!_trackers.TryGetValue(actor.Uid, out var tracker))
        {
            tracker = _trackers[actor.Uid] = new(now, wasIdle: GpuUse.ReasonOf(holding.Pod) == GpuUse.Idle);
        }

        var (report, warning) = tracker.Add(holding, reading, now);
        if (report is not null) _unwritten[actor.Uid] = (holding.Pod, report);
        if (warning is null) return;
        var container = holding.Pod.Spec.InitContainers.Length;
        events.RecordEvent(holding.Pod, container, "Warning", warning.Reason, warning.Advice);
    }

    private static GpuStatus StatusOf(Gpu gpu, GpuReading reading, List<(PodActor Actor, GpuHolding Holding)> holders)
    {
        var own = holders.Where(one => one.Holding.Uuids.Contains(gpu.Uuid)).Select(one => new GpuHolder(
            one.Actor.Uid, one.Holding.Part, one.Holding.UtilizationOn(gpu), one.Holding.UsedBytesOn(gpu)));
        return new(gpu.Uuid, gpu.Model, reading.Available.Contains(gpu), (gpu.BusyPercent ?? 0) / 100.0,
            gpu.UsedBytes, gpu.TotalBytes, [.. own]);
    }

    // A report that fails is dropped, since the next one replaces it.
    private async Task WriteAsync(CancellationToken stopping)
    {
        foreach (var uid in _unwritten.Keys)
        {
            if (!_unwritten.TryRemove(uid, out var entry)) continue;
            if (PatchOf(entry.Pod, entry.Verdict) is not { } patch) continue;
            var key = new ResourceKey(Pod.Resource, entry.Pod.Metadata.Namespace, entry.Pod.Metadata.Name);
            var body = Encoding.UTF8.GetBytes(patch.ToJsonString());
            try
            {
                await client.PatchAsync(key, "status", PatchKind.StrategicMerge, body, WriteQuery.Default, stopping);
            }
            catch (ApiException rejection) when (rejection.Status.Code is 404 or 409 or 422)
            {
                // The pod was deleted, or replaced under its name.
            }
        }
    }

    /// <returns>Null if the pod has that condition.</returns>
    private JsonObject? PatchOf(Pod pod, GpuVerdict? verdict)
    {
        var known = pod.Status.Conditions.Find(GpuUse.ConditionType);
        var reason = verdict?.Reason ?? "NotMeasured";
        var message = verdict?.Use.Message ?? "the node cannot read its GPUs";
        if (known?.Reason == reason && known.Message == message) return null;
        var condition = new JsonObject
        {
            ["type"] = GpuUse.ConditionType,
            ["status"] = verdict is null ? "Unknown" : "True",
            ["reason"] = reason,
            ["message"] = message,
        };
        if (known?.Reason != reason) condition["lastTransitionTime"] = Timestamps.Format(time.GetUtcNow());
        return new()
        {
            ["metadata"] = new JsonObject { ["uid"] = pod.Metadata.Uid },
            ["status"] = new JsonObject { ["conditions"] = new JsonArray(condition) },
        };
    }
}
