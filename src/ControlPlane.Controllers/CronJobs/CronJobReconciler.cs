using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Ownership;

namespace ControlPlane.Controllers.CronJobs;

/// <summary>
/// Creates a Job for each scheduled time (slot) of a CronJob. The Job's name is derived from the slot, so a slot runs
/// at most once even if two servers both act as leader.
/// </summary>
public sealed class CronJobReconciler : IReconciler<CronJob>
{
    private const string ScheduledAnnotation = "batch.kubernetes.io/cronjob-scheduled-timestamp";
    private const string InstantiateAnnotation = "cronjob.kubernetes.io/instantiate";

    public static Interest Interest => Interest.For<CronJob>().Owns<Job>().WatchesHold<CronJob>();

    public Plan Reconcile(CronJob resource, World world)
    {
        var plan = new Plan();
        var jobs = world.OwnedBy<Job>(resource).ToList();
        var active = jobs.Where(job => !job.IsFinished && !job.Metadata.IsBeingDeleted && !IsManual(job)).ToList();
        PruneHistory(plan, resource, jobs, world.Now);
        var clock = resource.Metadata.IsBeingDeleted ? null : ClockOf(plan, resource);
        // A suspension can overtake the status update that records a slot.
        var lastScheduled = clock is null
            ? jobs.Max(job => UnrecordedSlotOf(job, resource, world.Now))
            : Start(plan, resource, clock, active, world);
        // Also removes the annotation that earlier releases wrote.
        plan.SetStatus(resource, resource with
        {
            Status = new()
            {
                Active = [.. active.Select(job => ReferenceTo(job, resource.Status.Active))],
                LastScheduleTime = lastScheduled ?? resource.Status.LastScheduleTime,
                LastSuccessfulTime = LastSuccess(resource, jobs),
            },
        }, new Dictionary<string, string?> { [CronClock.NextRunsAnnotation] = null });
        // Record after the status update that drops these Jobs, so that each completion is reported once.
        RecordFinishedJobs(plan, resource, jobs);
        return plan;
    }

    // As in Kubernetes, the concurrency policy ignores a Job from `kubectl create job --from`.
    private static bool IsManual(Job job) =>
        job.Metadata.Annotations?.GetValueOrDefault(InstantiateAnnotation) == "manual";

    // Returns null if the CronJob is suspended or its schedule or time zone is invalid.
    private static CronClock? ClockOf(Plan plan, CronJob cronJob)
    {
        if (cronJob.Spec.Suspend == true) return null;
        if (!TimeZones.TryFind(cronJob.Spec.TimeZone, out var zone))
        {
            plan.Event(cronJob, "Warning", "UnknownTimeZone",
                $"invalid timeZone: \"{cronJob.Spec.TimeZone}\": unknown time zone {cronJob.Spec.TimeZone}");
            return null;
        }

        if (!CronSchedule.TryParse(cronJob.Spec.Schedule, out var schedule, out var error))
        {
            plan.Event(cronJob, "Warning", "UnparseableSchedule",
                $"unparseable schedule: \"{cronJob.Spec.Schedule}\": {error}");
            return null;
        }

        return CronClock.Of(cronJob, schedule, zone);
    }

    // Returns the new lastScheduleTime, or null.
    private static DateTimeOffset? Start(Plan plan, CronJob cronJob, CronClock clock, List<Job> active, World world)
    {
        if (clock.Next(world.Now) is { } next) plan.RequeueAfter(next - world.Now);
        var missed = DueSlots.PolicyOf(cronJob.Metadata, cronJob.Spec.ConcurrencyPolicy);
        var last = cronJob.Status.LastScheduleTime;
        if (ClockCorrection.For(plan, cronJob, last, missed, world) is { } corrected) return corrected;
        var since = last ?? cronJob.Metadata.CreationTimestamp;
        clock = DueSlots.SinceChange(clock, cronJob.Metadata, world.Now);
        if (HeldSchedules.SkipRestored(plan, cronJob, since, clock, world) is { } skipped) return skipped;
        var slots = DueSlots.Find(since, cronJob.Spec.StartingDeadlineSeconds, clock, missed, world.Now);
        if (slots.Slot is not { } slot) return null;
        var name = NameOf(cronJob, slot);
        if (world.Get<Job>(cronJob.Metadata.Namespace, name) is { } existing)
        {
            // The Job exists but the status update was lost. Record the slot now, regardless of the deadline.
            return existing.Metadata.ControllerRef?.Uid == cronJob.Metadata.Uid ? slot : null;
        }

        if (HeldSchedules.Delay(plan, cronJob, world)) return null;
        if (slots.HasManyMissed)
        {
            plan.Event(cronJob, "Warning", "TooManyMissedTimes",
                "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew");
        }

        if (slots.IsTooLate)
        {
            var time = slot.ToString("ddd, dd MMM yyyy HH:mm:ss '+0000'", CultureInfo.InvariantCulture);
            plan.Event(cronJob, "Warning", "MissSchedule", $"Missed scheduled time to start a job: {time}");
            return null;
        }

        if (active.Count > 0 && cronJob.Spec.ConcurrencyPolicy == "Forbid")
        {
            plan.Event(cronJob, "Normal", "JobAlreadyActive",
                "Not starting job because prior execution is running and concurrency policy is Forbid");
            return null;
        }

        if (active.Count >= DueSlots.ConcurrentCatchUpRunsMax && clock.Next(slot) <= world.Now) return null;
        var replaces = cronJob.Spec.ConcurrencyPolicy == "Replace";
        var isStarted = plan.TryAssume(world, $"start/{name}", () =>
        {
            if (replaces) active.ForEach(job => Delete(plan, cronJob, job));
            plan.CreateFor(
                cronJob, Job.Resource, () => BuildJob(cronJob, name, clock.Show(slot)),
                Plan.EventOnCreate(cronJob, "Normal", "SuccessfulCreate", $"Created job {name}"));
        });
        if (!isStarted) return null;
        if (replaces) active.Clear();
        return slot;
    }

    private static void Delete(Plan plan, CronJob cronJob, Job job) => plan
        .Delete(job, DeletePropagation.Background)
        .Event(cronJob, "Normal", "SuccessfulDelete", $"Deleted job {job.Metadata.Name}");

    /// <summary>
    /// Returns the name of a slot's Job: the CronJob's name plus the slot in minutes since the Unix epoch.
    /// </summary>
    internal static string NameOf(CronJob cronJob, DateTimeOffset slot) =>
        $"{cronJob.Metadata.Name}-{(slot.ToUnixTimeSeconds() / 60).ToString(CultureInfo.InvariantCulture)}";

    private static JsonObject BuildJob(CronJob cronJob, string name, string slot)
    {
        var owner = new OwnerReference
        {
            ApiVersion = CronJob.Resource.Kind.ApiVersion,
            Kind = CronJob.Resource.Kind.Kind,
            Name = cronJob.Metadata.Name,
            Uid = cronJob.Metadata.Uid,
            Controller = true,
            BlockOwnerDeletion = true,
        };
        var document = cronJob.Spec.JobTemplate.ToJobDocument(cronJob.Metadata.Namespace!, name, owner);
        var metadata = document["metadata"]!.AsObject();
        if (metadata["annotations"] is not JsonObject annotations) metadata["annotations"] = annotations = [];
        annotations[ScheduledAnnotation] = slot;
        return document;
    }

    private static void PruneHistory(Plan plan, CronJob cronJob, List<Job> jobs, DateTimeOffset now)
    {
        var finished = jobs.Where(job => job.IsFinished && !job.Metadata.IsBeingDeleted).OrderByDescending(StartOf)
            .ThenByDescending(job => job.Metadata.Name, StringComparer.Ordinal).ToList();
        var succeeded = finished.Where(job => job.IsComplete).Skip(cronJob.Spec.SuccessfulJobsHistoryLimit ?? 3);
        var failed = finished.Where(job => job.IsFailed).Skip(cronJob.Spec.FailedJobsHistoryLimit ?? 1);
        foreach (var job in succeeded.Concat(failed).Where(job => UnrecordedSlotOf(job, cronJob, now) is null))
        {
            plan.Independently(ChildDeletion.GroupOf(job), () => Delete(plan, cronJob, job));
        }
    }

    // Without the Job, its slot would start again until the status has it.
    private static DateTimeOffset? UnrecordedSlotOf(Job job, CronJob cronJob, DateTimeOffset now) =>
        job.Metadata.Annotations?.GetValueOrDefault(ScheduledAnnotation) is { } text
        && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var slot)
        && slot <= now && slot > (cronJob.Status.LastScheduleTime ?? cronJob.Metadata.CreationTimestamp)
            ? slot.ToUniversalTime()
            : null;

    private static void RecordFinishedJobs(Plan plan, CronJob cronJob, List<Job> jobs)
    {
        foreach (var reference in cronJob.Status.Active)
        {
            var job = jobs.Find(job => job.Metadata.Uid == reference.Uid);
            if (job is null) plan.Event(cronJob, "Normal", "MissingJob", $"Active job went missing: {reference.Name}");
            else if (job.IsFinished)
            {
                plan.Event(cronJob, "Normal", "SawCompletedJob", $"Saw completed job: {job.Metadata.Name}, "
                    + $"condition: {(job.IsComplete ? "Complete" : "Failed")}");
            }
        }
    }

    private static DateTimeOffset? LastSuccess(CronJob cronJob, List<Job> jobs)
    {
        var last = cronJob.Status.LastSuccessfulTime;
        foreach (var job in jobs)
        {
            if (job.IsComplete && job.Status.CompletionTime is { } time && !(last >= time)) last = time;
        }

        return last;
    }

    // Keep the reference's original resourceVersion. Tracking it would cost a write for every change to the Job.
    private static ObjectReference ReferenceTo(Job job, ImmutableArray<ObjectReference> known)
    {
        foreach (var reference in known)
        {
            if (reference.Uid == job.Metadata.Uid) return reference;
        }

        return new()
        {
            Kind = Job.Resource.Kind.Kind,
            Namespace = job.Metadata.Namespace,
            Name = job.Metadata.Name,
            Uid = job.Metadata.Uid,
            ApiVersion = Job.Resource.Kind.ApiVersion,
            ResourceVersion = job.Metadata.ResourceVersion,
        };
    }

    private static DateTimeOffset StartOf(Job job) => job.Status.StartTime ?? job.Metadata.CreationTimestamp;
}
