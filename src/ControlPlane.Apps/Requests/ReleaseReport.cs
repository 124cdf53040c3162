using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Requests;

/// <summary>Prints the progress of an operation, and explains its failure with what the requester may read.</summary>
internal sealed class ReleaseReport(AppStore store, ILogHistory logs, TerminalWriter output, TerminalWriter error)
{
    // A normal start passes through several states that are not worth a line.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(5);

    private readonly HashSet<(string Operation, string Line)> _printed = [];
    private (string? Reason, long Since) _wait;
    private (string Operation, List<string> Lines)? _explanation;

    public void WaitFor(AppOperation other) => Print(error, other, $"waiting for a release by {other.User}");

    public void Interrupt() => error.WriteLines([
        "Interrupted. The cluster continues the release, and returns to the last good one if it fails.",
        $"  follow it:          controlplane get app {store.Name} -n {store.Namespace} --watch",
        $"  stop it:            controlplane app abort -a {store.Name} -n {store.Namespace}",
        $"  go back afterward:  controlplane app rollback -a {store.Name} -n {store.Namespace}",
    ]);

    /// <param name="state">What it waits for, or null.</param>
    public async Task ShowAsync(AppOperation operation, string? state, CancellationToken stop)
    {
        foreach (var warning in operation.Warnings) Print(error, operation, warning);
        foreach (var note in operation.Notes)
        {
            if (!Print(output, operation, note) || note != MigrationSteps.SuccessNote) continue;
            var pod = operation.MigrationPod!;
            output.WriteLines(await PodLogTail.ReadAsync(logs, store.Namespace, pod, Procfile.Release, true, stop));
        }

        // At once, because the revert deletes the pod, and a cluster may not retain logs.
        if (operation.Failure is { } failure && _explanation?.Operation != operation.Id)
        {
            _explanation = (operation.Id, await ExplainAsync(failure, stop));
        }

        if (operation.WaitingFor != _wait.Reason) _wait = (operation.WaitingFor, TimeProvider.System.GetTimestamp());
        var isLong = TimeProvider.System.GetElapsedTime(_wait.Since) > QuietPeriod;
        if (state is not null && isLong) Print(error, operation, state);
    }

    /// <exception cref="UserException">The operation has failed.</exception>
    public async Task<AppOperation> EndAsync(AppOperation result, CancellationToken stop)
    {
        await ShowAsync(result, null, stop);
        if (result.Failure is not { } failure) return result;
        var lines = failure.Message.Split('\n');
        string[] outcome = result.Outcome is null ? [] : [result.Outcome];
        throw new UserException(lines[0], [.. _explanation!.Value.Lines, .. lines[1..], .. outcome]);
    }

    private bool Print(TerminalWriter writer, AppOperation operation, string line)
    {
        var isNew = _printed.Add((operation.Id, line));
        if (isNew) writer.WriteLine(line);
        return isNew;
    }

    // The response or the last failed probe, and the log.
    private async Task<List<string>> ExplainAsync(AppFailure failure, CancellationToken stop)
    {
        if (failure is not { Pod: { } pod, Process: { } process }) return [];
        List<string> lines = failure.Cause switch
        {
            AppCause.CheckFailed => [.. (await LastEventAsync(pod, StartupRequest.RejectedReason, stop)).Skip(1)],
            AppCause.TimedOut => [.. await LastEventAsync(pod, "Unhealthy", stop)],
            _ => [],
        };
        var hasExited = failure.Cause == AppCause.ProcessExited;
        var log = await PodLogTail.ReadAsync(logs, store.Namespace, pod, process, hasExited, stop);
        if (log.Count > 0) lines.AddRange([$"Last log lines of pod/{pod}:", .. log]);
        if (failure.Cause != AppCause.CheckFailed) return lines;
        return [.. lines, $"To check another path, or none, set processes.web.health in {Appfile.FileName}."];
    }

    private async Task<string[]> LastEventAsync(string pod, string reason, CancellationToken stop)
    {
        try
        {
            var query = new ListQuery(store.Namespace, FieldSelector: $"involvedObject.name={pod},reason={reason}");
            var events = await store.Client.ListAsync(Event.Resource, query, stop);
            return events.Items.MaxBy(one => one.ResourceVersion)?.As<Event>().Message?.Split('\n') ?? [];
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return [];
        }
    }
}
