using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// Serves <see cref="TaskSource.Path"/> to agents. With only a <c>namespace</c>, it lists the UIDs of its Jobs. With a
/// <c>pod</c>, it chooses the results that the pod resumes from, or those of an input's <c>volume</c>. With <c>node</c>
/// and <c>result</c> too, it returns one of them.
/// </summary>
/// <remarks>It responds with 409 if the task should start later, and with 410 if it never can.</remarks>
internal sealed class TaskFilesEndpoint(ApiPipeline pipeline, JobResultsEndpoint results)
{
    public async Task ServeAsync(HttpContext http, Caller caller)
    {
        var request = http.Request;
        var stop = http.RequestAborted;
        if (request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var @namespace = request.Text("namespace");
        if (@namespace.Length == 0) throw ApiErrors.BadRequest("namespace: is required");
        if (request.Text("pod").Length == 0)
        {
            var listing = new JsonObject();
            listing.SetTexts("jobs", [.. await results.ListJobUidsAsync(@namespace, stop)]);
            await SmallBody.RespondAsync(http, listing);
            return;
        }

        var key = new ResourceKey(Pod.Resource, @namespace, request.Text("pod"));
        var pod = (await pipeline.GetAsync(key, Freshness.Consistent, stop)).As<Pod>();
        if (NodeScope.Of(caller) is { } scope && !scope.Covers(pod.Spec.NodeName))
        {
            throw ApiErrors.Forbidden(key.Resource, key.Name, $"it is not bound to {scope}, the node of this agent");
        }

        var volume = request.Text("volume");
        var resumes = volume.Length == 0;
        var attempts = await AttemptsOfAsync(pod, volume, stop);
        if (request.Text("result") is not { Length: > 0 } id)
        {
            var plan = resumes ? ChooseLastAsync(pod, attempts, stop) : ChooseInputAsync(pod, attempts, stop);
            await SmallBody.RespondAsync(http, await plan);
            return;
        }

        var isAllowed = TaskResult.Parse(id) is { } result && attempts.Exists(job => IsOf(job, result))
            && (!resumes || result.Index == JobMarkers.IndexOf(pod));
        if (!isAllowed) throw ApiErrors.Forbidden(key.Resource, key.Name, $"\"{id}\" is not a result that it gets");
        await results.SendAsync(http, @namespace, resumes ? TaskResult.ExportRun : TaskResult.Export);
    }

    private async Task<List<Job>> AttemptsOfAsync(Pod pod, string volume, CancellationToken stop)
    {
        var inputs = TaskSource.ParseInputs(pod.Metadata.Annotations?.GetValueOrDefault(TaskSource.Inputs));
        var source = (volume.Length == 0 ? TaskSource.ResumedBy(pod.Metadata) : inputs.GetValueOrDefault(volume))
            ?? throw ApiErrors.Forbidden(Pod.Resource, pod.Metadata.Name, "it asks for no such files");
        var selection = Selection.Parse(Job.Resource, pod.Metadata.Namespace, null, null);
        var stored = await pipeline.ListAsync(new(selection, Freshness.Consistent), stop);

        // Only these can have the name, or the label with it.
        var name = Encoding.UTF8.GetBytes($"\"{source.Name}\"");
        var jobs = stored.Records.Where(record => record.Value.Span.IndexOf(name) >= 0)
            .Select(record => StoredObjects.ToObject(Job.Resource, record).As<Job>());
        return source.AttemptsIn(jobs) is [_, ..] attempts ? attempts
            : throw ApiErrors.Expired($"job {source.Name}, whose files the task needs, has expired or was deleted");
    }

    private async Task<JsonObject> ChooseLastAsync(Pod pod, List<Job> attempts, CancellationToken stop)
    {
        var index = JobMarkers.IndexOf(pod);
        var now = pipeline.Context.Time.GetUtcNow();
        var holders = pod.Metadata.Annotations?.GetValueOrDefault(TaskSource.LastNodes)?.Split(',') ?? [];
        var nodes = await results.ListAsync(pod.Metadata.Namespace!,
            node => node.IsReady || (holders.Contains(node.Metadata.Name) && !JobMarkers.GivesUp(pod, node, now)),
            stop);
        if (nodes.Find(node => node.Error is not null && holders.Contains(node.Name)) is { } silent)
        {
            throw ApiErrors.NotNow($"node {silent.Name} has the task's last files, and does not respond; the task "
                + "waits until it returns, or an administrator fences or deletes it");
        }

        // An older checkpoint is better than none.
        var runs = RunsIn(nodes, attempts).Where(run => run.Result.Index == index).ToList();
        var incomplete = nodes.SelectMany(node => node.IncompleteIds).ToHashSet();
        var last = runs.OrderBy(run => incomplete.Contains($"{run.Result}")).Take(1).ToList();
        var plan = PlanOf(last);
        var lost = holders.Except(nodes.Select(node => node.Name)).ToList();
        var cause = lost.Count == 0 ? "" : $", since node {string.Join(", ", lost)} is lost";
        if (last is [var (result, name)])
        {
            if (result != runs[0].Result) cause = ", since those of its last run did not fit";
            var created = Timestamps.Format(DateTimeOffset.FromUnixTimeSeconds(result.CreatedSeconds));
            plan["note"] = $"it resumes from the files of its run of {created} on node {name}{cause}";
        }
        else if (holders.Length > 0)
        {
            plan["note"] = $"it starts without earlier files{cause}";
        }

        return plan;
    }

    private async Task<JsonObject> ChooseInputAsync(Pod pod, List<Job> attempts, CancellationToken stop)
    {
        var name = attempts[0].Metadata.Name;
        if (!attempts[^1].IsComplete) throw ApiErrors.NotNow($"job {name}, its input, has not succeeded yet");
        var nodes = await results.ListAsync(pod.Metadata.Namespace!, _ => true, stop);
        var runs = RunsIn(nodes, attempts).Where(run => run.Result.HasSucceeded).DistinctBy(run => run.Result.Index)
            .OrderBy(run => run.Result.Index).ToList();
        var completed = attempts.Select(
            job => IndexSet.Parse(job.Status.CompletedIndexes, job.Spec.Completions ?? 0)
                .Except(JobMarkers.SkippedBy(job)));
        var missing = completed.Aggregate((all, next) => all.Union(next))
            .Except(IndexSet.From(runs.Select(run => run.Result.Index)));
        if (missing.Count == 0 && runs.Count > 0) return PlanOf(runs);
        if (nodes.Find(node => node.Error is not null) is { } silent)
        {
            throw ApiErrors.NotNow($"node {silent.Name} may have results of job {name}, its input: {silent.Error}");
        }

        throw ApiErrors.Expired($"job {name}, its input, lacks results; run `controlplane job retry {name}`");
    }

    // Newest first.
    private static IEnumerable<(TaskResult Result, string Node)> RunsIn(
        List<JobResultsEndpoint.NodeResults> nodes, List<Job> attempts) =>
        from node in nodes
        from result in node.Results
        let attempt = attempts.FindIndex(job => IsOf(job, result))
        where attempt >= 0 && !result.IsRunning
        orderby attempt descending, result.CreatedSeconds descending
        select (result, node.Name);

    private static bool IsOf(Job job, TaskResult result) => job.Metadata.Uid == $"{result.JobUid}";

    private static JsonObject PlanOf(List<(TaskResult Result, string Node)> runs)
    {
        var items = runs.Select(run => new JsonObject { ["id"] = $"{run.Result}", ["node"] = run.Node });
        return new() { ["results"] = new JsonArray([.. items]) };
    }
}
