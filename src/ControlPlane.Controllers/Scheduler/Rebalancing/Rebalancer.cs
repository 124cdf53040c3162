using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Rebalancing;

/// <summary>Spreads replicas again, by moving one pod at a time in each namespace (ADR 34).</summary>
/// <remarks>
/// A pass decides on the scheduling loop, and writes in the background, because admission can take seconds. The next
/// pass waits for those writes, so the two never share the records.
/// </remarks>
internal sealed class Rebalancer(ControllerContext context)
{
    // Planning a move visits every node.
    private const int PlansPerPassMax = 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);

    // A pass visits every pod, and this is about a hundred times the cost of one.
    private static readonly TimeSpan IntervalPerPod = TimeSpan.FromMicroseconds(100);

    private static readonly TimeSpan RecheckDelay = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan BlockedDelay = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan FailedDelay = TimeSpan.FromHours(1);

    private readonly MoveWriter _writer = new(context);

    // By the UID of the pods' owner.
    private Dictionary<string, Workload> _workloads = [];
    private TimeSpan _nextPassAt;
    private Task _writing = Task.CompletedTask;

    public NodeStability Nodes { get; } = new();

    /// <summary>Completes when no write is in progress.</summary>
    public Task WhenIdle() => _writing;

    /// <summary>Runs a pass, unless the last one was too recent.</summary>
    public void Update(ClusterState state, CancellationToken cancellationToken)
    {
        var now = context.Time.GetUptime();
        if (now < _nextPassAt || !_writing.IsCompleted) return;
        _nextPassAt = now + Interval + (IntervalPerPod * state.Queues.All.Sum(queue => queue.Assigned.Count));
        var crowded = state.Queues.All.SelectMany(queue => queue.Assigned.Concat(queue.Waiting))
            .Where(pod => pod.Class.Affinity.Replicas?.SharesNode == true && !pod.IsTerminating)
            .ToLookup(pod => pod.Pod.As<Pod>().Metadata.ControllerRef?.Uid ?? "");
        _workloads = crowded.Where(owner => owner.Key.Length > 0)
            .ToDictionary(owner => owner.Key, owner => _workloads.GetValueOrDefault(owner.Key) ?? new Workload());

        var busy = new HashSet<string?>();
        var failed = new List<(Pod Pod, string Reason)>();
        foreach (var replicas in crowded)
        {
            var moving = replicas.Select(pod => pod.Pod.As<Pod>())
                .FirstOrDefault(pod => ReplicaMove.ConditionOf(pod)?.IsTrue == true);
            if (moving is null) continue;
            busy.Add(moving.Metadata.Namespace);
            if (FailureOf(state, moving, replicas) is { } reason) failed.Add((moving, reason));
        }

        var planner = new MovePlanner(state, Nodes, now);
        var moves = new List<(Move Move, Workload Workload)>();
        var due = _workloads.Where(one => one.Value.DueAt <= now).OrderBy(one => one.Value.DueAt)
            .Where(one => !busy.Contains(crowded[one.Key].First().Pod.Namespace));
        foreach (var (owner, workload) in due.Take(PlansPerPassMax))
        {
            workload.DueAt = now + RecheckDelay;
            if (Plan(planner, workload, [.. crowded[owner]], now) is not { } move) continue;
            moves.Add((move, workload));
            // A second move would be planned without the first one's replacement.
            if (move.Obstacle is null) break;
        }

        _writing = WriteAsync(failed, moves, now, cancellationToken);
    }

    private string? FailureOf(ClusterState state, Pod moving, IEnumerable<ScheduledPod> replicas)
    {
        if (PostponedEviction.TimeLeft(moving, context.Time.GetUtcNow()) is null)
        {
            return "its replacement was not available within five minutes";
        }

        var replacement = replicas.FirstOrDefault(
            pod => ReplicaMove.ReplacedBy(pod.Pod.As<Pod>()) == moving.Metadata.Uid);
        var isStuck = replacement is { IsPending: true }
            && (replacement.NodeName is not null || !state.CanTry(replacement.Class, replacement.Queue));
        return isStuck ? "its replacement found no free capacity" : null;
    }

    private Move? Plan(MovePlanner planner, Workload workload, List<ScheduledPod> replicas, TimeSpan now)
    {
        var pods = replicas.ConvertAll(pod => pod.Pod.As<Pod>());
        if (pods.Exists(HasFailedLately))
        {
            // Otherwise the failed move would also count as one in vain, and wait twice.
            workload.HasMoved = false;
            return null;
        }

        if (!pods.TrueForAll(pod => pod is { IsBound: true, IsReady: true })) return null;
        var crowding = MovePlanner.CrowdingOf(replicas);
        // A webhook or another scheduler can place the replacement elsewhere than planned, and would do so each time.
        var wasInVain = workload.HasMoved && crowding == workload.Crowding;
        workload.HasMoved = false;
        workload.Crowding = crowding;
        if (!wasInVain) return planner.Plan(replicas);
        workload.DueAt = now + FailedDelay;
        return null;
    }

    private bool HasFailedLately(Pod pod) =>
        context.Time.GetUtcNow() - ReplicaMove.ConditionOf(pod)?.LastTransitionTime < FailedDelay;

    private async Task WriteAsync(List<(Pod Pod, string Reason)> failed, List<(Move Move, Workload Workload)> moves,
        TimeSpan now, CancellationToken cancellationToken)
    {
        foreach (var (pod, reason) in failed)
        {
            await GuardAsync(pod, _writer.CancelAsync(pod, reason, cancellationToken));
        }

        foreach (var (move, workload) in moves) await GuardAsync(move.Pod, StartAsync(move, workload));

        async Task StartAsync(Move move, Workload workload)
        {
            var outcome = await _writer.StartAsync(move, cancellationToken);
            workload.HasMoved = outcome == MoveOutcome.Started;
            if (outcome == MoveOutcome.Blocked) workload.DueAt = now + BlockedDelay;
        }

        async Task GuardAsync(Pod pod, Task write)
        {
            try
            {
                await write;
            }
            catch (ApiException rejection)
            {
                if (rejection.IsNotFound || rejection.IsConflict) return;
                var subject = $"the move of {pod.Metadata.Namespace}/{pod.Metadata.Name}";
                context.Logger.Rejected(ClusterState.SchedulerName, subject, rejection.Status.Message);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                // The leadership term has ended. The next leader finds the move in the pod's condition.
            }
        }
    }

    private sealed class Workload
    {
        /// <summary>The uptime from which it is examined again.</summary>
        public TimeSpan DueAt { get; set; }

        /// <summary>The <see cref="MovePlanner.CrowdingOf"/> when it was last examined.</summary>
        public long Crowding { get; set; }

        /// <summary>Whether a move has started since.</summary>
        public bool HasMoved { get; set; }
    }
}
