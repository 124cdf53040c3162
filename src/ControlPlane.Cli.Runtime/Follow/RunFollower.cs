using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Prints the progress of a WorkflowRun's steps until the run ends. It waits out a server's outage.</summary>
internal static class RunFollower
{
    private const int LogLineCount = 10;

    /// <exception cref="UserException">The run failed or was deleted.</exception>
    public static async Task RunAsync(IResourceClient client, ILogSource logs, ResourceObject latest,
        Terminal terminal, CancellationToken cancellationToken)
    {
        var run = await FollowAsync(client, latest, terminal, terminal.Out, cancellationToken);
        if (StepsOf(run).FirstOrDefault(step => step.Phase == WorkflowPhase.Failed) is not { } failed) return;
        var explanation = failed is { Job: null } or { Reason: "Stopped" or "InvalidOutputs" or "OutputsTooLarge" }
            ? new Explanation($": {failed.Message}", $"describe workflowrun/{latest.Name}", [])
            : await ExplainAsync(client, logs, latest.Namespace!, failed.Job, cancellationToken);
        throw new UserException($"step {failed.DisplayName} failed{explanation.Cause}",
        [
            .. explanation.LogLines.Select(line => $"    {line}"),
            $"  see why:   controlplane {explanation.Command} -n {latest.Namespace}",
            $"  try again: controlplane workflow retry -n {latest.Namespace} {latest.Name}",
        ]);
    }

    private static async Task<Explanation> ExplainAsync(
        IResourceClient client, ILogSource logs, string @namespace, string? job, CancellationToken cancellationToken)
    {
        var cause = "";
        var command = $"describe job/{job}";
        var lines = new List<string>();
        try
        {
            var pods = await client.ListAsync(
                Pod.Resource, new(@namespace, $"batch.kubernetes.io/job-name={job}"), cancellationToken);
            if (FailedContainer.Among([.. pods.Items.Select(item => item.As<Pod>())]) is not var (pod, container))
            {
                return new(cause, command, lines);
            }

            var name = pod.Metadata.Name;
            cause = $": pod {name} {PodMessages.Outcome(pod).What}";
            if (container is null) return new(cause, $"describe pod/{name}", lines);
            command = $"logs {name} -c {container}";
            var query = new LogQuery(container, TailLines: LogLineCount);
            using var log = new StreamReader(await logs.OpenAsync(@namespace, name, query, cancellationToken));
            while (await log.ReadLineAsync(cancellationToken) is { } line) lines.Add(line);
        }
        catch (Exception error) when (error is IOException or ServerUnreachableException or ApiException)
        {
            lines.Add($"(cannot read its log: {error.Message})");
        }

        return new(cause, command, lines);
    }

    private static IEnumerable<WorkflowStepStatus> StepsOf(WorkflowRun run) => run.Status.Steps
        .SelectMany(step => run.Status.Items.Where(item => item.Name == step.Name).Append(step))
        // Dictionaries are compared by reference.
        .Select(step => step with { Outputs = null });

    /// <summary>Returns the run once it has ended.</summary>
    public static async Task<WorkflowRun> FollowAsync(IResourceClient client, ResourceObject latest, Terminal terminal,
        TerminalWriter progress, CancellationToken cancellationToken)
    {
        var key = latest.Key;
        var printed = StepsOf(latest.As<WorkflowRun>()).ToHashSet();
        var query = new ListQuery(key.Namespace, FieldSelector: $"metadata.name={key.Name}");
        var stream = CommandWatch.Create(terminal);
        var run = latest.As<WorkflowRun>();
        if (run.IsFinished) return run;
        // Watch from the write itself, because a history limit can delete the run as soon as it ends.
        stream.Revision = latest.ResourceVersion;
        await stream.RunAsync(client, key.Resource, query, list => Report(list.Items.SingleOrDefault()),
            (type, item) => Report(type == WatchEventType.Deleted ? null : item), cancellationToken);
        return run;

        void Report(ResourceObject? item)
        {
            run = item?.As<WorkflowRun>() ?? throw new UserException($"run {key.Name} was deleted");
            foreach (var step in StepsOf(run))
            {
                if (step is { Phase: WorkflowPhase.Pending, Message: null } || !printed.Add(step)) continue;
                var name = step.DisplayName.PadRight(run.Spec.Steps.Max(other => other.Name.Length));
                var detail = step is { Phase: WorkflowPhase.Running, Job: not null, Message: null }
                    ? $"job/{step.Job}" : step.Message;
                progress.WriteLine($"{name}  {step.Phase,-9}  {detail}".TrimEnd());
            }

            if (run.IsFinished) stream.Stop();
        }
    }

    /// <summary>Why a step failed, the command that shows more, and the last lines of its log.</summary>
    private sealed record Explanation(string Cause, string Command, List<string> LogLines);
}
