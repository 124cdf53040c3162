using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

internal enum RunTimes
{
    None,

    /// <summary>Each limit is one to three times the job's length.</summary>
    Estimated,

    /// <summary>Each limit is the queue's maximum.</summary>
    Maximum,
}

/// <summary>
/// Three teams on 4 × 8 GPUs. Jobs have 1 to 16 GPUs, a median length of an hour, and no checkpoints. It fails if a
/// reservation's holder is still pending after a start time that was published for it.
/// </summary>
internal sealed class BatchWorkload : IDisposable
{
    public const int MaxHours = 24;

    private const int GpuCount = 32;
    private const int BacklogLength = 20;

    // Of the distributions in Draw.
    private const double MeanGpuHours = 3.1 * 1.57;

    private static readonly int[] Sizes = [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 4, 4, 4, 8, 8, 16];
    private static readonly TimeSpan Tick = TimeSpan.FromMinutes(5);

    private readonly SteppedCluster _cluster = new();
    private readonly Random _random;
    private readonly RunTimes _runTimes;
    private readonly int[] _weights;
    private readonly List<BatchJob> _open = [];
    private int _attemptCount;

    public BatchWorkload(int seed, RunTimes runTimes, params int[] weights)
    {
        _random = new(seed);
        _runTimes = runTimes;
        _weights = weights;
        for (var node = 0; node < GpuCount / 8; node++) _cluster.AddNode($"n{node}", cpu: 64, gpus: 8);
        var max = runTimes == RunTimes.None ? "" : $",'runTime':{{'max':'{MaxHours}h'}}";
        foreach (var (team, weight) in weights.Index()) _cluster.AddQueue($"q{team}", $"'weight':{weight}{max}");
    }

    /// <summary>The fraction of the pool that arrives as work. Null for endless backlogs.</summary>
    public double? Load { get; init; }

    /// <summary>If not 0, the leader changes once in this many steps.</summary>
    public int StepsPerElection { get; init; }

    /// <summary>Whether jobs run until they are killed, at the end of their grace period.</summary>
    public bool Overruns { get; init; }

    public List<BatchJob> Jobs { get; } = [];

    /// <summary>The fraction of the pool's time that preemption has discarded.</summary>
    public double Lost { get; private set; }

    private DateTimeOffset Now => _cluster.Time.GetUtcNow();

    public void Dispose() => _cluster.Dispose();

    public async Task RunAsync(TimeSpan duration)
    {
        var end = Now + duration;
        var arrival = Load is null ? end : Now;
        for (var step = 1; Now < end; step++)
        {
            for (; arrival <= Now; arrival += NextInterval()) Draw(_random.Next(_weights.Length));
            if (Load is null) TopUp();
            await ScheduleAsync();
            var next = _open.Select(job => job.End ?? end).Append(arrival).Append(end).Min();
            var mayStall = _cluster.State.Reserving.Count > 0 && !NotePromise();
            if (mayStall && Now + Tick < next) next = Now + Tick;
            foreach (var job in _open)
            {
                if (job.End is null) job.WaitHours += (next - Now).TotalHours;
                else job.PoolFraction += (next - Now) / duration * job.Gpus / GpuCount;
                Assert.False(job.End is null && job.Promise < next, $"{job.App.Name} waits beyond {job.Promise}");
            }

            if (StepsPerElection > 0 && step % StepsPerElection == 0)
            {
                _cluster.WriteQueueStatuses();
                _cluster.ChangeLeader();
            }

            _cluster.Time.SetUtcNow(next);
            _open.FindAll(job => job.End <= next).ForEach(Remove);
        }
    }

    private TimeSpan NextInterval() =>
        TimeSpan.FromHours(-Math.Log(1 - _random.NextDouble()) * MeanGpuHours / (GpuCount * Load!.Value));

    private void TopUp()
    {
        for (var team = 0; team < _weights.Length; team++)
        {
            while (_open.Count(job => job.Team == team && job.End is null) < BacklogLength) Draw(team);
        }
    }

    private void Draw(int team)
    {
        var normal = Math.Sqrt(-2 * Math.Log(1 - _random.NextDouble())) * Math.Cos(Math.Tau * _random.NextDouble());
        var seconds = (int)(3600 * Math.Clamp(Math.Exp(normal), 0.02, MaxHours / 3.0));
        var limit = (int)(seconds * (1 + (2 * _random.NextDouble())));
        Jobs.Add(new BatchJob(team, Sizes[_random.Next(Sizes.Length)], Overruns ? limit + 300 : seconds, limit));
        Submit(Jobs[^1]);
    }

    private void Submit(BatchJob job)
    {
        var app = BacklogCluster.JobOf($"job{_attemptCount++:d5}", $"q{job.Team}", Math.Min(job.Gpus, 8));
        var limit = _runTimes == RunTimes.Estimated ? $",'activeDeadlineSeconds':{job.LimitSeconds}" : "";
        job.App = app with { More = $"{app.More}{limit},'terminationGracePeriodSeconds':{(Overruns ? 300 : 30)}" };
        if (job.IsGang) _cluster.AddGang(job.App, 2);
        else _cluster.Add(job.App);
        _open.Add(job);
    }

    private async Task ScheduleAsync()
    {
        await _cluster.StepAsync();
        while (_cluster.State.Terminating.Count > 0)
        {
            foreach (var job in _cluster.State.Terminating.Select(JobOf).Distinct().ToList())
            {
                Remove(job);
                Lost += job.PoolFraction;
                job.PoolFraction = 0;
                job.End = null;
                Submit(job);
            }

            await _cluster.StepAsync();
        }

        foreach (var pod in _cluster.State.Queues.All.SelectMany(queue => queue.Assigned))
        {
            var job = JobOf(pod);
            if (pod.Phase == SchedulingPhase.Bound) job.End ??= Now.AddSeconds(job.Seconds);
        }
    }

    private bool NotePromise()
    {
        if (ReservedCapacity.PromisedStartIn(_cluster.State) is not { } start) return false;
        var holder = JobOf(_cluster.State.Reserving.First());
        if (holder.Promise is null || start < holder.Promise) holder.Promise = start;
        return true;
    }

    private BatchJob JobOf(ScheduledPod pod)
    {
        var name = _cluster.AppOf(pod.Pod.As<Pod>()).Name;
        return _open.Find(job => job.App.Name == name)!;
    }

    private void Remove(BatchJob job)
    {
        var app = job.App;
        _open.Remove(job);
        _cluster.Remove(_cluster.Api.Find<Pod>(app.Namespace, $"{app.Name}-001")!);
        if (!job.IsGang) return;
        _cluster.Remove(_cluster.Api.Find<Pod>(app.Namespace, $"{app.Name}-002")!);
        _cluster.Api.Delete(new(PodGroup.Resource, app.Namespace, app.Name));
    }
}

internal sealed record BatchJob(int Team, int Gpus, int Seconds, int LimitSeconds)
{
    public bool IsGang => Gpus > 8;

    public App App { get; set; } = null!;

    /// <summary>Null while it is pending.</summary>
    public DateTimeOffset? End { get; set; }

    /// <summary>The earliest start time that was published for it, or null.</summary>
    public DateTimeOffset? Promise { get; set; }

    public double WaitHours { get; set; }

    /// <summary>The fraction of the pool's time that its last attempt has used.</summary>
    public double PoolFraction { get; set; }
}
