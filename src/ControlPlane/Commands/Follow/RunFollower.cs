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

    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromSeconds(1);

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
        // Watch from the write itself, because a history limit can delete the run as soon as it ends.
        long? revision = latest.ResourceVersion;
        for (string? interruption = null; ; await Task.Delay(ReconnectDelay, cancellationToken))
        {
            try
            {
                if (revision is null)
                {
                    var list = await client.ListAsync(key.Resource, query, cancellationToken);
                    if (Report(list.Items.SingleOrDefault()) is { IsFinished: true } listed) return listed;
                    revision = list.Revision;
                }

                await foreach (var change in client.WatchAsync(key.Resource, query, revision.Value, cancellationToken))
                {
                    revision = change.Revision;
                    if (change.Type == WatchEventType.Bookmark) continue;
                    var run = Report(change.Type == WatchEventType.Deleted ? null : change.Object);
                    if (run.IsFinished) return run;
                }
            }
            catch (ApiException expired) when (expired.Status.Code == 410)
            {
                revision = null;
            }
            catch (Exception error) when (
                error is IOException or ServerUnreachableException or ApiException { Status.Code: 429 or >= 500 })
            {
                if (interruption != error.Message) terminal.Error.WriteLine($"reconnecting: {error.Message}");
                interruption = error.Message;
            }
        }

        WorkflowRun Report(ResourceObject? item)
        {
            var run = item?.As<WorkflowRun>() ?? throw new CommandException($"run {key.Name} was deleted");
            foreach (var step in run.Status.Steps.Where(step => step is not { Phase: "Pending", Message: null }))
            {
                if (!printed.Add(step)) continue;
                var name = step.Name.PadRight(run.Spec.Steps.Max(other => other.Name.Length));
                var detail = step.Phase == "Running" ? $"job/{step.Job}" : step.Message;
                terminal.Out.WriteLine(PrintableText.Of($"{name}  {step.Phase,-9}  {detail}".TrimEnd()));
            }

            return run;
        }
    }
}
