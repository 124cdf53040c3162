using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Controllers.Planning;

namespace ControlPlane.Cli.Hosts;

/// <summary>One run of <c>host prepare-reboot</c>. If it fails or is interrupted, it cancels the reboot.</summary>
internal sealed class RebootPreparation(string name, Cluster cluster, Terminal terminal)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(15);
    private static readonly Version FirstReleaseThatReturns = new(0, 7);

    private readonly HashSet<string> _printed = [];
    private readonly TimeSpan _startedAt = TimeProvider.System.GetUptime();
    private TimeSpan _timeout;

    private IResourceClient Client => cluster.Client;

    private ResourceKey Key => new(Node.Resource, null, name);

    public async Task RunAsync(TimeSpan timeout, CancellationToken stop)
    {
        _timeout = timeout;
        RequireCapableAgent(await ReadNodeAsync(stop));
        try
        {
            await WaitAsync(() => TryMarkAsync(stop), stop);
            var placed = await DrainPlanner.PlanAsync(Client, name, DateTimeOffset.UtcNow, stop);
            var fitting = placed.Where(one => one.NodeName is not null && one.Victims.IsEmpty)
                .Select(one => (one.Pod.Namespace, one.Pod.Name)).ToHashSet();
            await WaitAsync(() => MovePodsAsync(fitting, stop), stop);
            var plan = await ReadPlanAsync(stop);
            await MoveLeaderAsync(plan, stop);
            foreach (var outage in plan.FindOutages()) terminal.Out.WriteLine($"The reboot stops {outage}");
        }
        catch
        {
            await UndoAsync();
            throw;
        }

        terminal.Out.WriteLine($"Ready: reboot {name} now. It returns to service at its boot");
    }

    public async Task CancelAsync(CancellationToken stop)
    {
        await ReadNodeAsync(stop);
        var wasMarked = await UnmarkAsync(stop);
        terminal.Out.WriteLine(wasMarked ? $"Canceled the reboot of {name}" : $"No reboot of {name} is planned");
    }

    private void RequireCapableAgent(Node node)
    {
        var version = node.Status.NodeInfo?.KubeletVersion ?? "";
        if (!node.IsReady) throw new UserException($"the node {name} is not ready, so it needs no preparation");
        if (Version.TryParse(version.TrimStart('v').Split('-')[0], out var release)
            && release >= FirstReleaseThatReturns)
        {
            return;
        }

        throw new UserException($"the agent of {name} has the version {version}, and would not return it to service. "
            + "Upgrade it, or use `kubectl drain` and `kubectl uncordon`");
    }

    private async Task<Node> ReadNodeAsync(CancellationToken stop) => await Client.FindAsync<Node>(null, name, stop)
        ?? throw new UserException($"the cluster has no node {name}; see `controlplane get nodes`");

    private async Task<RebootPlan> ReadPlanAsync(CancellationToken stop)
    {
        var nodes = await Client.ListAsync<Node>(ListQuery.All, stop);
        var host = nodes.Find(node => node.Metadata.Name == name) ?? await ReadNodeAsync(stop);
        var listing = await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop);
        var pods = await Client.ListAsync<Pod>(ListQuery.All, stop);
        var local = new ListQuery(FieldSelector: $"{PersistentVolume.NodeField}={name}");
        return new RebootPlan(host, listing, nodes, pods.FindAll(pod => !pod.IsFinished))
        {
            Budgets = await Client.ListAsync<PodDisruptionBudget>(ListQuery.All, stop),
            Volumes = await Client.ListAsync<PersistentVolume>(local, stop),
            Jobs = await Client.ListAsync<Job>(ListQuery.All, stop),
        };
    }

    private async Task<List<string>> TryMarkAsync(CancellationToken stop)
    {
        var obstacles = await FindObstaclesAsync();
        if (obstacles.Count > 0) return obstacles;
        await Client.RetryOnConflictAsync(Key, async _ =>
            await Client.MergePatchAsync(Key, PlannedReboot.MarkPatch(await ReadNodeAsync(stop)), stop), stop);

        // Of two hosts that are marked at once, at least one sees the other here. Both may yield, hence the jitter.
        obstacles = await FindObstaclesAsync();
        if (obstacles.Count == 0) return [];
        await UnmarkAsync(stop);
        await Task.Delay(PollInterval * Random.Shared.NextDouble(), stop);
        return obstacles;

        async Task<List<string>> FindObstaclesAsync()
        {
            var plan = await ReadPlanAsync(stop);
            return [.. plan.FindObstacles(stays: pod => !plan.CanMove(pod))];
        }
    }

    /// <param name="fitting">The pods for which another node has room.</param>
    private async Task<List<string>> MovePodsAsync(HashSet<(string?, string)> fitting, CancellationToken stop)
    {
        var plan = await ReadPlanAsync(stop);
        var waits = plan.FindScheduledRuns().Select(pod => $"the scheduled run in {RebootPlan.LabelOf(pod)}").ToList();
        var moving = plan.OwnPods.Where(pod => fitting.Contains((pod.Metadata.Namespace, pod.Metadata.Name)));
        foreach (var pod in moving.Where(plan.CanMove))
        {
            var objection = pod.IsAlive && plan.MayEvict(pod) ? await EvictAsync(pod, stop) : null;
            waits.Add($"{RebootPlan.LabelOf(pod)} to move{(objection is null ? "" : $": {objection}")}");
        }

        return waits.Count > 0 ? waits : [.. plan.FindObstacles(stays: _ => true)];
    }

    /// <returns>Why it cannot be evicted yet, or null.</returns>
    private async Task<string?> EvictAsync(Pod pod, CancellationToken stop)
    {
        var eviction = new JsonObject { ["apiVersion"] = "policy/v1", ["kind"] = "Eviction" };
        eviction.Metadata()["name"] = pod.Metadata.Name;
        eviction.ObjectOrNew("deleteOptions").ObjectOrNew("preconditions")["uid"] = pod.Metadata.Uid;
        var path = $"/api/v1/namespaces/{pod.Metadata.Namespace}/pods/{pod.Metadata.Name}/eviction";
        try
        {
            await cluster.Connection.FetchAsync(HttpMethod.Post, path, JsonBytes.Of(eviction), cancellationToken: stop);
            return null;
        }
        catch (ApiException rejection) when (rejection.Status.Code is 404 or 409 or 429)
        {
            return rejection.Status.Code == 429 ? rejection.Message : null;
        }
    }

    // A transfer is faster than the election that would follow the shutdown.
    private async Task MoveLeaderAsync(RebootPlan plan, CancellationToken stop)
    {
        if (plan.Member?.Role != "leader" || plan.RemainingVoters.MaxBy(one => one.MatchIndex) is not { } next) return;
        var request = new MemberRequest(Target: next.Id);
        await Retries.WhileAsync(
            () => MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Post, "move-leader", request, stop),
            MemberApi.MayBeTemporary, PollInterval, RequestTimeout, stop);
        terminal.Out.WriteLine($"Moved the leadership to {next.Name}");
    }

    /// <param name="step">Returns what it still waits for.</param>
    private async Task WaitAsync(Func<Task<List<string>>> step, CancellationToken stop)
    {
        var left = _timeout - (TimeProvider.System.GetUptime() - _startedAt);
        if (left < TimeSpan.Zero) left = TimeSpan.Zero;
        var waits = await Poll.UntilAsync(TryAsync, IsDone, PollInterval, left, TimeProvider.System, stop);
        if (waits.Count == 0) return;
        throw new UserException($"{name} cannot be spared after {_timeout.TotalSeconds:0} s. Remove the cause, or "
            + "raise --timeout", [.. waits.Select(wait => $"It waits for {wait}")]);

        async Task<List<string>> TryAsync()
        {
            try
            {
                return await step();
            }
            catch (Exception outage) when (outage is IOException || MemberApi.MayBeTemporary(outage))
            {
                return [$"the API: {outage.Message}"];
            }
        }

        bool IsDone(List<string> reasons)
        {
            foreach (var reason in reasons.Where(_printed.Add)) terminal.Out.WriteLine($"Waiting for {reason} …");
            return reasons.Count == 0;
        }
    }

    private Task<bool> UnmarkAsync(CancellationToken stop) => Client.RetryOnConflictAsync(Key, async stored =>
    {
        if (stored?.As<Node>() is not { } node || !PlannedReboot.IsSet(node)) return false;
        await Client.MergePatchAsync(Key, PlannedReboot.UnmarkPatch(node, returnedAt: null), stop);
        return true;
    }, stop);

    // It also runs after Ctrl-C, and so has its own timeout.
    private async Task UndoAsync()
    {
        using var timeout = new CancellationTokenSource(RequestTimeout);
        try
        {
            if (await UnmarkAsync(timeout.Token)) terminal.Out.WriteLine($"Canceled the reboot of {name}");
        }
        catch (Exception failure) when (failure is IOException or ApiException or OperationCanceledException)
        {
            terminal.Error.WriteLine($"warning: {name} may still be cordoned. Run this command with --cancel");
        }
    }
}
