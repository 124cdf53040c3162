using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// Counts a Job's pods exactly once. A finished pod passes through three states: tracked (the finalizer keeps it in the
/// store), uncounted (its UID is listed in the status, so the finalizer can be removed) and counted (the finalizer is
/// removed, so the UID can be folded into the counter). Each transition is safe against a controller crash.
/// </summary>
internal sealed class JobPodCounts
{
    // Bounds the size of the status. The remaining pods are handled in the next sync.
    private const int UncountedMax = 500;

    private readonly Job _job;
    private readonly IReadOnlyList<Pod> _pods;
    private readonly List<string> _uncountedSucceeded = [];
    private readonly List<string> _uncountedFailed = [];

    private JobPodCounts(Job job, IReadOnlyList<Pod> pods, bool countsTerminating)
    {
        _job = job;
        _pods = pods;
        Active = [.. pods.Where(pod => pod.IsAlive)];
        Terminating = [.. pods.Where(pod => pod.Metadata.IsBeingDeleted && !pod.IsFinished)];
        CountedSucceeded = job.Status.Succeeded;
        CountedFailed = job.Status.Failed;
        CountReleased();
        CollectUncounted(countsTerminating);
        CountIndexes(countsTerminating);
    }

    public static JobPodCounts Of(Job job, IReadOnlyList<Pod> pods, bool countsTerminating) =>
        new(job, pods, countsTerminating);

    /// <summary>The pods that are neither finished nor terminating.</summary>
    public IReadOnlyList<Pod> Active { get; }

    /// <summary>The pods that are being deleted and have not finished.</summary>
    public IReadOnlyList<Pod> Terminating { get; }

    /// <summary>The value of <c>status.succeeded</c> after this sync.</summary>
    public int CountedSucceeded { get; private set; }

    /// <summary>The value of <c>status.failed</c> after this sync.</summary>
    public int CountedFailed { get; private set; }

    /// <summary>The total number of successes, counted and uncounted.</summary>
    public int Succeeded => CountedSucceeded + _uncountedSucceeded.Count;

    /// <summary>The total number of failures, counted and uncounted.</summary>
    public int Failed => CountedFailed + _uncountedFailed.Count;

    /// <summary>The indexes that succeeded. Empty if the Job is not indexed.</summary>
    public IndexSet Completed { get; private set; } = IndexSet.Empty;

    /// <summary>The indexes that failed permanently. Empty unless failures are counted per index.</summary>
    public IndexSet FailedIndexes { get; private set; } = IndexSet.Empty;

    /// <summary>
    /// The failed pod with the highest failure count for each index. It must be kept until a replacement inherits the
    /// count.
    /// </summary>
    public IReadOnlyDictionary<int, Pod> LastFailedOfIndex { get; private set; } = new Dictionary<int, Pod>();

    public bool IsAllCounted => _uncountedSucceeded.Count == 0 && _uncountedFailed.Count == 0;

    public UncountedTerminatedPods Uncounted =>
        new() { Succeeded = [.. _uncountedSucceeded], Failed = [.. _uncountedFailed] };

    /// <summary>Returns whether the pod failure policy ignores the pod's failure.</summary>
    public bool IsIgnored(Pod pod) => PodFailureRules.Evaluate(_job.Spec, pod).Action == "Ignore";

    /// <summary>Counts pods that are being terminated as failed, regardless of their status.</summary>
    public void CountAsFailed(IEnumerable<Pod> pods)
    {
        foreach (var pod in pods)
        {
            if (JobPods.IsTracked(pod) && !_uncountedFailed.Contains(pod.Metadata.Uid))
            {
                _uncountedFailed.Add(pod.Metadata.Uid);
            }
        }
    }

    /// <summary>Returns the tracked pods whose finalizer can be removed once this sync's status is written.</summary>
    /// <param name="isFinishing">
    /// Whether the Job is finishing, in which case terminating pods that do not count are released too.
    /// </param>
    public IEnumerable<Pod> Releasable(bool isFinishing)
    {
        var uncounted = new HashSet<string>(_uncountedSucceeded.Concat(_uncountedFailed));
        foreach (var pod in _pods)
        {
            if (!JobPods.IsTracked(pod)) continue;
            if (!isFinishing && CarriesCount(pod)) continue;
            if (uncounted.Contains(pod.Metadata.Uid) || IsUncountable(pod, isFinishing)) yield return pod;
        }
    }

    private bool IsUncountable(Pod pod, bool isFinishing) => pod.Status.Phase switch
    {
        // An indexed success is counted by its index, and not at all if the index is invalid.
        PodPhase.Succeeded => _job.Spec.IsIndexed,
        PodPhase.Failed => IsIgnored(pod),
        _ => isFinishing && pod.Metadata.IsBeingDeleted,
    };

    private bool CarriesCount(Pod pod) =>
        JobMarkers.IndexOf(pod) is { } index
        && LastFailedOfIndex.TryGetValue(index, out var last) && last.Metadata.Uid == pod.Metadata.Uid
        && !FailedIndexes.Contains(index) && !Completed.Contains(index)
        && !_pods.Any(other => JobMarkers.IndexOf(other) == index && Attempt(other) > Attempt(pod));

    private void CountReleased()
    {
        var tracked = new HashSet<string>(_pods.Where(JobPods.IsTracked).Select(pod => pod.Metadata.Uid));
        foreach (var uid in _job.Status.UncountedTerminatedPods?.Succeeded ?? [])
        {
            if (tracked.Contains(uid)) _uncountedSucceeded.Add(uid);
            else CountedSucceeded++;
        }

        foreach (var uid in _job.Status.UncountedTerminatedPods?.Failed ?? [])
        {
            if (tracked.Contains(uid)) _uncountedFailed.Add(uid);
            else CountedFailed++;
        }
    }

    private void CollectUncounted(bool countsTerminating)
    {
        var known = new HashSet<string>(_uncountedSucceeded.Concat(_uncountedFailed));
        foreach (var pod in _pods)
        {
            if (known.Count >= UncountedMax) return;
            if (!JobPods.IsTracked(pod) || known.Contains(pod.Metadata.Uid)) continue;
            if (pod.Status.Phase == PodPhase.Succeeded)
            {
                if (_job.Spec.IsIndexed) continue;
                _uncountedSucceeded.Add(pod.Metadata.Uid);
            }
            else if (HasFailed(pod, countsTerminating) && !IsIgnored(pod))
            {
                _uncountedFailed.Add(pod.Metadata.Uid);
            }
            else
            {
                continue;
            }

            known.Add(pod.Metadata.Uid);
        }
    }

    private void CountIndexes(bool countsTerminating)
    {
        if (!_job.Spec.IsIndexed) return;
        var completions = _job.Spec.Completions ?? 0;
        // Skip pods without the finalizer. They are either in the status already or were counted as failed while
        // terminating. In the latter case a replacement owns the index, and a late success must not complete it.
        var succeeded = _pods.Where(pod => pod.Status.Phase == PodPhase.Succeeded && JobPods.IsTracked(pod))
            .Select(JobMarkers.IndexOf);
        Completed = IndexSet.Parse(_job.Status.CompletedIndexes, completions)
            .Union(JobMarkers.SkippedBy(_job))
            .Union(IndexSet.From(succeeded.OfType<int>(), completions));
        CountedSucceeded = Completed.Count;
        if (_job.Spec.BackoffLimitPerIndex is not { } limit) return;

        var failed = _pods.Where(pod => HasFailed(pod, countsTerminating) && JobMarkers.IndexOf(pod) is not null)
            .ToList();
        var lost = failed.Where(pod => JobPods.IsTracked(pod) && IsLastAttempt(pod, limit)).Select(JobMarkers.IndexOf);
        FailedIndexes = IndexSet.Parse(_job.Status.FailedIndexes, completions)
            .Union(IndexSet.From(lost.OfType<int>(), completions));
        LastFailedOfIndex = failed.GroupBy(pod => JobMarkers.IndexOf(pod)!.Value)
            .ToDictionary(group => group.Key, group => group.MaxBy(Attempt)!);
    }

    private bool IsLastAttempt(Pod pod, int limit) =>
        PodFailureRules.Evaluate(_job.Spec, pod).Action switch
        {
            "FailIndex" => true,
            "Ignore" => false,
            _ => JobPods.FailureCountOf(pod) >= limit,
        };

    private static int Attempt(Pod pod) => JobPods.FailureCountOf(pod) + JobPods.IgnoredFailureCountOf(pod);

    private static bool HasFailed(Pod pod, bool countsTerminating) =>
        pod.Status.Phase == PodPhase.Failed || countsTerminating && pod.Metadata.IsBeingDeleted
            && pod.Status.Phase != PodPhase.Succeeded;
}
