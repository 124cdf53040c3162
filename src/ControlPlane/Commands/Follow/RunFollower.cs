using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Client.Http;
using ControlPlane.Server.Messages;

namespace ControlPlane.Commands.Follow;

/// <summary>Prints the progress of a WorkflowRun's steps until the run ends. It waits out a server's outage.</summary>
internal static class RunFollower
{
    private const int LogLineCount = 10;

    /// <exception cref="CommandException">The run failed or was deleted.</exception>
    public static async Task RunAsync(IResourceClient client, ILogSource logs, ResourceObject latest,
        Terminal terminal, CancellationToken cancellationToken)
    {
        var run = await FollowAsync(client, latest, terminal, cancellationToken);
        if (run.Status.Steps.FirstOrDefault(step => step.Phase == "Failed") is not { } failed) return;
        var (cause, command) = await ExplainAsync(client, logs, latest.Namespace!, failed.Job, cancellationToken);
        throw new CommandException(PrintableText.Of($"""
            step {failed.Name} failed{cause}
              see why:   controlplane {command} -n {latest.Namespace}
              try again: controlplane workflow retry -n {latest.Namespace} {latest.Name}
            """));
    }

    // Returns the failure with the last lines of its log, and the command that shows more.
    private static async Task<(string Cause, string Command)> ExplainAsync(
        IResourceClient client, ILogSource logs, string @namespace, string? job, CancellationToken cancellationToken)
    {
        var (cause, command) = ("", $"describe job/{job}");
        try
        {
            var pods = await client.ListAsync(
                Pod.Resource, new(@namespace, $"batch.kubernetes.io/job-name={job}"), cancellationToken);
            if (FailedContainer.Among([.. pods.Items.Select(item => item.As<Pod>())]) is not var (pod, container))
            {
                return (cause, command);
            }

            var name = pod.Metadata.Name;
            cause = $": pod {name} {PodMessages.Outcome(pod).What}";
            if (container is null) return (cause, $"describe pod/{name}");
            command = $"logs {name} -c {container}";
            using var log = new StreamReader(
                await logs.OpenAsync(@namespace, name, new(container, TailLines: LogLineCount), cancellationToken));
            while (await log.ReadLineAsync(cancellationToken) is { } line) cause += $"\n    {line}";
        }
        catch (Exception error) when (error is IOException or ServerUnreachableException or ApiException)
        {
            cause += $"\n    (cannot read its log: {error.Message})";
        }

        return (cause, command);
    }

    // Returns the run once it has ended.
    private static async Task<WorkflowRun> FollowAsync(
        IResourceClient client, ResourceObject latest, Terminal terminal, CancellationToken cancellationToken)
    {
        var (key, printed) = (latest.Key, latest.As<WorkflowRun>().Status.Steps.ToHashSet());
        var query = new ListQuery(key.Namespace, FieldSelector: $"metadata.name={key.Name}");
        var (stream, run) = (CommandWatch.Create(terminal), latest.As<WorkflowRun>());
        // Watch from the write itself, because a history limit can delete the run as soon as it ends.
        stream.Revision = latest.ResourceVersion;
        await stream.RunAsync(client, key.Resource, query, list => Report(list.Items.SingleOrDefault()),
            (type, item) => Report(type == WatchEventType.Deleted ? null : item), cancellationToken);
        return run;

        void Report(ResourceObject? item)
        {
            run = item?.As<WorkflowRun>() ?? throw new CommandException($"run {key.Name} was deleted");
            foreach (var step in run.Status.Steps.Where(step => step is not { Phase: "Pending", Message: null }))
            {
                if (!printed.Add(step)) continue;
                var name = step.Name.PadRight(run.Spec.Steps.Max(other => other.Name.Length));
                var detail = step.Phase == "Running" ? $"job/{step.Job}" : step.Message;
                terminal.Out.WriteLine(PrintableText.Of($"{name}  {step.Phase,-9}  {detail}".TrimEnd()));
            }

            if (run.IsFinished) stream.Stop();
        }
    }
}
