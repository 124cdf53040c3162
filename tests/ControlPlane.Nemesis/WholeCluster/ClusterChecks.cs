using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Client.Http;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>
/// Compares the cluster with what clients and pods have recorded. The methods that return a problem check a state that
/// the cluster must reach, and those that throw check what must never happen.
/// </summary>
internal sealed class ClusterChecks(IReadOnlyList<IResourceClient> servers, string directory)
{
    // The schedules in workloads.yaml.
    private static readonly TimeSpan CronPeriod = TimeSpan.FromMinutes(1), WorkflowPeriod = TimeSpan.FromSeconds(15);

    // A pod of the Deployment touches its file every second.
    private static readonly TimeSpan AliveWithin = TimeSpan.FromSeconds(4);

    public async Task<string?> NodesAsync(int count)
    {
        foreach (var server in servers)
        {
            var ready = (await ListAsync<Node>(server)).Count(node => node.IsReady);
            if (ready != count) return $"{ready} of {count} nodes are ready";
        }

        return null;
    }

    /// <summary>A follower's writes would be fenced, so only its metrics show that it runs controllers.</summary>
    public static async Task<string?> FollowersAsync(IEnumerable<HttpResourceClient> servers)
    {
        foreach (var (index, server) in servers.Index())
        {
            var page = await ClusterWorkload.TryAsync(
                token => server.Connection.FetchAsync(HttpMethod.Get, "/metrics", cancellationToken: token));
            if (page is null) return $"s{index} serves no metrics";
            var leads = page.AsSpan().IndexOf("_is_leader 1\n"u8) >= 0;
            if (leads == page.AsSpan().IndexOf("\nworkqueue_depth{"u8) >= 0) continue;
            return leads ? $"s{index} leads without controllers" : $"s{index} runs controllers as a follower";
        }

        return null;
    }

    public async Task<string?> SchedulesAsync(DateTimeOffset until) =>
        (await OnlyAsync<CronJob>()).Status.LastScheduleTime + CronPeriod > until
        && (await OnlyAsync<Workflow>()).Status.LastScheduleTime + WorkflowPeriod > until
            ? null : "a schedule has not caught up";

    public async Task<string?> WorkloadsAsync()
    {
        if (await ListAsync<WorkflowRun>() is [var run, ..])
        {
            return $"run {run.Metadata.Name} is left: {string.Join(", ", run.Status.Steps)}";
        }

        if (await ListAsync<Job>() is [var job, ..]) return $"job {job.Metadata.Name} is left: {job.Status}";
        var web = await OnlyAsync<Deployment>();
        var pods = await ListAsync<Pod>();
        if (pods.Find(pod => !pod.IsReady || !pod.IsAlive) is { } left)
        {
            return $"pod {left.Metadata.Name} on {left.Spec.NodeName} is not ready, or terminating: {left.Status}";
        }

        if (web.Status.ObservedGeneration != web.Metadata.Generation || pods.Count != web.Replicas
            || web.Status.UpdatedReplicas != web.Replicas || web.Status.AvailableReplicas != web.Replicas)
        {
            return $"the rollout is incomplete, with {pods.Count} pods: {web.Status}";
        }

        var alive = new DirectoryInfo(directory).GetFiles($"{ClusterWorkload.Name}-*")
            .Where(file => DateTime.UtcNow - file.LastWriteTimeUtc < AliveWithin).Select(file => file.Name).ToHashSet();
        alive.SymmetricExceptWith(pods.Select(pod => pod.Metadata.Name));
        return alive.Count == 0 ? null : $"pods and running processes differ in {string.Join(", ", alive)}";
    }

    /// <returns>A summary.</returns>
    public async Task<string> RequireWritesAsync(ClusterWorkload workload)
    {
        var objects = workload.Acknowledged;
        var generations = workload.Generations;
        Require(!objects.IsEmpty && generations.Count > 0, "no write was acknowledged");
        Require(generations.SequenceEqual(generations.Distinct().Order())
            && (await OnlyAsync<Deployment>()).Metadata.Generation >= generations[^1], "a rollout was lost");
        foreach (var (index, server) in servers.Index())
        {
            var stored = (await ListAsync<ConfigMap>(server)).ToDictionary(map => map.Metadata.Name);
            foreach (var (name, uid) in objects)
            {
                Require(stored.GetValueOrDefault(name)?.Metadata.Uid == uid,
                    $"s{index} lost the {(uid is null ? "deletion" : "creation")} of {name}");
            }
        }

        return $"{objects.Count} acknowledged objects and {generations.Count} rollouts, none lost";
    }

    /// <returns>A summary.</returns>
    public async Task<string> RequireOneJobPerSlotAsync()
    {
        var lines = (await File.ReadAllLinesAsync(Path.Combine(directory, "ledger"))).Select(line => line.Split(' '));
        var order = lines.Select(line => line[0]).ToList();
        var jobs = lines.ToLookup(line => line[0], line => line[1]);
        var cron = await OnlyAsync<CronJob>();
        var flow = await OnlyAsync<Workflow>();
        var expected = new List<string>();
        for (var slot = cron.Status.LastScheduleTime; slot > cron.Metadata.CreationTimestamp; slot -= CronPeriod)
        {
            expected.Add($"{ClusterWorkload.Name}-{slot.Value.ToUnixTimeSeconds() / 60}");
        }

        var cronCount = expected.Count;
        for (var slot = flow.Metadata.CreationTimestamp; slot <= flow.Status.LastScheduleTime; slot += WorkflowPeriod)
        {
            var run = Timestamps.Format(slot);
            foreach (var step in flow.Spec.Steps)
            {
                expected.Add($"{run}/{step.Name}");
                Require(step.After.All(parent => order.IndexOf($"{run}/{parent}") < order.IndexOf(expected[^1])),
                    $"{expected[^1]} did not run after its parents");
            }
        }

        foreach (var key in expected.Union(order))
        {
            Require(jobs[key].Distinct().Count() == 1, $"{key} ran in {jobs[key].Distinct().Count()} Jobs");
        }

        return $"{cronCount} cron slots and {expected.Count - cronCount} workflow steps, each in one Job; "
            + $"Jobs repeated {order.Count - jobs.Count} lost pods";
    }

    private static void Require(bool holds, string violation)
    {
        if (!holds) throw new GuaranteeViolationException(violation);
    }

    private async Task<T> OnlyAsync<T>() where T : class, IResource<T> => await ListAsync<T>() is [var only] ? only
        : throw new GuaranteeViolationException($"the {T.Resource.Kind.Kind} was lost");

    private async Task<List<T>> ListAsync<T>(IResourceClient? server = null) where T : class, IResource<T>
    {
        var query = new ListQuery(T.Resource.IsNamespaced ? ClusterWorkload.Namespace : null);
        var list = await ClusterWorkload.TryAsync(token => (server ?? servers[0]).ListAsync(T.Resource, query, token))
            ?? throw new TimeoutException($"a server does not list {T.Resource.Plural}");
        return [.. list.Items.Select(item => item.As<T>())];
    }
}
