using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Jobs;

/// <summary>Starts, retries, cancels and deletes jobs. Each method returns the exit code.</summary>
internal sealed class JobLauncher(Cluster cluster, Terminal terminal)
{
    private readonly JobStore _store = new(cluster.Client, cluster.Namespace);

    /// <summary>Asks a person at a terminal a question, and throws unless they agree.</summary>
    public Func<string, Task> ConfirmAsync { get; init; } = _ => Task.CompletedTask;

    public async Task<int> RunAsync(JobRequest request, CancellationToken stop)
    {
        var name = request.Name ?? NewName(request.Directory);
        if (request.OutputFormat is null)
        {
            await RequireFreeAsync(name, stop);
            var draft = JobManifest.Of(request, name, new JobImage(JobImage.BuildName));
            await cluster.Client.CreateAsync<Job>(cluster.Namespace, draft, stop, new WriteQuery(DryRun: true));
        }

        await JobPreflight.CheckAsync(request, _store, terminal.Error, stop);
        await using var ports = new PortForwarder(cluster, terminal);
        foreach (var port in request.Ports) ports.Listen(port);
        var image = await JobImage.PrepareAsync(request, cluster, terminal.OnlyErrors(), stop);
        var document = JobManifest.Of(request, name, image);
        if (request.OutputFormat is { } format) return Print(document, format);
        await _store.SubmitAsync(document, stop);
        var watcher = new JobWatcher(cluster, terminal, name)
        {
            Ports = ports,
            Attaches = request.IsInteractive,
            HasTty = request.HasTty,
        };
        terminal.Error.WriteLine($"Submitted job {name}");
        return request.IsDetached ? watcher.Detach() : await watcher.FollowAsync(stop);
    }

    public async Task<int> RetryAsync(string name, RetryLimits limits, bool isDetached, CancellationToken stop)
    {
        var job = await _store.GetAsync(name, stop);
        await RequireFinishedAsync(job, stop);
        var results = await JobResults.ListAsync(cluster, job, stop);

        // A job that has ended with its first rank has no failed task.
        var indexes = job.Latest.IsComplete ? IndexSet.Empty : job.Unfinished;
        if (results.Missing.Count > 0 && results.Errors.Count > 0)
        {
            terminal.Error.WriteLines(results.Errors.Select(error => $"warning: {error}"));
            terminal.Error.WriteLine($"warning: the results of tasks {results.Missing} may be there; they are run "
                + "again only once such a node is fenced or deleted");
        }
        else
        {
            indexes = indexes.Union(results.Missing);
        }

        if (indexes.Count == 0) throw new UserException($"job {name} has no failed task and no lost result to retry");
        if (job.IsGang) indexes = job.Indexes;
        var stored = await cluster.Client.GetAsync(job.Latest.ToKey(), stop);
        var holders = results.Stored.Where(one => indexes.Contains(one.Id.Index)).Select(one => one.Node);
        var document = JobManifest.RetryOf(job, stored.ToDocument(), indexes, limits, holders.Concat(results.Silent));
        var retry = await _store.SubmitAsync(document, stop);
        await _store.BindToRetryAsync(job.Latest, retry, stop);
        terminal.Error.WriteLine($"Retrying tasks {indexes} of job {job.Name}");
        var watcher = new JobWatcher(cluster, terminal, job.Name);
        return isDetached ? watcher.Detach() : await watcher.FollowAsync(stop);
    }

    public async Task<int> CancelAsync(string name, CancellationToken stop)
    {
        var submitted = await _store.GetAsync(name, stop);
        var job = submitted.Latest;
        var user = await UserAsync(stop);
        var wasFinished = job.IsFinished;
        var owner = OtherOwnerOf(submitted, user);
        if (!wasFinished && owner is not null) await ConfirmAsync($"This stops job {name} of {owner}.");
        if (!wasFinished) job = await _store.CancelAsync(job, user, stop);
        if (!job.IsFinished)
        {
            throw new UserException($"job {name} is canceled, but a task has not stopped; its node may be down");
        }

        if (wasFinished || job.IsComplete) terminal.Out.WriteLine($"Job {name} had already finished");
        else terminal.Out.WriteLine($"Canceled job {name}{Of(owner)}; its logs and results stay");
        return ExitCode.Success;
    }

    public async Task<int> DeleteAsync(string name, CancellationToken stop)
    {
        var job = await _store.FindAsync(name, stop);
        if (job is { IsCanceled: false }) await RequireFinishedAsync(job, stop);
        var owner = job is null ? null : OtherOwnerOf(job, await UserAsync(stop));
        if (job is not null) await ConfirmAsync($"This deletes job {job.Name}{Of(owner)}, and its results.");
        foreach (var attempt in job?.Attempts ?? []) await _store.DeleteAsync(attempt, stop);

        // Also without the job, which kubectl may have deleted.
        var errors = await JobResults.DeleteOrphansAsync(cluster, stop);
        terminal.Error.WriteLines(errors.Select(error => $"warning: results may stay until they expire: {error}"));
        if (job is null) throw _store.NotFound(name);
        if (!job.Latest.IsFinished)
        {
            terminal.Error.WriteLine("warning: a task has not stopped; its result stays until the next `job delete`");
        }

        terminal.Out.WriteLine($"Deleted job {job.Name}{Of(owner)} and its results");
        return ExitCode.Success;
    }

    private async Task RequireFreeAsync(string name, CancellationToken stop)
    {
        if (await _store.FindAsync(name, stop) is not { } existing) return;
        throw new UserException(OtherOwnerOf(existing, await UserAsync(stop)) is { } owner
            ? $"the job \"{name}\" exists, and belongs to {owner}; choose another --name"
            : $"the job \"{name}\" exists; choose another --name, or run `controlplane job delete {name}`");
    }

    // The ServiceAccounts of a namespace count as one submitter.
    private static string? OtherOwnerOf(SubmittedJob job, string user)
    {
        if (user.Split(':') is ["system", "serviceaccount", var home, _]) user = $"system:serviceaccounts:{home}";
        var owner = job.Attempts[0].Metadata.Annotations?.GetValueOrDefault(Queue.SubmitterAnnotation);
        return owner == user ? null : owner;
    }

    private static string Of(string? owner) => owner is null ? "" : $" of {owner}";

    private Task<string> UserAsync(CancellationToken stop) => AppSession.UserOfAsync(cluster, stop);

    private async Task RequireFinishedAsync(SubmittedJob job, CancellationToken stop)
    {
        if (job.Latest.IsFinished) return;
        if (OtherOwnerOf(job, await UserAsync(stop)) is { } owner)
        {
            throw new UserException($"job {job.Name} of {owner} has not finished; wait for it");
        }

        throw new UserException($"job {job.Name} has not finished; wait, or run `controlplane job cancel {job.Name}`");
    }

    private static string NewName(string directory)
    {
        var suffix = RandomNumberGenerator.GetString("bcdfghjklmnpqrstvwxz2456789", 5);
        var name = $"{AppName.OfDirectory(directory)}-{suffix}";
        return AppName.IsValid(name) ? name : $"job-{suffix}";
    }

    private int Print(JsonObject job, string format)
    {
        var objects = new JsonArray([.. JobManifest.CompanionsOf(job).Select(one => one.Document), job]);
        foreach (var item in objects) item!["metadata"]!["namespace"] = cluster.Namespace;
        var list = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "List", ["items"] = objects };
        if (format == "json") terminal.Out.WriteJson(list);
        else terminal.WriteYaml(objects);
        return ExitCode.Success;
    }
}
