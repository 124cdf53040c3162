using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Cli.Jobs;

/// <summary>Reads and writes a namespace's jobs, with the caller's permissions.</summary>
internal sealed record JobStore(IResourceClient Client, string Namespace)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan ControllerTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Selects the events about pods that a quota or a policy has rejected.</summary>
    public ListQuery FailedCreates => new(Namespace, null, "reason=FailedCreate");

    public ListQuery TaskEvents => new(Namespace, null, $"reason={JobMarkers.TaskEventReason}");

    /// <summary>Selects the Jobs or pods of one job, or of all.</summary>
    public ListQuery QueryOf(string? name) =>
        new(Namespace, name is null ? JobMarkers.NameLabel : $"{JobMarkers.NameLabel}={name}");

    public Task<List<SubmittedJob>> ListAsync(CancellationToken stop) => ListAsync(QueryOf(null), stop);

    /// <summary>Returns null if there is none. The name in a CronJob's template selects its last run.</summary>
    public async Task<SubmittedJob?> FindAsync(string name, CancellationToken stop)
    {
        var own = await Client.FindAsync(new(Job.Resource, Namespace, name), stop);
        var label = (own is null ? null : JobMarkers.NameOf(own.As<Job>().Metadata)) ?? name;
        var jobs = await ListAsync(new(Namespace, $"{JobMarkers.NameLabel} in ({name},{label})"), stop);
        return jobs.Find(job => job.Name == name)
            ?? jobs.FindLast(job => JobMarkers.NameOf(job.Latest.Metadata) == name);
    }

    public async Task<SubmittedJob> GetAsync(string name, CancellationToken stop) =>
        await FindAsync(name, stop) ?? throw NotFound(name);

    public UserException NotFound(string name) =>
        new($"there is no job \"{name}\" in the namespace \"{Namespace}\"; see `controlplane job list`");

    /// <summary>Returns null if the object does not exist, or the user may not read it.</summary>
    public async Task<JsonObject?> FindVisibleAsync(ResourceKey key, CancellationToken stop)
    {
        try
        {
            return (await Client.FindAsync(key, stop))?.ToDocument();
        }
        catch (ApiException hidden) when (hidden.Status.Code == 403)
        {
            return null;
        }
    }

    /// <summary>Returns the pool's amounts, or null if the user cannot see them.</summary>
    public async Task<JsonObject?> FindPoolAsync(CancellationToken stop) =>
        (await FindVisibleAsync(new(Queue.Resource, null, Queue.DefaultName), stop)).Object("status", "pool");

    /// <summary>Creates a Job and its companions. No pod starts unless all of them exist.</summary>
    /// <remarks>
    /// If the process is killed meanwhile, the Job controller fails the Job. It does not create the companions, because
    /// it has permissions that the user may lack.
    /// </remarks>
    public async Task<Job> SubmitAsync(JsonObject document, CancellationToken stop)
    {
        var companions = JobManifest.CompanionsOf(document);
        var isStaged = companions.Count > 0;
        document.ObjectOrNew("spec")["suspend"] = isStaged;
        if (isStaged) document.Metadata().ObjectOrNew("annotations")[JobMarkers.Submitting] = "true";

        // Not interrupted, because the user would not know whether the job exists.
        stop.ThrowIfCancellationRequested();
        var job = await Client.CreateAsync<Job>(Namespace, document, CancellationToken.None);
        if (!isStaged) return job;
        try
        {
            foreach (var (resource, companion) in companions)
            {
                companion.Metadata()["ownerReferences"] = new JsonArray(ReferenceTo(job));
                await Client.CreateAsync(resource, Namespace, JsonBytes.Of(companion), WriteQuery.Default, stop);
            }

            var resume = new JsonObject { ["spec"] = new JsonObject { ["suspend"] = false } };
            resume.Metadata()["annotations"] = new JsonObject { [JobMarkers.Submitting] = null };
            var resumed = (await Client.MergePatchAsync(job.ToKey(), resume, stop)).As<Job>();
            if (resumed.Status.Conditions.All(one => one.Reason != JobMarkers.InterruptedReason)) return job;
            throw new UserException($"submitting job {job.Metadata.Name} took too long; run the command again");
        }
        catch
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
            await DeleteAsync(job, limit.Token);
            throw;
        }
    }

    /// <summary>Makes an earlier attempt, and so its results, last exactly as long as its retry.</summary>
    public Task BindToRetryAsync(Job earlier, Job retry, CancellationToken stop)
    {
        var patch = new JsonObject { ["spec"] = new JsonObject { ["ttlSecondsAfterFinished"] = null } };
        patch.Metadata()["ownerReferences"] = new JsonArray(ReferenceTo(retry));
        return earlier.Metadata.ControllerRef is null
            ? Client.MergePatchAsync(earlier.ToKey(), patch, stop) : Task.CompletedTask;
    }

    /// <summary>Makes the Job fail, which unlike a deletion keeps its record, and waits for its pods.</summary>
    /// <returns>The Job, which is unfinished if a pod has not stopped in time.</returns>
    public async Task<Job> CancelAsync(Job job, string user, CancellationToken stop)
    {
        var patch = new JsonObject { ["spec"] = new JsonObject { ["suspend"] = false, ["activeDeadlineSeconds"] = 1 } };
        patch.Metadata()["annotations"] = new JsonObject { [JobMarkers.Canceled] = user };
        await Client.MergePatchAsync(job.ToKey(), patch, stop);
        return await WaitAsync(job, now => now.IsFinished, stop);
    }

    public Task DeleteAsync(Job job, CancellationToken stop) => Client.DeleteIfExistsAsync(
        job.ToKey(), new DeleteQuery(DeletePropagation.Background, Uid: job.Metadata.Uid), stop);

    private async Task<List<SubmittedJob>> ListAsync(ListQuery query, CancellationToken stop)
    {
        var jobs = await Client.ListAsync<Job>(query, stop);
        return SubmittedJob.Group(jobs, await Client.ListAsync<Pod>(query, stop));
    }

    private static JsonObject ReferenceTo(Job job) => new()
    {
        ["apiVersion"] = Job.Resource.Kind.ApiVersion,
        ["kind"] = Job.Resource.Kind.Kind,
        ["name"] = job.Metadata.Name,
        ["uid"] = job.Metadata.Uid,
    };

    private Task<Job> WaitAsync(Job job, Func<Job, bool> isDone, CancellationToken stop) => Poll.UntilAsync(
        () => Client.GetAsync<Job>(Namespace, job.Metadata.Name, stop), isDone, PollInterval, ControllerTimeout,
        TimeProvider.System, stop);
}
