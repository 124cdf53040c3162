using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Reclaim;

/// <summary>
/// Decides what the node lends, and evicts borrowers when the owners need it back (ADR 134). It makes no API request,
/// so it also works during an outage.
/// </summary>
/// <param name="data">The agent's data directory.</param>
/// <param name="interval">The sampling interval of the history.</param>
/// <param name="freeMinBytes">The available memory below which regular pods are evicted.</param>
internal sealed class ReclaimManager(PodRunner runner, IHostRuntime runtime, UsageHistoryStore history, string data,
    IReadOnlyDictionary<string, Quantity> allocatable, TimeSpan interval, long freeMinBytes,
    TaskSupervisor tasks, TimeProvider time, ILogger logger) : IAgentComponent
{
    private static readonly TimeSpan PressureInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    private readonly long _totalBytes = HostMemory.TotalBytes();
    private readonly HashSet<string> _evicted = [];
    private volatile Dictionary<string, long> _lendableBytesMax = [];
    private long _lendableBytes;
    private volatile RevocableCapacity? _offer;
    private TaskCompletionSource _eviction = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _round;
    private long _withheldUntilRound;
    private int _starvedRounds;
    private bool _hasLent;

    private IEnumerable<PodActor> Live => runner.Actors.Where(actor => actor.State is { IsOver: false });

    public void Start()
    {
        if (runtime.ReclaimObstacle is null) tasks.Run("reclaim", RunAsync);
    }

    /// <summary>
    /// Returns what the node can lend now, or null, and a task that completes when an eviction withdraws that offer.
    /// Thread-safe.
    /// </summary>
    public (Task NextEviction, RevocableCapacity? Offer) ReadOffer()
    {
        // Read the task first, so that an eviction between the two reads is not missed.
        var nextEviction = Volatile.Read(ref _eviction).Task;
        return (nextEviction, _offer);
    }

    /// <summary>Decides whether the pod's Job counts a kill by the node's OOM killer. Thread-safe.</summary>
    public PodInput.Stop JudgeOomKill(Pod pod, PodInput.Stop kill) =>
        BorrowerVictims.OfOomKill(pod, kill, LendableBytesMaxOf(pod.Metadata.Uid));

    // The latest forecast also covers a pod that has started since.
    private long LendableBytesMaxOf(string uid) =>
        Math.Max(Volatile.Read(ref _lendableBytes), _lendableBytesMax.GetValueOrDefault(uid));

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        var forecastAt = time.GetTimestamp();
        List<PodActor> borrowers = [];
        try
        {
            while (true)
            {
                // The OOM killer can be faster than this loop.
                if (borrowers.Exists(actor => actor.State is { FailedBy: StopCause.MemoryShort, HasFailedGpu: false }))
                {
                    Withdraw();
                }

                borrowers = [.. Live.Where(actor => Reclaiming.IsRevocable(actor.Pod))];
                var hasBorrowers = borrowers.Count > 0;
                if (hasBorrowers) RelievePressure();
                if (time.GetElapsedTime(forecastAt) >= interval || (hasBorrowers && !_hasLent))
                {
                    forecastAt = time.GetTimestamp();
                    _hasLent = _hasLent || hasBorrowers;
                    Forecast();
                }

                await time.WaitForRoundAsync(hasBorrowers ? PressureInterval : IdleInterval, cancellationToken);
            }
        }
        finally
        {
            _offer = null;
        }
    }

    private void RelievePressure()
    {
        var availableBytes = HostMemory.AvailableBytes();
        if (SpareBytes(availableBytes) is not (< 0 and var spareBytes)) return;
        Evict(BorrowerVictims.ForMemory(Borrowers(), -spareBytes),
            $"the node was low on memory, with {availableBytes >> 20} MiB available");
    }

    // Borrowers are evicted earlier than regular pods, by 5% of the memory and at most 1 GiB. The clamp keeps a huge
    // threshold from overflowing.
    private long SpareBytes(long availableBytes) =>
        availableBytes - Math.Min(_totalBytes / 20, 1 << 30) - Math.Min(freeMinBytes, long.MaxValue / 4);

    private void Forecast()
    {
        _round++;
        var now = time.GetUtcNow();
        var owners = Live.Where(actor => !Reclaiming.IsRevocable(actor.Pod))
            .Select(actor => (Actor: actor, Pod: InPlaceResize.AsAllocated(actor.Pod, actor.State!))).ToList();
        if (_hasLent) owners.ForEach(owner => Protect(owner.Actor, owner.Pod));
        var (cpu, memory) = NodeForecast.Of(owners.Select(owner => owner.Pod), history, now.ToUnixTimeSeconds(),
            (int)(interval.TotalSeconds * NodeForecast.SamplesPerPeriod));
        var borrowers = Borrowers();
        var borrowedBytes = borrowers.Sum(one => one.UsedBytes);
        var totalBytes = allocatable["memory"].Value;

        // Processes outside pods use memory too.
        var usableBytes = SpareBytes(HostMemory.AvailableBytes()) + borrowedBytes;

        // After a long downtime every pod counts as new for one period. That stops the offer, but evicts nothing.
        var isForecastValid = _round > 2 * NodeForecast.SamplesPerPeriod;
        var lendableBytes = isForecastValid ? Math.Min(usableBytes, totalBytes - memory.Peak) : usableBytes;
        Volatile.Write(ref _lendableBytes, lendableBytes);
        if (isForecastValid)
        {
            Evict(BorrowerVictims.ForMemory(borrowers, borrowedBytes + memory.Peak - totalBytes),
                $"regular pods are expected to need {memory.Peak >> 20} of the node's {totalBytes >> 20} MiB");
        }

        var starved = BorrowerVictims.ForCpu(borrowers, allocatable["cpu"].MilliValue - cpu.Current);
        _starvedRounds = starved.Count > 0 ? _starvedRounds + 1 : 0;
        if (_starvedRounds >= NodeForecast.SamplesPerPeriod)
        {
            Evict(starved, $"regular pods keep using {cpu.Current}m of the node's {allocatable["cpu"]} CPUs");
        }

        // The scheduler adds the unrequested memory to the offer.
        _offer = _round < _withheldUntilRound || usableBytes <= 0 ? null
            : new(cpu.Idle, Math.Clamp(usableBytes - (totalBytes - memory.Requested), 0, memory.Idle) >> 20 << 20, now);
    }

    private void Protect(PodActor actor, Pod pod)
    {
        var node = new Dictionary<string, Quantity> { ["memory"] = Quantity.FromBytes(_totalBytes) };
        foreach (var (index, attempt) in actor.Running())
        {
            runtime.CgroupOf(pod, index, attempt)?.LowerOomScore(
                ContainerResources.OwnerOomScoreOf(pod, pod.Spec.ContainerAt(index), node));
        }
    }

    private List<Borrower> Borrowers()
    {
        var actors = Live.Where(actor => Reclaiming.IsRevocable(actor.Pod)).ToList();
        _evicted.IntersectWith(actors.Select(actor => actor.Uid));
        _lendableBytesMax = actors.ToDictionary(actor => actor.Uid, actor => LendableBytesMaxOf(actor.Uid));
        return actors.ConvertAll(actor => new Borrower(actor.Pod, actor.State!.AcceptedAt, UsedBytes(actor),
            actor.State.IsEvicted || _evicted.Contains(actor.Uid))
        {
            LendableBytesMax = _lendableBytesMax.GetValueOrDefault(actor.Uid),
        });
    }

    // An earlier run can have left memory that is not measured, such as System V segments. So its pod can be a victim.
    private long UsedBytes(PodActor actor) => Math.Max(
        new PodMemory(data, actor.Pod).UsedBytes([.. CgroupsOf(actor).Select(cgroup => cgroup.Memory)]),
        actor.State!.Containers.Any(container => container.LastEnd is not null) ? 1 : 0);

    private IEnumerable<ControlGroup> CgroupsOf(PodActor actor) =>
        actor.Running().Select(run => runtime.CgroupOf(actor.Pod, run.Container, run.Attempt)).OfType<ControlGroup>();

    // Otherwise a victim's replacement would be placed here again.
    private void Withdraw()
    {
        _offer = null;
        _withheldUntilRound = _round + NodeForecast.SamplesPerPeriod;
        Interlocked.Exchange(ref _eviction, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    private void Evict(List<Borrower> victims, string cause)
    {
        foreach (var victim in victims)
        {
            if (runner.Find(victim.Pod.Metadata.Uid) is not { } actor || !_evicted.Add(actor.Uid)) continue;
            Withdraw();
            logger.LogWarning("evicting {Pod} from revocable capacity: {Cause}", actor.Description, cause);
            var eviction = BorrowerVictims.EvictionOf(victim, PodInput.Stop.Revocation(cause));
            runner.Evict(actor, eviction);

            // Do not wait for a pod worker, all of which may be busy.
            foreach (var cgroup in CgroupsOf(actor)) cgroup.KillAndReleaseMemory();
        }

        foreach (var victim in victims) new PodMemory(data, victim.Pod).ClearVolumes();
    }
}
