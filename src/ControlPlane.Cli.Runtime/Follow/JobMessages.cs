using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Describes a Job's state and its changes in one line. Pure.</summary>
internal static class JobMessages
{
    /// <summary>Describes a state change, or returns null if it is not worth reporting.</summary>
    /// <param name="old">The previous state, or null if the Job is new.</param>
    public static (string What, Color? Color)? Between(Job? old, Job now)
    {
        if (now.IsFinished) return null;
        if (now.Spec.Suspend == true && old?.Spec.Suspend != true)
        {
            return ("suspended: set spec.suspend to false to resume", Color.Yellow);
        }

        if (old is null || (old.Spec.Suspend == true && now.Spec.Suspend != true)) return (Started(now), null);
        var isSame = old.Status.Succeeded == now.Status.Succeeded && old.Status.Failed == now.Status.Failed;
        // For a single completion, the pod's own messages show the progress.
        return isSame || now.Spec.Completions is null or <= 1 ? null : (Progress(now), null);
    }

    /// <summary>Describes the outcome of a finished Job.</summary>
    public static (string What, Color Color) Outcome(Job job)
    {
        if (job.IsComplete)
        {
            var duration = job.Status.CompletionTime - job.Status.StartTime is { } time
                ? $" in {Durations.Exact(time)}" : "";
            return ($"complete: {Progress(job)}{duration}", Color.Green);
        }

        var failed = job.Status.Conditions.Find("Failed");
        var why = new[] { failed?.Reason, failed?.Message }.Where(text => !string.IsNullOrEmpty(text));
        return ($"failed: {string.Join(": ", why)}", Color.Red);
    }

    /// <summary>Describes the Job's current state.</summary>
    public static string Current(Job job)
    {
        if (job.IsFinished) return Outcome(job).What;
        if (job.Spec.Suspend == true) return "suspended: set spec.suspend to false to resume";
        return $"running: {Progress(job)}, {job.Status.Active} active";
    }

    private static string Started(Job job)
    {
        var completions = job.Spec.Completions ?? 1;
        var parallelism = job.Spec.Parallelism ?? 1;
        return completions <= 1 ? "started" : $"started: {completions} completions, {parallelism} at a time";
    }

    private static string Progress(Job job)
    {
        var wanted = job.Spec.Completions is { } completions ? $" of {completions}" : "";
        var failed = job.Status.Failed > 0 ? $", {job.Status.Failed} failed" : "";
        return $"{job.Status.Succeeded}{wanted} done{failed}";
    }
}
