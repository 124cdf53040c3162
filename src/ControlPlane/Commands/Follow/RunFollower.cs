using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Client.Http;

namespace ControlPlane.Commands.Follow;

/// <summary>Prints the progress of a WorkflowRun's steps until the run ends. It waits out a server's outage.</summary>
internal static class RunFollower
{
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromSeconds(1);

    /// <exception cref="CommandException">The run failed or was deleted.</exception>
    public static async Task RunAsync(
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
                    if (Report(list.Items.SingleOrDefault())) return;
                    revision = list.Revision;
                }

                await foreach (var change in client.WatchAsync(key.Resource, query, revision.Value, cancellationToken))
                {
                    revision = change.Revision;
                    if (change.Type == WatchEventType.Bookmark) continue;
                    if (Report(change.Type == WatchEventType.Deleted ? null : change.Object)) return;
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

        // Returns whether the run has succeeded.
        bool Report(ResourceObject? item)
        {
            var run = item?.As<WorkflowRun>() ?? throw new CommandException($"run {key.Name} was deleted");
            foreach (var step in run.Status.Steps.Where(step => step is not { Phase: "Pending", Message: null }))
            {
                if (!printed.Add(step)) continue;
                var name = step.Name.PadRight(run.Spec.Steps.Max(other => other.Name.Length));
                var detail = step.Phase == "Running" ? $"job/{step.Job}" : step.Message;
                terminal.Out.WriteLine(PrintableText.Of($"{name}  {step.Phase,-9}  {detail}".TrimEnd()));
            }

            if (!run.IsFinished) return false;
            if (run.Status.Steps.FirstOrDefault(step => step.Phase == "Failed") is not { } failed) return true;
            throw new CommandException(PrintableText.Of($"""
                step {failed.Name} failed
                  see why:   controlplane logs -n {key.Namespace} job/{failed.Job}
                  try again: controlplane workflow retry -n {key.Namespace} {key.Name}
                """));
        }
    }
}
