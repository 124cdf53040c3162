using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Health.Objects;

namespace ControlPlane.Cli.Jobs;

internal enum JobState
{
    Waiting,
    Running,
    Succeeded,
    Failed,
    Canceled,
}

/// <summary>One line of <c>job list</c>.</summary>
internal sealed record JobRow(SubmittedJob Job, JobState State)
{
    public const string Gpu = "nvidia.com/gpu";

    /// <summary>Its position, from 1, among the given jobs with a task that waits and can start.</summary>
    public int? Place { get; private init; }

    /// <summary>Until the last running task reaches its limit. Null if none runs with one.</summary>
    public TimeSpan? TimeLeft { get; private init; }

    /// <summary>What its tasks hold now.</summary>
    public long Gpus { get; private init; }

    /// <summary>What they use of that, or null if their nodes do not measure it.</summary>
    public GpuUse? UsedGpus => GpuUse.Of(Job.Pods);

    /// <summary>Why it waits or has failed, or null.</summary>
    public string? Message { get; private init; }

    /// <param name="jobs">The jobs of one queue, oldest first.</param>
    /// <param name="queue">Their Queue, or null if it is missing or hidden.</param>
    public static List<JobRow> Of(
        IReadOnlyList<SubmittedJob> jobs, IReadOnlyList<Event> events, JsonObject? queue, DateTimeOffset now)
    {
        var places = LineOf(jobs, queue).Index()
            .ToDictionary(entry => entry.Item.Latest.Metadata.Uid, entry => (int?)entry.Index + 1);
        return [.. jobs.Select(RowOf)];

        JobRow RowOf(SubmittedJob job)
        {
            var placed = job.Pods.Where(pod => pod.IsBound && !pod.IsFinished).ToList();
            var state = StateOf(job);
            return new(job, state)
            {
                Place = places.GetValueOrDefault(job.Latest.Metadata.Uid),
                TimeLeft = placed.Max(pod => TimeLeftOf(pod, now)),
                Gpus = placed.Sum(pod => PodTotals.Requests(pod.Spec).TryGetValue(Gpu, out var gpus) ? gpus.Value : 0),
                Message = state switch
                {
                    JobState.Failed => job.FirstFailure?.Message,
                    JobState.Waiting or JobState.Running =>
                        TaskMessages.RestartOf(job, now) ?? TaskMessages.WaitOf(job, events, now)
                            ?? placed.Select(GpuWarningOf).FirstOrDefault(warning => warning is not null),
                    _ => null,
                },
            };
        }
    }

    /// <summary>Adds the time by which the job starts, if it holds its queue's reservation.</summary>
    public JobRow WithReservation(JsonObject? reservation, DateTimeOffset now)
    {
        var isHolder = Job.Pods.Any(pod => IsQueued(pod) && pod.Metadata.Uid == reservation.Text("podUid"));
        var text = reservation.Text("startsBy");
        if (!isHolder || !DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var start)) return this;
        var promise = $"starts within {Durations.Age(start > now ? start - now : TimeSpan.Zero)}";
        return this with { Message = Message is null ? promise : $"{promise}: {Message}" };
    }

    public static JobState StateOf(SubmittedJob job)
    {
        if (job.Latest.IsComplete) return JobState.Succeeded;
        if (job.IsCanceled) return JobState.Canceled;
        if (job.Latest.IsFailed) return JobState.Failed;
        return job.Pods.Any(pod => pod.Status.Phase == PodPhase.Running) ? JobState.Running : JobState.Waiting;
    }

    private static IEnumerable<SubmittedJob> LineOf(IReadOnlyList<SubmittedJob> jobs, JsonObject? queue)
    {
        var byUser = jobs.ToLookup(UserOf);
        var waiting = jobs.Where(job => FirstOf(job) is { } first && PodWait.Of(first).IsQueued);
        return new QueueLine(queue).Order(waiting, job => job.Pods.Where(IsQueued), UserOf, LastStartOf);

        static string UserOf(SubmittedJob job) => job.User ?? "";

        static Pod? FirstOf(SubmittedJob job) => job.Pods.Where(IsQueued).MinBy(pod => pod.Metadata.CreationTimestamp);

        DateTimeOffset? LastStartOf(string user) =>
            byUser[user].SelectMany(job => job.Pods).Max(pod => pod.Status.StartTime);
    }

    private static string? GpuWarningOf(Pod pod) => GpuUse.ReasonOf(pod) switch
    {
        GpuUse.Idle => "a GPU has been idle for over 30m",
        GpuUse.OverFraction => "a task uses more than its fraction of a GPU's memory",
        _ => null,
    };

    private static bool IsQueued(Pod pod) => pod.IsAlive && !pod.IsBound;

    private static TimeSpan? TimeLeftOf(Pod pod, DateTimeOffset now)
    {
        if (pod.Spec.ActiveDeadlineSeconds is not { } seconds || pod.Status.StartTime is not { } start) return null;
        var end = Saturating.Add(start, Saturating.Seconds(seconds));
        return end > now ? end - now : TimeSpan.Zero;
    }
}
