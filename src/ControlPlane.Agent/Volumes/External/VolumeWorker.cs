using System.Collections.Concurrent;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>What all volume workers share.</summary>
/// <param name="RefreshInterval">The time between checks for expansion, republishing and statistics.</param>
internal sealed record VolumeContext(
    KubeletDirectory Kubelet, ISourceReader Sources, IPodEventRecorder Events, TimeSpan RefreshInterval,
    TimeProvider Time, ILogger Logger);

/// <summary>
/// Mounts one volume for the pods that ask for it, and unmounts it when they have terminated. Pod workers never wait
/// for it, so a driver or a file server that hangs delays only this volume's pods.
/// </summary>
internal sealed class VolumeWorker(MountJournal journal, IMounter mounter, VolumeContext context)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    // How long a file system that has responded counts as responsive.
    private static readonly TimeSpan ProbeLifetime = TimeSpan.FromSeconds(30);
    private static readonly Backoff Retries = new(TimeSpan.FromMilliseconds(500), TimeSpan.FromSeconds(30), 0);

    // A wait that lasts longer is reported in an event.
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(10);

    // By target path. Mounts survive a restart of the agent, but not of the host.
    private readonly ConcurrentDictionary<string, Consumer> _consumers = new(journal.Record.Publications.ToDictionary(
        one => one.Target, one => new Consumer(one) { IsReady = one.BootId == Boot.Id }));

    // One pending signal suffices, since each round reads all consumers.
    private readonly Signal _wake = new();

    private readonly Retry _release = new();
    private readonly Retry _check = new();

    // Set when the attachment is lost. Nothing is mounted again until all old mounts are gone.
    private volatile bool _isDetached;

    /// <summary>Whether nothing is wanted and nothing is left to undo, so that the worker can exit.</summary>
    public bool IsIdle => _consumers.IsEmpty && journal.Record is { IsInUse: false, StagingPath: null };

    public IEnumerable<VolumeUsage> Usage => _consumers.Values.Select(one => one.Usage).OfType<VolumeUsage>();

    private TimeSpan Now => context.Time.GetUptime();

    public bool Serves(string podUid) => _consumers.Values.Any(one => one.Publication.PodUid == podUid);

    private void Wake() => _wake.Set();

    /// <inheritdoc cref="ExternalVolumes.Require"/>
    public string Require(MountRequest request)
    {
        var target = request.TargetIn(context.Kubelet);
        var name = request.Volume.Name;
        var consumer = _consumers.GetOrAdd(target, _ => new(new Publication(request.Pod.Metadata.Uid, name, target)));
        if (consumer.IsReady && !_isDetached && Responds(consumer))
        {
            consumer.WaitsSince = null;
            return target;
        }

        consumer.Request = request;
        if (consumer.WaitsSince is null) Wake();
        consumer.WaitsSince ??= Now;
        if (consumer.Error is { } error) throw new VolumeMountException(name, error);
        var waiting = WaitingReasonOf(consumer);
        throw Now - consumer.WaitsSince > QuietWait
            ? new VolumeMountException(name, waiting) : new VolumePendingException($"volume \"{name}\": {waiting}");
    }

    /// <summary>Waits for a request or the next poll. Nothing signals that a pod has terminated.</summary>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        await using var timer = context.Time.CreateTimer(_ => Wake(), null, PollInterval, Timeout.InfiniteTimeSpan);
        await _wake.WaitAsync(cancellationToken);
    }

    /// <summary>Runs one round. Not reentrant.</summary>
    /// <param name="knowsAllPods">Whether a pod that the runner does not track is known to be gone.</param>
    public async Task SyncAsync(PodRunner pods, bool knowsAllPods, CancellationToken cancellationToken)
    {
        var all = _consumers.Values.Select(one => (Consumer: one, Actor: pods.Find(one.Publication.PodUid))).ToList();
        if (!_isDetached && all.Exists(one => IsDue(one.Consumer)))
        {
            await TryAsync(_check, null, "FailedAttachmentCheck",
                async () => _isDetached = await mounter.IsDetachedAsync(cancellationToken), cancellationToken);
        }

        foreach (var (consumer, actor) in all)
        {
            // Before the first list, an unknown pod may still be running with this mount.
            if (actor is null ? knowsAllPods : actor.State is { IsOver: true })
            {
                await TryAsync(consumer.TearDown, actor?.Pod, "FailedUnMount",
                    () => RemoveAsync(consumer, actor?.Pod, cancellationToken), cancellationToken);
            }
            else if (_isDetached && actor is not null && journal.Find(consumer.Publication.Target) is not null)
            {
                // Another node may be writing to the volume, so there is no grace period.
                pods.Evict(actor, StopCause.DiskShort,
                    $"Volume \"{consumer.Publication.VolumeName}\" was detached while the node was out of service.");
            }
        }

        if (journal.Record.Publications.IsEmpty && (_isDetached || _consumers.IsEmpty))
        {
            await TryAsync(_release, null, "FailedUnMount", () => ReleaseAsync(cancellationToken), cancellationToken);
        }

        foreach (var (consumer, actor) in all)
        {
            if (_isDetached || !IsDue(consumer) || actor?.State is not { IsOver: false, Stop: null }) continue;
            if (!consumer.IsReady)
            {
                // The pod's worker reports the error, at its next attempt to start the container.
                await TryAsync(consumer.SetUp, null, "FailedMount", () => SetUpAsync(consumer, cancellationToken),
                    cancellationToken);
                continue;
            }

            // The last measurement may hang. It only reads, so nothing waits for it.
            consumer.RefreshAt = Now + context.RefreshInterval;
            if (consumer.Measuring.IsCompleted)
            {
                consumer.Measuring = TryAsync(new(), null, "FailedVolumeStats",
                    () => MeasureAsync(consumer, actor.Pod, cancellationToken), cancellationToken);
            }

            await TryAsync(consumer.Refresh, actor.Pod, "FailedVolumeUpdate",
                () => RefreshAsync(consumer.Publication, actor.Pod, cancellationToken), cancellationToken);
        }
    }

    private static Volume VolumeOf(Publication publication, Pod pod) =>
        pod.Spec.Volumes.First(volume => volume.Name == publication.VolumeName);

    private string WaitingReasonOf(Consumer consumer)
    {
        if (_isDetached) return "waiting for the mounts from before it was detached to be removed";
        if (consumer.IsReady) return "waiting for its file system to respond";
        return journal.Record is { IsInUse: true, AttachmentUid: null }
            ? "waiting for it to be attached; see kubectl get volumeattachments"
            : $"waiting for {journal.Record.Driver ?? "mount.nfs"} to mount it";
    }

    private bool IsDue(Consumer consumer) =>
        consumer.IsReady ? Now >= consumer.RefreshAt : consumer.Request is not null && Now >= consumer.SetUp.NotBefore;

    // A container start accesses the volume on one of the few pod workers, so test it on another thread first.
    private bool Responds(Consumer consumer)
    {
        var target = consumer.Publication.Target;
        if (consumer.Probe is { IsCompleted: false }) return false;

        // The mount is lost. Set it up again, or the container would write to the empty directory beneath it.
        if (journal.Find(target) is { IsMountPoint: true } && !MountPaths.IsMounted(target))
        {
            return consumer.IsReady = false;
        }

        if (context.Time.GetElapsedTime(consumer.RespondedAt) < ProbeLifetime && consumer.RespondedAt != 0) return true;
        consumer.Probe = MountPaths.RunBlockingAsync(
            () =>
            {
                // statfs always reaches the server, while stat may be cached.
                _ = MountTable.RestrictionsOf(target);
                if (Path.Exists(target)) consumer.RespondedAt = context.Time.GetTimestamp();
                else consumer.IsReady = false;
            },
            CancellationToken.None);
        return false;
    }

    private async Task SetUpAsync(Consumer consumer, CancellationToken cancellationToken)
    {
        var request = consumer.Request!;
        var publication = consumer.Publication with { BootId = null };
        context.Kubelet.MakeShared();
        if (!await mounter.SetUpAsync(request, publication, cancellationToken)) return;
        var isMounted = MountPaths.IsMounted(publication.Target);

        // Without propagation, the driver's call succeeds, but its mount stays inside its own container.
        if (!isMounted && !Path.Exists(publication.Target))
        {
            throw new IOException($"the driver did not create {publication.Target}; its pod must mount "
                + $"{context.Kubelet.Root} at that path, with mountPropagation: Bidirectional");
        }

        // The built-in runtime has no device cgroup, and a tenant's file server could offer a node for the host's disk.
        await MountPaths.RunBlockingAsync(
            () =>
            {
                if (request.IsBlock || !MountTable.IsMountPoint(publication.Target)) return;
                MountTable.ForbidDevices(publication.Target);
            },
            cancellationToken);
        journal.Save(publication with { BootId = Boot.Id, IsMountPoint = isMounted });
        consumer.RefreshAt = Now + context.RefreshInterval;
        consumer.IsReady = true;
    }

    // The last pod gets the error of the first attempt to release the volume, but does not wait for the retries.
    private async Task RemoveAsync(Consumer consumer, Pod? pod, CancellationToken cancellationToken)
    {
        var target = consumer.Publication.Target;
        consumer.IsReady = false;
        consumer.Request = null;
        if (journal.Find(target) is { } published)
        {
            await mounter.TearDownAsync(target, cancellationToken);
            MountPaths.Remove(target);
            journal.Save(journal.Record with { Publications = journal.Record.Publications.Remove(published) });
        }

        if (_consumers.Count == 1)
        {
            await TryAsync(_release, pod, "FailedUnMount", () => ReleaseAsync(cancellationToken), cancellationToken);
        }

        _consumers.TryRemove(target, out _);
    }

    private async Task ReleaseAsync(CancellationToken cancellationToken)
    {
        await mounter.ReleaseAsync(cancellationToken);
        _isDetached = false;
    }

    private async Task RefreshAsync(Publication publication, Pod pod, CancellationToken cancellationToken)
    {
        if (journal.Record.Driver is null) return;
        var volume = VolumeOf(publication, pod);
        var persistent = volume.ClaimNameIn(pod.Metadata.Name) is { } claim
            ? await context.Sources.VolumeAsync(pod, claim, cancellationToken) : null;
        var request = new MountRequest(pod, volume, persistent);

        // The claim is now bound to another volume, whose size and secrets do not apply to this one.
        if (request.Key != journal.Record.Key) return;
        await mounter.RefreshAsync(request, publication.Target, cancellationToken);
    }

    private async Task MeasureAsync(Consumer consumer, Pod pod, CancellationToken cancellationToken)
    {
        if (await mounter.MeasureAsync(consumer.Publication.Target, cancellationToken) is not { } usage) return;
        consumer.Usage = usage with
        {
            PodUid = pod.Metadata.Uid,
            Name = consumer.Publication.VolumeName,
            Claim = VolumeOf(consumer.Publication, pod).ClaimNameIn(pod.Metadata.Name),
        };
    }

    /// <param name="pod">The pod that gets an event about a failure, or null to only log it.</param>
    private async Task TryAsync(
        Retry retry, Pod? pod, string reason, Func<Task> step, CancellationToken cancellationToken)
    {
        if (Now < retry.NotBefore) return;
        try
        {
            await step();
            retry.FailureCount = 0;
            retry.Error = null;
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            var message = $"volume {journal.Record.Key}: {failure.Message}";

            // Log only a new error, because a step is retried for as long as the pod exists.
            if (failure.Message != retry.Error) context.Logger.LogWarning("{Reason}: {Message}", reason, message);
            retry.NotBefore = Now + Retries.After(++retry.FailureCount, 0);
            retry.Error = failure.Message;
            if (pod is null) return;
            context.Events.RecordEvent(pod, pod.Spec.InitContainers.Length, "Warning", reason, message);
        }
    }

    /// <summary>The backoff of one step. Each step has its own, so that one that fails delays no other.</summary>
    private sealed class Retry
    {
        public int FailureCount { get; set; }

        public TimeSpan NotBefore { get; set; }

        public string? Error { get; set; }
    }

    /// <summary>One pod's use of the volume. That pod's worker and the volume's worker both access it.</summary>
    private sealed class Consumer(Publication publication)
    {
        private volatile bool _isReady;

        public Publication Publication => publication;

        /// <summary>Null until a container needs the volume.</summary>
        public MountRequest? Request { get; set; }

        public bool IsReady { get => _isReady; set => _isReady = value; }

        public string? Error => IsReady ? null : SetUp.Error;

        public Retry SetUp { get; } = new();

        public Retry Refresh { get; } = new();

        public Retry TearDown { get; } = new();

        public TimeSpan? WaitsSince { get; set; }

        public TimeSpan RefreshAt { get; set; }

        public Task? Probe { get; set; }

        public long RespondedAt { get; set; }

        public Task Measuring { get; set; } = Task.CompletedTask;

        public VolumeUsage? Usage { get; set; }
    }
}
