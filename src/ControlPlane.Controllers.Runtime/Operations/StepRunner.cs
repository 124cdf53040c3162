using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;

namespace ControlPlane.Controllers.Runtime.Operations;

/// <summary>Runs a command in a pod, and returns why it failed, or null.</summary>
internal delegate Task<string?> PodExec(Pod pod, string[] command, CancellationToken cancellationToken);

/// <summary>An operation after a step.</summary>
internal sealed record StepOutcome<T>(T Operation, bool IsWaiting = false, bool HasEnded = false)
{
    /// <summary>Why the step has given up, or the API has rejected it. Null otherwise.</summary>
    public string? Failure { get; init; }
}

/// <summary>Carries out one step of a planner, in one namespace.</summary>
/// <param name="owns">Whether an existing object may be overwritten.</param>
/// <param name="clash">Why no other may, with the remedy.</param>
internal sealed class StepRunner(
    IResourceClient client, string @namespace, DateTimeOffset now, Func<JsonObject, bool> owns, string clash)
{
    // The field manager that has written the objects of apps and databases in all releases.
    private static readonly WriteQuery Query = new("controlplane-deploy");

    private static readonly TimeSpan ExecTimeout = TimeSpan.FromMinutes(2), CheckTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Required if the planner runs commands.</summary>
    public PodExec? RunInPod { get; init; }

    /// <summary>A rejected write is a failure, and one that has lost a race leaves the operation unchanged.</summary>
    public async Task<StepOutcome<T>> RunAsync<T>(T operation, OperationStep step, CancellationToken stop)
        where T : IOperation
    {
        try
        {
            return await RunStepAsync(operation, step, stop);
        }
        catch (ApiException race) when (race.Status.Code is 404 or 409)
        {
            return new(operation, IsWaiting: true);
        }
        catch (ApiException rejection) when (IsRejection(rejection))
        {
            return new(operation) { Failure = rejection.Message };
        }
    }

    private static bool IsRejection(ApiException error) => error.Status.Code is 400 or 403 or 413 or 422;

    private async Task<StepOutcome<T>> RunStepAsync<T>(T operation, OperationStep step, CancellationToken stop)
        where T : IOperation
    {
        if (step is Save save) operation = (T)save.Change(operation);
        if (step.Note is { } note) operation = (T)operation.WithNote(note);
        var progress = new StepOutcome<T>((T)operation.WithWait(null, null));
        switch (step)
        {
            case Write write:
                await WriteAsync(write, stop);
                return progress;
            case Attempt attempt:
                return await AttemptAsync(operation, attempt, stop);
            case Batch batch:
                foreach (var part in batch.Steps.TakeWhile(_ => progress.Failure is null))
                {
                    progress = await RunStepAsync(progress.Operation, part, stop);
                }

                return progress;
            case Exec command:
                return await RunStepAsync(operation, await ExecAsync(command, stop), stop);
            case Wait wait:
                var since = operation.WaitingFor == wait.Reason ? operation.WaitingSince : now;
                return new((T)operation.WithWait(wait.Reason, since), IsWaiting: true);
            case Fail failure:
                return new(operation) { Failure = failure.Reason };
            default:
                return progress with { HasEnded = step is Done };
        }
    }

    private async Task<StepOutcome<T>> AttemptAsync<T>(T operation, Attempt attempt, CancellationToken stop)
        where T : IOperation
    {
        try
        {
            return await RunStepAsync(operation, attempt.Step, stop);
        }
        catch (ApiException rejection) when (IsRejection(rejection))
        {
            return await RunStepAsync(operation, attempt.IfRejected(rejection.Status), stop);
        }
    }

    private async Task<OperationStep> ExecAsync(Exec step, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(step.IsQuick ? CheckTimeout : ExecTimeout);
        string? problem;
        try
        {
            problem = await RunInPod!(step.Target, step.Command, timeout.Token);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            problem = $"pod/{step.Target.Metadata.Name} does not respond";
        }

        if (problem is null) return step.Then;
        return step.Otherwise is Fail failure ? new Fail($"{failure.Reason}\n{problem}") : step.Otherwise;
    }

    private async Task WriteAsync(Write write, CancellationToken stop)
    {
        var document = write.Document;
        var key = new ResourceKey(write.Resource, @namespace, document.Text("metadata", "name"));
        if (write.How is Verb.Delete or Verb.ForceDelete)
        {
            var graceSeconds = write.How == Verb.ForceDelete ? 0 : (long?)null;
            var uid = document.Text("metadata", "uid");
            await client.DeleteIfExistsAsync(key, new(DeletePropagation.Background, graceSeconds, uid), stop);
            return;
        }

        var query = Query with { DryRun = write.How == Verb.DryRun };
        var wasRead = query.DryRun && document.At("metadata", "resourceVersion") is not null;
        var isUpdate = write.How == Verb.Update || wasRead;
        var stored = isUpdate ? null : (await client.FindAsync(key, stop))?.ToDocument();
        if (stored is not null && !owns(stored)) throw ApiErrors.Forbidden(key.Resource, key.Name, clash);
        if (stored is not null && write.How == Verb.Replace)
        {
            document.Metadata().Restore("resourceVersion", stored.Metadata());
            isUpdate = true;
        }

        if (isUpdate) await client.UpdateAsync(key, null, JsonBytes.Of(document), query, stop);
        else await client.CreateAsync(key.Resource, key.Namespace, JsonBytes.Of(document), query, stop);
    }
}
