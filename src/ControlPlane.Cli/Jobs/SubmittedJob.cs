using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Cli.Jobs;

/// <summary>What one <c>job run</c> has started: a Job and its retries.</summary>
/// <param name="Attempts">Oldest first, and not empty.</param>
/// <param name="Pods">Those of the latest attempt.</param>
internal sealed record SubmittedJob(string Name, IReadOnlyList<Job> Attempts, IReadOnlyList<Pod> Pods)
{
    /// <summary>Bounds the work on sets of indexes.</summary>
    public const int IndexesMax = 100_000;

    public Job Latest => Attempts[^1];

    public string? User => Latest.Metadata.Annotations?.GetValueOrDefault(Queue.SubmitterAnnotation);

    public bool IsGang => Latest.Spec.Template.Spec.SchedulingGroup is not null;

    public bool IsCanceled =>
        !Latest.IsComplete && Latest.Metadata.Annotations?.ContainsKey(JobMarkers.Canceled) == true;

    /// <summary>The indexes that the user asked for.</summary>
    public IndexSet Indexes => field ??= Attempts.Select(IndexesOf).Aggregate((all, next) => all.Union(next));

    /// <summary>Includes what an earlier attempt has completed.</summary>
    public IndexSet Succeeded => Indexes.Except(Unfinished);

    public IndexSet Unfinished =>
        field ??= IndexesOf(Latest).Except(IndexSet.Parse(Latest.Status.CompletedIndexes, IndexesMax));

    /// <summary>Without the tasks that a cancellation has stopped.</summary>
    public IndexSet Failed => IsCanceled
        ? IndexSet.From(FailedPods.Select(JobMarkers.IndexOf).OfType<int>())
        : IndexSet.Parse(Latest.Status.FailedIndexes, IndexesMax);

    /// <summary>The last run of each index, if it has failed by itself, the earliest first.</summary>
    public IEnumerable<Pod> FailedPods => TaskFailure.InOrder(Pods.GroupBy(JobMarkers.IndexOf)
        .Select(runs => runs.MaxBy(pod => pod.Metadata.CreationTimestamp)!).Where(TaskMessages.HasFailed));

    /// <summary>Null if no task of the latest attempt has failed.</summary>
    public TaskFailure? FirstFailure =>
        TaskFailure.RecordedIn(Latest) ?? FailedPods.Select(TaskFailure.Of).FirstOrDefault();

    /// <summary>Returns the jobs, oldest first. Ignores the objects that are not from <c>job run</c>.</summary>
    public static List<SubmittedJob> Group(IEnumerable<Job> jobs, IEnumerable<Pod> pods)
    {
        var byOwner = pods.ToLookup(pod => pod.Metadata.ControllerRef?.Uid);
        var all = new List<SubmittedJob>();
        foreach (var group in jobs.GroupBy(job => (job.Metadata.Namespace, Name: NameOf(job))))
        {
            if (group.Key.Name is not { } name) continue;
            var attempts = group.OrderBy(RetryOf).ToList();
            all.Add(new(name, attempts, [.. byOwner[attempts[^1].Metadata.Uid]]));
        }

        var oldestFirst = all.OrderBy(job => job.Latest.Metadata.CreationTimestamp);
        return [.. oldestFirst.ThenBy(job => job.Name, StringComparer.Ordinal)];
    }

    /// <summary>Returns 0 for the first attempt.</summary>
    public static int RetryOf(Job attempt) => JobMarkers.NumberIn(attempt.Metadata, JobMarkers.Retry) ?? 0;

    /// <summary>Returns the indexes that one attempt runs.</summary>
    public static IndexSet IndexesOf(Job attempt) =>
        IndexSet.Below(Math.Min(attempt.Spec.Completions ?? 1, IndexesMax)).Except(JobMarkers.SkippedBy(attempt));

    // The runs of a CronJob and the steps of a Workflow share the label of their template.
    private static string? NameOf(Job attempt)
    {
        var label = JobMarkers.NameOf(attempt.Metadata);
        return label is not null && attempt.Metadata.ControllerRef is not null ? attempt.Metadata.Name : label;
    }
}
