using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Api.Views;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Accounting;

/// <summary>Adds up what each queue's pods hold over time, and stores it in <see cref="QueueUsage"/> objects.</summary>
/// <remarks>
/// It lives for one leadership term. The loop samples, and one background task at a time writes the batches that the
/// loop has closed.
/// </remarks>
internal sealed class UsageLedger(ControllerContext context, Informer configMaps)
{
    // A sample visits every queue, and a busy loop runs thousands of rounds a second.
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    // This sample visits every running pod.
    private static readonly TimeSpan PodSampleInterval = TimeSpan.FromSeconds(1);

    // Soon enough to see a first Job in the report.
    private static readonly TimeSpan FirstWriteDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan WriteInterval = TimeSpan.FromMinutes(5);

    // A longer gap between two leaders is an outage or a restore, during which the pods may not have run.
    private static readonly TimeSpan GapMax = 2 * WriteInterval;

    private readonly Dictionary<string, Account> _accounts = [];
    private Dictionary<string, Dictionary<string, Amounts>> _heldByUsers = [];
    private Dictionary<string, MeasuredGpus> _measuredGpus = [];
    private TimeSpan? _podsSampledAt;
    private TimeSpan? _sampledAt;
    private TimeSpan _checkedAt;
    private DateTimeOffset? _startedAt;
    private Task _writing = Task.CompletedTask;

    /// <summary>Completes when no write is in progress.</summary>
    public Task WhenIdle() => _writing;

    /// <summary>Accounts for the time since the last sample. Call it before applying the changes since then.</summary>
    public void Sample(ClusterState state)
    {
        var uptime = context.Time.GetUptime();
        var elapsed = uptime - (_sampledAt ??= uptime);
        if (elapsed < SampleInterval) return;
        _sampledAt = uptime;
        var now = context.Time.GetUtcNow();
        var isFirst = _startedAt is null;
        _startedAt ??= now - elapsed;
        var heldByQueue = HeldIn(state);
        SamplePods(state, heldByQueue, uptime);
        var ownByQueue = WithoutChildren(heldByQueue);
        foreach (var (queue, held) in heldByQueue)
        {
            var own = ownByQueue.GetValueOrDefault(queue);
            var preemptedCount = state.History.PreemptedCountOf(queue.Name);
            var account = _accounts.GetValueOrDefault(queue.Name);
            var hasNewVictims = preemptedCount > account?.PreemptedCount;
            if (held == default && !hasNewVictims) continue;
            if (account is null)
            {
                account = new(queue.Name)
                {
                    DueAt = uptime + FirstWriteDelay,
                    Inherited = isFirst ? held : default,
                    InheritedOwn = isFirst ? own : default,
                    PreemptedCount = preemptedCount,
                };
                _accounts.Add(queue.Name, account);
            }

            account.Open ??= new DailyUsage();
            account.Open.Add(held, now - elapsed, now);
            account.Open.AddOwn(own, now - elapsed, now);
            account.Open.Recent.AddPreemptions(preemptedCount - account.PreemptedCount, now);
            account.PreemptedCount = preemptedCount;
            if (_heldByUsers.TryGetValue(queue.Name, out var users)) account.Open.AddUsers(users, now - elapsed, now);
            if (_measuredGpus.TryGetValue(queue.Name, out var gpus)) account.Open.AddGpus(gpus, now - elapsed, now);
        }
    }

    /// <summary>Starts writing the accounts that are due.</summary>
    public void Write(CancellationToken cancellationToken)
    {
        if (!_writing.IsCompleted || _sampledAt is not { } uptime) return;
        if (uptime == _checkedAt) return;
        _checkedAt = uptime;
        var due = _accounts.Values.Where(account => account.DueAt <= uptime).ToList();
        foreach (var account in due)
        {
            account.DueAt = uptime + WriteInterval;
            // A batch whose write failed is sent again unchanged, since it may have been stored.
            if (account.Closed is not null) continue;
            account.Closed = account.Open;
            account.Open = null;
            if (account.Closed is null) _accounts.Remove(account.Queue);
        }

        _writing = WriteAsync(due, cancellationToken);
    }

    // The tree also counts what is held for offers and pending pods.
    private static Dictionary<QueueNode, Amounts> HeldIn(ClusterState state)
    {
        var tree = state.Queues.Tree;
        var held = tree.All.ToDictionary(
            queue => queue, queue => AmountsOf(state, resource => tree.UsageOf(queue, resource)));
        var unused = state.InFlight(SchedulingPhase.Nominated).Select(pod => (pod.Queue.Node, pod.Class.Requests))
            .Concat(state.Offers.All.Select(offer => (state.Offers.QueueOf(offer), offer.Requests)))
            .Concat(state.Nominations.All.Select(task => ((QueueNode?)task.Queue, task.Size.Requests)));
        foreach (var (leaf, requests) in unused)
        {
            var amounts = AmountsOf(state, resource => NodeTable.AmountOf(requests, resource));
            for (var queue = leaf; queue is not null; queue = queue.Parent)
            {
                if (held.TryGetValue(queue, out var sum)) held[queue] = sum.Plus(amounts, -1);
            }
        }

        return held;
    }

    private static Dictionary<QueueNode, Amounts> WithoutChildren(Dictionary<QueueNode, Amounts> held)
    {
        var own = new Dictionary<QueueNode, Amounts>(held);
        foreach (var (queue, amounts) in held)
        {
            if (queue.Parent is { } parent && own.TryGetValue(parent, out var sum)) own[parent] = sum.Plus(amounts, -1);
        }

        return own;
    }

    private static Dictionary<string, Amounts> HeldByUsersOf(ClusterState state, PodQueue queue)
    {
        var held = new Dictionary<string, Amounts>();
        var pods = queue.Assigned.Where(pod => pod.Submitter.Length > 0 && pod.Phase != SchedulingPhase.Nominated);
        foreach (var ((user, wanted), count) in pods.CountBy(pod => (pod.Submitter, pod.Class)))
        {
            var amounts = AmountsOf(state, resource => NodeTable.AmountOf(wanted.Requests, resource));
            held[user] = held.GetValueOrDefault(user).Plus(amounts, count);
        }

        return held;
    }

    private static Amounts AmountsOf(ClusterState state, Func<int, Int128> amountOf)
    {
        return state.Queues.Tree.Resources
            .Aggregate(default(Amounts), (sum, resource) => sum.Plus(UnitOf(resource), (double)amountOf(resource)));

        Amounts UnitOf(int resource) => state.Nodes.ResourceName(state.Nodes.RegularOf(resource)) switch
        {
            "cpu" => new(1, 0, 0),
            "memory" => new(0, 1.0 / (1 << 20), 0),
            NodeTable.GpuName => new(0, 0, 1),
            _ => default,
        };
    }

    private void SamplePods(ClusterState state, Dictionary<QueueNode, Amounts> held, TimeSpan uptime)
    {
        if (uptime - _podsSampledAt < PodSampleInterval) return;
        _podsSampledAt = uptime;
        _measuredGpus = MeasuredGpus.ByQueue(state, held);
        var recordsUsers = configMaps.Settings().IsEnabled(ClusterFeature.UsageByUser);
        _heldByUsers = state.Queues.All.Where(queue => queue.HasSubmitters && recordsUsers)
            .ToDictionary(queue => queue.Name, queue => HeldByUsersOf(state, queue));
    }

    private async Task WriteAsync(List<Account> due, CancellationToken cancellationToken)
    {
        foreach (var account in due)
        {
            if (account.Closed is not { } batch) continue;
            try
            {
                await StoreAsync(account, batch, cancellationToken);
                account.Closed = null;
            }
            catch (ApiException rejection)
            {
                // During an upgrade, the API rejects that field, which must not hold the hours back.
                batch.ForgetGpus();
                context.Logger.Rejected(
                    ClusterState.SchedulerName, $"the usage of queue {account.Queue}", rejection.Status.Message);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
        }
    }

    private async Task StoreAsync(Account account, DailyUsage batch, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(QueueUsage.Resource, null, account.Queue);
        var stored = await context.Client.FindAsync<QueueUsage>(key, cancellationToken);
        if (stored?.UpdateTime?.ToUnixTimeSeconds() == batch.End.ToUnixTimeSeconds()) return;

        // The previous leader's last minutes were not stored. They are estimated from what this one found running.
        var gap = new DailyUsage();
        if (stored?.UpdateTime is { } last && _startedAt is { } start && start - last <= GapMax)
        {
            gap.Add(account.Inherited, last, start);
            gap.AddOwn(account.InheritedOwn, last, start);
        }

        var usage = stored ?? new QueueUsage { Metadata = new ObjectMeta { Name = account.Queue } };
        usage = usage with
        {
            UpdateTime = batch.End,
            Days = batch.AddedTo(gap.AddedTo(usage.Days)),
            Intervals = batch.Recent.AddedTo(gap.Recent.AddedTo(usage.Intervals, batch.End), batch.End),
        };
        var body = PlanExecutor.Encode(KindJson.ToDocument(usage));
        var query = new WriteQuery(ClusterState.SchedulerName);
        if (stored is null) await context.Client.CreateAsync(key.Resource, null, body, query, cancellationToken);
        else await context.Client.UpdateAsync(key, null, body, query, cancellationToken);
    }

    private sealed class Account(string queue)
    {
        public string Queue => queue;

        /// <summary>The uptime of its next write.</summary>
        public TimeSpan DueAt { get; set; }

        /// <summary>What the queue held when the term started.</summary>
        public Amounts Inherited { get; init; }

        /// <summary>The part of that without child queues.</summary>
        public Amounts InheritedOwn { get; init; }

        /// <summary>The queue's total at the last sample.</summary>
        public long PreemptedCount { get; set; }

        /// <summary>What the loop adds to, or null.</summary>
        public DailyUsage? Open { get; set; }

        /// <summary>What the writer has yet to store, or null.</summary>
        public DailyUsage? Closed { get; set; }
    }
}
