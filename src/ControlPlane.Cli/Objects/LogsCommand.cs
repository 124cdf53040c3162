using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane logs</c>.</summary>
internal static class LogsCommand
{
    // With -f, the time to wait for a container to start on its node.
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    public static Command Create(Terminal terminal)
    {
        var what = new ObjectArgument<string>("what", "pods")
        {
            Description = "A pod, or a workload such as job/NAME or workflowrun/NAME for its newest or failed pod",
            HelpName = "POD | RES/NAME",
        };
        var container = new Option<string?>("--container", "-c")
        {
            Description = "Container name, if the pod has several",
            HelpName = "NAME",
        };
        var follow = new Option<bool>("--follow", "-f") { Description = "Stream new output" };
        var tail = new Option<long?>("--tail") { Description = "Show only the last N lines", HelpName = "N" };
        var previous = new Option<bool>("--previous", "-p") { Description = "Show the previous container's logs" };
        var all = new Option<bool>("--all")
        {
            Description = "Merge all pods and earlier runs, also deleted ones. Implied by --until and --grep",
        };
        var command = new CommandWithExamples("logs", "Print the logs of a container.", """
            controlplane logs job/pi
            controlplane logs -f pi-x7k2f                 # stream until the container exits
            controlplane logs web-0 -c sidecar --tail 20 --timestamps
            controlplane logs deployment/web --since 2d --grep timeout
            """)
        {
            what, container, follow, tail, previous, all,
        };
        var history = new HistoryOptions(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(tail) is < 0 and not -1)
            {
                throw new InputException($"--tail: {parsed.GetValue(tail)} is invalid; must be 0 or more");
            }

            var now = TimeProvider.System.GetUtcNow();
            var search = history.Read(parsed, now) with
            {
                Container = parsed.GetValue(container),
                Tail = parsed.GetValue(tail) is >= 0 and var lines ? lines : null,
            };
            var format = history.FormatOf(parsed);
            var query = new LogQuery(search.Container, parsed.GetValue(follow), parsed.GetValue(previous),
                format.HasTimestamps || format.IsJson, search.Tail, now - search.Since);
            var merges = parsed.GetValue(all) || search.Until is not null || search.Grep is not null;
            if (merges && query.Previous)
            {
                throw new InputException("--previous: --all, --until and --grep include earlier runs; remove it");
            }

            using var cluster = options.Connect(parsed, terminal);
            var name = parsed.GetValue(what)!;
            if (merges) await PrintHistoryAsync(terminal, cluster, name, search, query.Follow, format, stop);
            else await PrintContainerAsync(terminal, cluster, name, query, format, stop);
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task PrintContainerAsync(Terminal terminal, Cluster cluster, string what, LogQuery query,
        LogFormat format, CancellationToken cancellationToken)
    {
        try
        {
            if (query.Follow) await WaitForNodeAsync(terminal, cluster, what, cancellationToken);
            var (pod, failed) = await PodOf(cluster, what, cancellationToken);
            query = query with { Container = query.Container ?? failed };
            await using var log = await ProgressIndicator.ShowAsync(
                terminal, $"opening the log of {pod}", OpenAsync(cluster, pod, query, cancellationToken));
            if (!format.IsJson)
            {
                await terminal.CopyLogAsync(log, cancellationToken);
                return;
            }

            using var lines = new StreamReader(log);
            while (await lines.ReadLineAsync(cancellationToken) is { } line)
            {
                terminal.Out.WriteJsonLine(LogFormat.ToJson(LogFormat.ParsePodLine(line, pod, query.Container)));
            }
        }
        catch (ApiException gone) when (gone.Status.Code == 404)
        {
            terminal.Error.WriteLine("To include deleted pods, add --all.");
            throw;
        }
    }

    private static async Task PrintHistoryAsync(Terminal terminal, Cluster cluster, string what, HistoryQuery search,
        bool follows, LogFormat format, CancellationToken cancellationToken)
    {
        var parts = what.Split('/', 2);
        var resource = parts is [var type, _] ? await cluster.ResourceAsync(type, cancellationToken) : Pod.Resource;
        var key = new ResourceKey(resource, cluster.Namespace, parts[^1]);
        search = search with { Namespace = cluster.Namespace, Owner = $"{resource.Kind.Kind}/{key.Name}" };
        var client = new LogHistoryClient(cluster.Connection);
        var printer = new HistoryPrinter(terminal, ReadAsync, format) { OnEmpty = RequireKnownAsync };
        try
        {
            await printer.PrintAsync(search, follows, cancellationToken);
        }
        catch (ApiException absent) when (absent.Status.Code == 404 && absent.Status.Details?.Name is null)
        {
            // The error names no object, so the route is missing, as in Kubernetes.
            throw new UserException("the server has no log history; omit --all, --until and --grep");
        }

        IAsyncEnumerable<HistoryLine> ReadAsync(HistoryQuery wanted, CancellationToken stop) =>
            wanted.Tail is null ? client.ReadAsync(wanted, stop)
                : client.ReadAsync(wanted, stop).WithinBudget(HistoryTail.CommandBytesMax).Reverse();

        // A name without a log and without an object is probably misspelled.
        async Task RequireKnownAsync()
        {
            var any = new HistoryQuery(search.Namespace) { Owner = search.Owner, Tail = 1 };
            if (await client.ReadAsync(any, cancellationToken).AllAsync(line => line.IsNotice, cancellationToken))
            {
                await cluster.Client.GetAsync(key, cancellationToken);
            }
        }
    }

    // A Job or a pod can wait in its queue for hours.
    private static async Task WaitForNodeAsync(Terminal terminal, Cluster cluster, string what, CancellationToken stop)
    {
        var parts = what.Split('/', 2);
        if (parts[^1].Length == 0 || parts[^1].Contains('/')) return;
        var resource = parts is [var type, _] ? await cluster.ResourceAsync(type, stop) : Pod.Resource;
        var isPod = resource.Kind == Pod.Resource.Kind;
        if ((!isPod && resource.Kind != Job.Resource.Kind) || await HasStartedAsync()) return;
        if (isPod) what = $"pod/{parts[^1]}";
        terminal.Error.WriteLine($"Waiting for {what} to start; see why with: controlplane describe {what}");
        var interval = TimeSpan.FromSeconds(1);
        await Poll.UntilAsync(HasStartedAsync, interval, Timeout.InfiniteTimeSpan, TimeProvider.System, stop);

        async Task<bool> HasStartedAsync()
        {
            if (isPod) return !await IsQueuedAsync(cluster, parts[^1], stop);
            var job = await cluster.Client.GetAsync(new(Job.Resource, cluster.Namespace, parts[^1]), stop);
            return job.As<Job>().IsFinished || (await PodsOf(cluster, job, stop)).Any(pod => pod.As<Pod>().IsBound);
        }
    }

    // The log of a pod may be readable although the pod is not, or is gone.
    private static async Task<bool> IsQueuedAsync(Cluster cluster, string name, CancellationToken stop)
    {
        try
        {
            var pod = (await cluster.Client.GetAsync(new(Pod.Resource, cluster.Namespace, name), stop)).As<Pod>();
            return pod is { IsAlive: true, IsBound: false };
        }
        catch (ApiException unknown) when (unknown.Status.Code is 403 or 404)
        {
            return false;
        }
    }

    // Returns a container only if it made a Job fail.
    private static async Task<(string Pod, string? Container)> PodOf(
        Cluster cluster, string what, CancellationToken cancellationToken)
    {
        if (what.Split('/') is not [var type, { Length: > 0 } name]) return (what, null);
        var resource = await cluster.ResourceAsync(type, cancellationToken);
        if (resource.Kind == Pod.Resource.Kind) return (name, null);
        var owner = await cluster.Client.GetAsync(new(resource, cluster.Namespace, name), cancellationToken);
        if (resource.Kind == DatabaseServer.Resource.Kind)
        {
            // Without a primary, the first member's log has the most likely cause.
            return (owner.As<DatabaseServer>().Status.Primary ?? $"{name}-0", null);
        }

        if (resource.Kind == CronJob.Resource.Kind) owner = await NewestRunOf(cluster, owner, cancellationToken);
        else if (resource.Kind == WorkflowRun.Resource.Kind) owner = await StepOf(cluster, owner, cancellationToken);
        var pods = await PodsOf(cluster, owner, cancellationToken);
        if (pods.Count == 0)
        {
            throw new UserException($"{ObjectLabel.Of(owner)} has no pods yet; see why with: controlplane "
                + $"describe {ObjectLabel.Of(owner)}");
        }

        if (owner.Resource.Kind == Job.Resource.Kind && owner.As<Job>().IsFailed
            && FailedContainer.Among([.. pods.Select(pod => pod.As<Pod>())]) is { } failed)
        {
            return (failed.Pod.Metadata.Name, failed.Container);
        }

        return (pods.OrderByDescending(pod => pod.As<Pod>().Status.Phase == PodPhase.Running)
            .ThenByDescending(pod => pod.As<Pod>().IsBound)
            .ThenByDescending(pod => pod.As<Pod>().Metadata.CreationTimestamp).First().Name, null);
    }

    // Returns the Job of a failed step, or else of a running one, or else of the one that started last.
    private static Task<ResourceObject> StepOf(Cluster cluster, ResourceObject run, CancellationToken cancellationToken)
    {
        var status = run.As<WorkflowRun>().Status;
        var step = status.Steps.Concat(status.Items)
            .Where(one => one is { Job: not null, Phase: not WorkflowPhase.Pending })
            .OrderBy(one => (one.Phase == WorkflowPhase.Failed, one.Phase == WorkflowPhase.Running, one.StartTime))
            .LastOrDefault()
            ?? throw new UserException($"{ObjectLabel.Of(run)} has not started a step yet; see why with: "
                + $"controlplane describe {ObjectLabel.Of(run)}");
        return cluster.Client.GetAsync(new(Job.Resource, cluster.Namespace, step.Job!), cancellationToken);
    }

    private static async Task<ResourceObject> NewestRunOf(
        Cluster cluster, ResourceObject cronJob, CancellationToken cancellationToken)
    {
        var jobs = (await cluster.Client.ListAsync(Job.Resource, new(cluster.Namespace), cancellationToken)).Items;
        return jobs.Where(job => job.As<Job>().Metadata.ControllerRef?.Uid == cronJob.Uid)
            .MaxBy(job => job.As<Job>().Metadata.CreationTimestamp)
            ?? throw new UserException(
                $"{ObjectLabel.Of(cronJob)} has not run yet; its schedule is {cronJob.As<CronJob>().Spec.Schedule}");
    }

    private static async Task<IReadOnlyList<ResourceObject>> PodsOf(
        Cluster cluster, ResourceObject owner, CancellationToken cancellationToken)
    {
        // Every workload kind has its pod selector in spec.selector.
        var labels = owner.ToDocument()["spec"]?["selector"]?["matchLabels"] as JsonObject
            ?? throw new UserException($"{ObjectLabel.Of(owner)} does not select pods; specify a pod name instead");
        var selector = string.Join(',', labels.Select(label => $"{label.Key}={label.Value}"));
        return (await cluster.Client.ListAsync(
            Pod.Resource, new(cluster.Namespace, selector), cancellationToken)).Items;
    }

    private static Task<Stream> OpenAsync(
        Cluster cluster, string pod, LogQuery query, CancellationToken cancellationToken) => Retries.WhileAsync(
        () => cluster.Logs.OpenAsync(cluster.Namespace, pod, query, cancellationToken),
        error => query.Follow && IsWaiting(error), TimeSpan.FromMilliseconds(500), StartTimeout, cancellationToken);

    private static bool IsWaiting(Exception error) =>
        error is ApiException early && early.HasCause(StatusCauses.ContainerWaiting);
}
