using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Running;

namespace ControlPlane.Apps.Running;

/// <summary>Takes one step for an App, and stores its status. It keeps nothing between calls.</summary>
/// <param name="clusterId">Changes when the cluster is restored from a backup.</param>
internal sealed class AppSync(
    IResourceClient client, TimeProvider time, string clusterId, Action<PlanStep.Event> record)
{
    // Changes of workloads come as events. This interval serves those of pods, and timeouts.
    private static readonly TimeSpan WaitInterval = TimeSpan.FromMilliseconds(500);

    /// <returns>The delay before the next call, or null if only a change needs one.</returns>
    public async Task<TimeSpan?> StepAsync(string @namespace, string name, CancellationToken stop)
    {
        var stored = await client.FindAsync(new ResourceKey(App.Resource, @namespace, name), stop);
        var document = stored?.ToDocument();
        if (stored is null || document is null) return null;
        var deletion = new AppDeletion(new AppStore(client, @namespace, name), stored);
        if (document.IsTerminating()) return await deletion.TryFinishAsync(stop) ? null : WaitInterval;
        if (document.Annotation(AppAnnotations.Adopting) is not null) return null;
        if (await deletion.TryAddFinalizerAsync(stop)) return TimeSpan.Zero;

        var app = stored.As<App>();
        var progress = new AppProgress(app, clusterId, time.GetUtcNow());
        var running = app.Status.Operation;
        var servers = running is null ? await client.ListAsync<DatabaseServer>(new(@namespace), stop) : [];
        var status = progress.Begin(servers, DatabaseRunner.NewToken(16));
        var delay = status is null && running is null ? progress.RetryDelay : TimeSpan.Zero;
        OperationStep? step = null;
        if (status is null && running is not null)
        {
            var runner = new AppRunner(client, time);
            var world = await runner.ReadAsync(app, running, stop);
            (step, var outcome) = await RunAsync(runner, world, stop);
            if (outcome.IsWaiting) delay = WaitInterval;
            var operation = outcome.Failure is not { } rejection ? outcome.Operation
                : running.Failed(new() { Cause = AppCause.Rejected, Message = rejection });
            var isLast = running.Stage == AppStage.Pruning && outcome.Failure is not null;
            status = progress.Advance(operation, outcome.HasEnded || isLast);
        }

        status = progress.Describe(status ?? app.Status, (step as OperationStep.Wait)?.Detail);
        if (!await TrySaveAsync(client, stored, status, stop)) return TimeSpan.Zero;
        if (running is not null && status.Operation is null) RecordResult(stored, status.History[^1]);
        return delay;
    }

    /// <returns>False if the App has changed since it was read.</returns>
    public static async Task<bool> TrySaveAsync(
        IResourceClient client, ResourceObject stored, AppStatus status, CancellationToken stop)
    {
        var document = stored.ToDocument();
        document["status"] = ToJson(status);
        if (JsonNode.DeepEquals(document["status"], ToJson(stored.As<App>().Status))) return true;
        try
        {
            await client.UpdateAsync(stored.Key, "status", JsonBytes.Of(document), WriteQuery.Default, stop);
            return true;
        }
        catch (ApiException race) when (race.Status.Code is 404 or 409)
        {
            return false;
        }

        static JsonNode? ToJson(AppStatus one) =>
            JsonSerializer.SerializeToNode(new() { Status = one }, App.TypeInfo).At("status")?.DeepClone();
    }

    // A webhook may be down for good, and an object that is being deleted may never go.
    private static async Task<(OperationStep, StepOutcome<AppOperation>)> RunAsync(
        AppRunner runner, AppWorld world, CancellationToken stop)
    {
        const string Reason = "the API";
        var step = AppPlanner.Next(world);
        var problem = "an object that it writes keeps changing, or is being deleted";
        try
        {
            var outcome = await runner.RunAsync(world, step, stop);
            if (!outcome.IsWaiting || outcome.Operation.WaitingFor is not (null or Reason)) return (step, outcome);
        }
        catch (ApiException failure) when (failure.Status.Code >= 500)
        {
            problem = failure.Message;
        }

        var isLate = world.Operation.WaitingFor == Reason && world.Now - world.Operation.WaitingSince > world.Timeout;
        step = isLate ? new OperationStep.Fail(problem) : new OperationStep.Wait(Reason) { Detail = problem };
        return (step, await runner.RunAsync(world, step, stop));
    }

    private void RecordResult(ResourceObject stored, AppOperation result)
    {
        var subject = result.Request.Description ?? result.Request.Action;
        if (result.Failure is { } failure)
        {
            var message = $"{subject} has failed: {failure.Summary()}";
            record(new(stored.Key, stored.Uid, null, "Warning", "OperationFailed", message));
        }
        else if (result.Release is { } release)
        {
            var message = string.Join("; ", result.Warnings.Prepend($"Released v{release.Number}: {subject}"));
            record(new(stored.Key, stored.Uid, null, "Normal", "OperationSucceeded", message));
        }
    }
}
