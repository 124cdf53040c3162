using System.Globalization;
using System.Text;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Mesos.Tasks;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Worlds;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>Reads every change of the store and checks the invariants after each.</summary>
internal sealed class ObjectLedger
{
    private const string ScheduledAnnotation = "batch.kubernetes.io/cronjob-scheduled-timestamp";
    private const string TrackingFinalizer = "batch.kubernetes.io/job-tracking";
    private const string IndexAnnotation = "batch.kubernetes.io/job-completion-index";

    private readonly Dictionary<string, Pod> _pods = [];

    // Pods bound while two schedulers both acted as the leader, unaware of each other.
    private readonly HashSet<string> _boundByTwo = [];
    // The names of the offers that were made during such a time, and the IDs of all tasks that were launched.
    private readonly HashSet<string> _offeredByTwo = [];
    private readonly HashSet<string> _launched = [];
    private readonly HashSet<(string Job, string Index)> _succeeded = [];
    // For non-indexed Jobs, by UID: the required completions, and the successes counted.
    private readonly Dictionary<string, int> _completions = [];
    private readonly Dictionary<string, int> _counted = [];

    // The UIDs of pods that a Job counted as failed while they were terminating. A later success does not count.
    private readonly HashSet<string> _countedAsFailed = [];
    private readonly HashSet<string> _countedAsSucceeded = [];
    private readonly HashSet<(string CronJob, string Slot)> _started = [];

    // The UIDs of the guarded service's pods that have been ready and were not evicted while ready.
    private readonly HashSet<string> _guarded = [];
    private readonly string _podPrefix = Encoding.UTF8.GetString(ObjectKeys.Prefix(Pod.Resource, null));
    private readonly string _nodePrefix = Encoding.UTF8.GetString(ObjectKeys.Prefix(Node.Resource, null));
    private readonly string _offerPrefix = Encoding.UTF8.GetString(ObjectKeys.Prefix(Offer.Resource, null));
    private readonly string _jobPrefix = Encoding.UTF8.GetString(ObjectKeys.Prefix(Job.Resource, null));
    private readonly string _runPrefix = Encoding.UTF8.GetString(ObjectKeys.Prefix(WorkflowRun.Resource, null));
    private readonly string _gangPrefix =
        Encoding.UTF8.GetString(ObjectKeys.Prefix(PodGroup.Resource, GpuTenant.GangNamespace));
    private readonly IdentityLedger _identities = new();
    private Revision _read;
    private Fingerprint _fingerprint;

    /// <summary>A fingerprint that is equal for two runs with the same writes in the same order.</summary>
    public ulong RunFingerprint => _fingerprint.Value;

    public WorkflowLedger Workflows { get; } = new();

    public GangLedger Gangs { get; } = new();

    public int WriteCount { get; private set; }

    /// <summary>True while a deposed leader has not yet noticed the new one.</summary>
    public bool HasTwoLeaders { get; set; }

    /// <summary>The writes since <see cref="ClearWritten"/>, in order.</summary>
    public List<string> Written { get; } = [];

    /// <summary>Whether one of <see cref="Written"/> is about the move of a replica.</summary>
    public bool HasReplicaMove { get; private set; }

    public void ClearWritten()
    {
        Written.Clear();
        HasReplicaMove = false;
    }

    public void Read(StoreView view)
    {
        while (_read < view.Revision)
        {
            if (view.ReadChanges(_read, 1_000) is not ChangesOutcome.Read read)
            {
                throw new InvalidOperationException("history was lost");
            }

            foreach (var change in read.Changes) Check(change);
            _read = read.Through;
        }
    }

    private static string StateOf(Pod pod) =>
        $": {pod.Status.Phase}{(pod.IsReady ? ", ready" : "")}{(pod.Metadata.IsBeingDeleted ? ", being deleted" : "")}"
        + (pod.IsBound ? $", on {pod.Spec.NodeName}" : "");

    // These are the reasons of a moving pod's condition and of the scheduler's events about it.
    private static bool IsAboutMove(ReadOnlySpan<byte> json) =>
        json.IndexOf("\"Rebalancing\""u8) >= 0 || json.IndexOf("\"NotRebalanced\""u8) >= 0;

    private static string SlotOf(Job job) => job.Metadata.Annotations?.GetValueOrDefault(ScheduledAnnotation) ?? "";

    private static int AmountOf(Pod pod, string resource, int unit = 1) => pod.Spec.Containers
        .Select(container => container.Resources?.Requests?.GetValueOrDefault(resource) ?? "0")
        .Sum(text => int.Parse(text.TrimEnd('m'), CultureInfo.InvariantCulture) * (text.EndsWith('m') ? 1 : unit));

    private void Check(Change change)
    {
        WriteCount++;
        _fingerprint.Add(change.Key.Span);
        if (change.Current is { } current)
        {
            _fingerprint.Add(current.Value.Span);
            HasReplicaMove |= IsAboutMove(current.Value.Span);
        }

        var key = Encoding.UTF8.GetString(change.Key.Span);
        Written.Add($"{(change.Current is null ? "deleted" : change.Previous is null ? "created" : "changed")} {key}");
        if (HasTwoLeaders && change.Previous is null && key.StartsWith(_offerPrefix, StringComparison.Ordinal))
        {
            _offeredByTwo.Add(ObjectKeys.NameOf(Offer.Resource, change.Key.Span).Name);
        }

        if (key.StartsWith(_nodePrefix, StringComparison.Ordinal))
        {
            var isReady = change.Current is { } node && StoredObjects.ToObject(Node.Resource, node).As<Node>().IsReady;
            Workflows.Outcomes.ObserveNode(ObjectKeys.NameOf(Node.Resource, change.Key.Span).Name, isReady);
        }

        if (key.StartsWith(_podPrefix, StringComparison.Ordinal))
        {
            CheckPod(key, change);
            if (_pods.GetValueOrDefault(key) is { } pod) Written[^1] += StateOf(pod);
        }

        if (key.StartsWith(_gangPrefix, StringComparison.Ordinal) && change is { Previous: null, Current: { } made })
        {
            var group = StoredObjects.ToObject(PodGroup.Resource, made).As<PodGroup>();
            Gangs.Add(group.Metadata.Name, group.Spec.MinCount);
        }

        if (key.StartsWith(_jobPrefix, StringComparison.Ordinal) && change.Current is { } job)
        {
            if (change.Previous is null) CheckJob(job);
            else CheckSuccesses(job);
            Workflows.Check(StoredObjects.ToObject(Job.Resource, job).As<Job>(), isNew: change.Previous is null);
        }

        if (key.StartsWith(_runPrefix, StringComparison.Ordinal) && change.Current is { } run)
        {
            Workflows.Check(
                StoredObjects.ToObject(WorkflowRun.Resource, run).As<WorkflowRun>(), isNew: change.Previous is null);
        }
    }

    private void CheckSuccesses(Record changed)
    {
        var job = StoredObjects.ToObject(Job.Resource, changed).As<Job>();
        if (!_completions.ContainsKey(job.Metadata.Uid)) return;
        _countedAsFailed.UnionWith(job.Status.UncountedTerminatedPods?.Failed ?? []);
        _countedAsSucceeded.UnionWith(job.Status.UncountedTerminatedPods?.Succeeded ?? []);
        var counted = _counted.GetValueOrDefault(job.Metadata.Uid);
        Guarantee.That(
            job.Status.Succeeded <= counted, (job, counted),
            static at => $"job {at.job.Metadata.Name} reports {at.job.Status.Succeeded} succeeded pods, and it"
                + $" has released {at.counted}");
    }

    private void CheckJob(Record made)
    {
        var job = StoredObjects.ToObject(Job.Resource, made).As<Job>();
        if (job.Spec is { IsIndexed: false, Completions: { } wanted }) _completions[job.Metadata.Uid] = wanted;
        if (job.Metadata.ControllerRef is not { Kind: "CronJob" } owner) return;
        Guarantee.That(
            _started.Add((owner.Uid, SlotOf(job))), job,
            static job => $"cron job {job.Metadata.ControllerRef!.Name} runs {SlotOf(job)} twice");
    }

    private void CheckPod(string key, Change change)
    {
        _pods.Remove(key, out var before);
        if (change.Current is not { } current)
        {
            if (before is null) return;
            Workflows.Outcomes.ObservePod(before, isRemoved: true);
            Gangs.Observe(before, isRemoved: true);
            // The pod was terminating and only waited for its finalizer.
            CountRelease(before);
            return;
        }

        var pod = StoredObjects.ToObject(Pod.Resource, current).As<Pod>();
        Workflows.Outcomes.ObservePod(pod, isRemoved: false);
        Gangs.Observe(pod, isRemoved: false);
        _identities.Observe(pod);
        var offer = pod.Metadata.Annotations?.GetValueOrDefault(Offer.Annotation);
        if (pod.IsBound && before?.IsBound != true && (offer is null ? HasTwoLeaders : _offeredByTwo.Contains(offer)))
        {
            _boundByTwo.Add(pod.Metadata.Uid);
        }

        foreach (var task in before is null ? MesosTask.In(pod) : [])
        {
            Guarantee.That(_launched.Add(task.Id), task, static task => $"{task.Id} starts twice");
        }

        var index = pod.Metadata.Annotations?.GetValueOrDefault(IndexAnnotation);
        if (index is not null && pod.Metadata.ControllerRef is { } job)
        {
            Guarantee.That(
                change.Previous is not null || !_succeeded.Contains((job.Uid, index)), pod,
                pod => $"index {index} of job {job.Name} has succeeded, and runs again as {pod.Metadata.Name}");
            Guarantee.That(
                !pod.IsAlive || !_pods.Values.Any(other => other.IsAlive && other.Metadata.ControllerRef?.Uid == job.Uid
                    && other.Metadata.Annotations?.GetValueOrDefault(IndexAnnotation) == index),
                pod, pod => $"index {index} of job {job.Name} runs twice at once; the second is {pod.Metadata.Name}");
            // A pod that the Job released before it finished was counted as failed, so its success does not count. The
            // same may apply to a terminating pod, which the Job replaces as soon as it sees the deletion.
            if (pod.Status.Phase == "Succeeded" && IsTracked(pod) && !pod.Metadata.IsBeingDeleted)
            {
                _succeeded.Add((job.Uid, index));
            }

            // A member that is stopped with its gang before its Job has counted it runs again, however it has exited.
            if (GangStop.Includes(pod) && IsTracked(pod)) _succeeded.Remove((job.Uid, index));
        }

        if (pod.Metadata.ControllerRef is { } owner && _completions.TryGetValue(owner.Uid, out var wanted))
        {
            CheckCount(pod, before, owner, wanted);
        }

        // A queue in the highest tier is entitled to its full demand.
        Guarantee.That(
            pod.Metadata.Namespace != Tenant.Important || pod.Status.Conditions.Find("DisruptionTarget")?.Message?
                .Contains("of queue", StringComparison.Ordinal) != true,
            pod, static pod => $"pod {pod.Metadata.Name} of production is stopped for another queue");
        if (pod.Metadata.Labels?.GetValueOrDefault("app") == Tenant.Guarded) CheckBudget(pod, before);
        _pods[key] = pod;
        BorrowerCheck.Check(pod, before, _pods.Values.Where(other => !_boundByTwo.Contains(other.Metadata.Uid)));
        if (pod.IsBound && !pod.IsFinished) CheckCapacity(pod.Spec.NodeName!);
        if (before is null && pod.Metadata.Namespace == GpuTenant.QuotaNamespace) CheckQuota();
    }

    private void CheckQuota()
    {
        var used = _pods.Values.Where(pod => pod.Metadata.Namespace == GpuTenant.QuotaNamespace && pod.IsAlive)
            .Sum(pod => AmountOf(pod, GpuTenant.Gpu));
        Guarantee.That(used <= GpuTenant.QuotaGpus, used,
            static used => $"a quota of {GpuTenant.QuotaGpus} GPUs admits pods with {used}");
    }

    // A pod that was lost in another way still counts, because the disruption controller may not have seen that yet.
    private void CheckBudget(Pod pod, Pod? before)
    {
        if (pod is { IsReady: true, IsAlive: true }) _guarded.Add(pod.Metadata.Uid);
        if (before is not { IsReady: true, IsAlive: true }
            || pod.Status.Conditions.Find("DisruptionTarget")?.Reason != "EvictionByEvictionAPI") return;
        _guarded.Remove(pod.Metadata.Uid);
        Guarantee.That(_guarded.Count >= Tenant.GuardedMin, pod,
            static pod => $"pod {pod.Metadata.Name} is evicted, and its budget has too few left");
    }

    // A success is counted when the Job's finalizer is removed from a succeeded pod.
    private void CheckCount(Pod pod, Pod? before, OwnerReference job, int wanted)
    {
        var counted = _counted.GetValueOrDefault(job.Uid);
        if (before is null)
        {
            var others = _pods.Values.Count(other => other.IsAlive && other.Metadata.ControllerRef?.Uid == job.Uid);
            Guarantee.That(
                counted + others < wanted, (pod, job, counted, others, wanted),
                static at => $"job {at.job.Name} wants {at.wanted} successes, has {at.counted} and {at.others} pods at"
                    + $" work, and starts {at.pod.Metadata.Name} besides");
        }
        else if (!IsTracked(pod))
        {
            CountRelease(before);
        }
    }

    private void CountRelease(Pod pod)
    {
        if (pod.Status.Phase != "Succeeded" || !IsTracked(pod) || pod.Metadata.ControllerRef is not { } job) return;
        if (_countedAsFailed.Contains(pod.Metadata.Uid)) return;

        // A pod that was stopped for another may run again, however it has exited.
        var wasStopped = pod.Metadata.IsBeingDeleted && pod.Status.Conditions.IsTrue("DisruptionTarget");
        if (wasStopped && !_countedAsSucceeded.Contains(pod.Metadata.Uid)) return;
        _counted[job.Uid] = _counted.GetValueOrDefault(job.Uid) + 1;
    }

    private static bool IsTracked(Pod pod) => pod.Metadata.Finalizers?.Contains(TrackingFinalizer) == true;

    private void CheckCapacity(string node)
    {
        var used = 0;
        var gpuCount = 0;
        foreach (var pod in _pods.Values)
        {
            if (pod.Spec.NodeName != node || pod.IsFinished || _boundByTwo.Contains(pod.Metadata.Uid)) continue;
            if (!Reclaiming.IsRevocable(pod)) used += AmountOf(pod, "cpu", unit: 1_000);
            gpuCount += AmountOf(pod, GpuTenant.Gpu);
        }

        Guarantee.That(
            gpuCount <= SimulatedHost.GpuCount, (node, gpuCount),
            static at => $"node {at.node} has {SimulatedHost.GpuCount} GPUs, and pods with {at.gpuCount}");
        Guarantee.That(
            used <= SimulatedHost.Capacity, (node, used),
            static at => $"node {at.node} has {SimulatedHost.Capacity}m of CPU, and pods of {at.used}m");
    }
}
