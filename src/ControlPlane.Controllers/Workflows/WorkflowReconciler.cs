using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Schedules;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.Ownership;

namespace ControlPlane.Controllers.Workflows;

/// <summary>Creates a run for each scheduled time (slot) of a Workflow, and deletes old runs.</summary>
public sealed class WorkflowReconciler : IReconciler<Workflow>
{
    public static Interest Interest => Interest.For<Workflow>().Owns<WorkflowRun>().WatchesHold<Workflow>();

    public Plan Reconcile(Workflow resource, World world)
    {
        var plan = new Plan();
        if (resource.Metadata.IsBeingDeleted) return plan;
        var runs = world.OwnedBy<WorkflowRun>(resource).Where(run => !run.Metadata.IsBeingDeleted)
            .Where(run => run.Metadata.Labels?.ContainsKey(Workflow.BackfillLabel) != true)
            .OrderByDescending(run => run.Status.CompletionTime)
            .ThenByDescending(run => run.Metadata.Name, StringComparer.Ordinal).ToList();
        var active = runs.FindAll(run => !run.IsFinished);
        var finished = runs.Where(run => run.IsFinished).ToLookup(run => run.Status.Phase);
        if (!TimeZones.TryFind(resource.Spec.TimeZone, out _))
        {
            plan.Event(resource, "Warning", "UnknownTimeZone",
                $"The leader does not know the time zone {resource.Spec.TimeZone}; install tzdata on every server");
        }

        var started = new StartedSlots(resource, world.OwnedBy<WorkflowRun>(resource), world.Now);
        var slot = resource.CreateClock() is { } clock ? Start(plan, resource, clock, active, started, world) : null;
        var last = slot ?? resource.Status.LastScheduleTime;
        plan.SetStatus(resource, resource with
        {
            Status = new()
            {
                Active = active.Count,
                LastScheduleTime = last,
                LastSuccessfulTime = finished[WorkflowPhase.Succeeded].Select(run => run.Status.CompletionTime)
                    .Append(resource.Status.LastSuccessfulTime).Max(),
            },
        }, new Dictionary<string, string?> { [StartedSlots.Annotation] = started.After(last ?? StartOf(resource)) });

        // Until the status is written, a run is the only record that its slot was started.
        var succeeded = finished[WorkflowPhase.Succeeded];
        var failed = finished[WorkflowPhase.Failed];
        foreach (var run in succeeded.Skip(resource.Spec.SuccessfulRunsHistoryLimit ?? int.MaxValue)
            .Concat(failed.Skip(resource.Spec.FailedRunsHistoryLimit ?? int.MaxValue)))
        {
            plan.Independently(ChildDeletion.GroupOf(run), () => plan.Delete(run, DeletePropagation.Background));
        }

        return plan;
    }

    // An interval without a start has its first slot exactly at the creation time.
    private static DateTimeOffset StartOf(Workflow workflow) => workflow.Metadata.CreationTimestamp.AddSeconds(-1);

    // Returns the new lastScheduleTime, or null.
    private static DateTimeOffset? Start(
        Plan plan, Workflow workflow, CronClock clock, List<WorkflowRun> active, StartedSlots started, World world)
    {
        if (clock.Next(world.Now) is { } next) plan.RequeueAfter(next - world.Now);
        var policy = workflow.Spec.ConcurrencyPolicy;
        var last = workflow.Status.LastScheduleTime;
        var missed = DueSlots.PolicyOf(workflow.Metadata, policy);
        if (ClockCorrection.For(plan, workflow, last, missed, world) is { } corrected) return corrected;

        var since = last ?? StartOf(workflow);
        clock = DueSlots.SinceChange(clock, workflow.Metadata, world.Now);
        if (HeldSchedules.SkipRestored(plan, workflow, since, clock, world) is { } skipped) return skipped;
        var slots = DueSlots.Find(since, workflow.Spec.StartingDeadlineSeconds, clock, missed, world.Now);
        if (slots.Slot is not { } slot) return null;
        var name = workflow.RunNameFor(slot);
        var existing = world.Get<WorkflowRun>(workflow.Metadata.Namespace, name);
        if (existing?.Metadata.ControllerRef?.Uid == workflow.Metadata.Uid || started.Contains(slot)) return slot;
        if (HeldSchedules.Delay(plan, workflow, world)) return null;
        if (slots.IsTooLate)
        {
            plan.Event(workflow, "Warning", "MissSchedule", $"Missed the deadline to start at {clock.Show(slot)}");
            return null;
        }

        if (active.Count > 0 && policy == "Forbid")
        {
            plan.Event(workflow, "Normal", "RunAlreadyActive",
                $"Not starting a run because {active[0].Metadata.Name} is active and the concurrency policy is Forbid");
            return null;
        }

        if (active.Count >= DueSlots.ConcurrentCatchUpRunsMax && clock.Next(slot) <= world.Now) return null;
        var isStarted = plan.TryAssume(world, $"start/{name}", () =>
        {
            if (policy == "Replace") active.ForEach(run => plan.Delete(run, DeletePropagation.Background));
            plan.CreateFor(workflow, WorkflowRun.Resource, () => workflow.ToRunDocument(name, slot),
                Plan.EventOnCreate(workflow, "Normal", "SuccessfulCreate", $"Created run {name}"));
        });
        return isStarted ? slot : null;
    }
}
