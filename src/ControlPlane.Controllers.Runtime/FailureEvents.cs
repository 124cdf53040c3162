using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Client.Events;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Records an exception as an event on the object that caused it, for users who cannot read the server's log.
/// </summary>
internal static class FailureEvents
{
    public static void RecordFailure(
        this EventRecorder events, string controller, ResourceKey key, string uid, Exception error)
    {
        // An event about an Event would fail in the same way, in an infinite loop.
        if (key.Resource is { Custom: null, Kind.Kind: "Event" }) return;
        events.Record(controller, new(
            key, uid, null, "Warning", "ReconcileFailed",
            $"{controller} failed to reconcile this object: {ExceptionSite.Describe(error)}"));
    }

    /// <summary>Logs a problem of an object as a warning, and records it as an event.</summary>
    public static void ReportProblem(
        this ControllerContext context, string controller, ResourceObject item, string reason, string problem)
    {
        context.Logger.ObjectProblem(controller, item.Key, problem);
        context.Events.RecordWarning(controller, item, reason, problem);
    }

    /// <summary>Reports that a <see cref="LoopBrake"/> slows an object, or no longer does.</summary>
    public static void ReportLoop(
        this ControllerContext context, string controller, ResourceObject item, string loop, bool hasEnded)
    {
        var problem = $"{controller} is slowed down, because it {loop}";
        if (!hasEnded) context.ReportProblem(controller, item, "ReconcileLoop", problem);
        else
        {
            var message = Resolutions.MessageFor(problem);
            context.Events.Record(controller, new(item.Key, item.Uid, null, "Normal", Resolutions.Reason, message));
        }
    }

    public static void RecordWarning(
        this EventRecorder events, string controller, ResourceObject item, string reason, string message)
    {
        if (item.Resource is { Custom: null, Kind.Kind: "Event" }) return;
        events.Record(controller, new(item.Key, item.Uid, null, "Warning", reason, message));
    }

    /// <summary>Logs a plan's rejection, if it has one, and records it on the object that the plan is for.</summary>
    public static void ReportRejection(
        this ControllerContext context, string controller, ResourceObject? owner, PlanOutcome outcome)
    {
        if (outcome is not PlanOutcome.Rejected { Rejection: var rejection }) return;
        context.Logger.Rejected(controller, rejection.Subject, rejection.Status.Message);
        if (owner is not null) context.Events.RecordRejection(controller, owner, rejection);
    }

    /// <summary>Records a rejected write on the object for which it was made, with Kubernetes' reasons.</summary>
    public static void RecordRejection(
        this EventRecorder events, string controller, ResourceObject owner, WriteRejection rejection)
    {
        if (rejection.IsReported || rejection.IsTransient) return;
        events.RecordWarning(controller, owner, $"Failed{rejection.Verb}",
            $"cannot {rejection.Verb.ToLowerInvariant()} {rejection.Subject}: {rejection.Status.Message}");
    }

    /// <summary>Logs each object that failed during planning and records an event on it.</summary>
    /// <param name="subject">The subject of the plan.</param>
    public static void ReportFailures(this ControllerContext context, string controller, object subject, Plan plan)
    {
        foreach (var failure in plan.Failures)
        {
            context.Logger.PartFailed(failure.Error, controller, subject, failure.Subject);
            if (failure.Uid is { } uid) context.Events.RecordFailure(controller, failure.Subject, uid, failure.Error);
        }
    }
}
