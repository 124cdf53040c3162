using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>An endless supply of pods that finish.</summary>
/// <param name="Duration">The longest that one runs. The shortest is half of that.</param>
/// <param name="GangSize">If above 1, the pods come in gangs, whose pods finish together.</param>
internal sealed record Backlog(App App, TimeSpan Duration, int GangSize = 1);

/// <summary>Runs backlogs of GPU pods through the scheduling loop, and measures what each queue holds.</summary>
internal sealed class BacklogCluster(int seed) : IDisposable
{
    public const int GpusPerNode = 8;

    // How often the scheduler gets to check a reservation's timeout.
    private static readonly TimeSpan Tick = TimeSpan.FromMinutes(5);

    private readonly List<Backlog> _backlogs = [];
    private readonly Dictionary<string, Backlog> _backlogOf = [];
    private readonly Dictionary<string, DateTimeOffset> _ends = [];
    private readonly Dictionary<string, double> _gpuHours = [];

    public Random Random { get; } = new(seed);

    public SteppedCluster Cluster { get; } = new();

    /// <summary>If not 0, the leader changes once in about this many steps.</summary>
    public int StepsPerElection { get; set; }

    /// <summary>Returns the template of a pod that can finish.</summary>
    public static App JobOf(string name, string queue, int gpus) =>
        new(name, queue, Gpus: gpus) { More = "'restartPolicy':'Never'" };

    public void Dispose() => Cluster.Dispose();

    public void Add(Backlog backlog) => _backlogs.Add(backlog);

    /// <summary>Returns the GPU-hours that a queue's pods have run, or its reservations have kept idle.</summary>
    public double GpuHoursOf(string queue) => _gpuHours.GetValueOrDefault(queue);

    public double FractionOf(string queue) => GpuHoursOf(queue) / _gpuHours.Values.Sum();

    /// <summary>Runs for some time, or until an app has started.</summary>
    /// <returns>Whether the app has started.</returns>
    public async Task<bool> RunAsync(TimeSpan duration, string? until = null)
    {
        var end = Cluster.Time.GetUtcNow() + duration;
        while (true)
        {
            var running = await ScheduleAsync();
            if (running.Exists(pod => Cluster.AppOf(pod).Name == until)) return true;
            var now = Cluster.Time.GetUtcNow();
            if (now >= end) return false;
            var next = running.Select(EndOf).Append(end).Min();
            if (Cluster.State.Reserving.Count > 0 && now + Tick < next) next = now + Tick;
            Measure(running, next - now);
            if (StepsPerElection > 0 && Random.Next(StepsPerElection) == 0)
            {
                Cluster.WriteQueueStatuses();
                Cluster.ChangeLeader();
            }

            Cluster.Time.SetUtcNow(next);
            foreach (var pod in running.Where(pod => EndOf(pod) <= next)) Cluster.Remove(pod);
        }
    }

    // Schedules until each backlog has pods left over, and returns the running pods.
    private async Task<List<Pod>> ScheduleAsync()
    {
        TopUp();
        do
        {
            await Cluster.SettleAsync();
        }
        while (TopUp(onlyIfEmpty: true));

        return [.. Cluster.Pods.Where(pod => pod.IsBound)];
    }

    private bool TopUp(bool onlyIfEmpty = false)
    {
        var pods = Cluster.Pods;
        var hasAdded = false;
        foreach (var backlog in _backlogs)
        {
            var count = pods.Count(pod => !pod.IsBound && BacklogOf(pod) == backlog) / backlog.GangSize;
            if (onlyIfEmpty && count > 0) continue;
            // Enough to take whatever becomes free at once, so that no queue wins because another ran out of pods.
            var wanted = Math.Max(2, Math.Max(GpusPerNode, Cluster.GpuCount) / backlog.App.Gpus / backlog.GangSize);
            for (; count < wanted; count++) Submit(backlog);
            hasAdded = true;
        }

        return hasAdded;
    }

    private void Submit(Backlog backlog)
    {
        var app = backlog.GangSize == 1 ? backlog.App : backlog.App with { Name = $"gang{_backlogOf.Count}" };
        _backlogOf[app.Name] = backlog;
        if (backlog.GangSize == 1) Cluster.Add(app);
        else Cluster.AddGang(app, backlog.GangSize);
    }

    private Backlog? BacklogOf(Pod pod) => _backlogOf.GetValueOrDefault(Cluster.AppOf(pod).Name);

    private DateTimeOffset EndOf(Pod pod)
    {
        if (BacklogOf(pod) is not { } backlog) return DateTimeOffset.MaxValue;
        var key = backlog.GangSize == 1 ? pod.Metadata.Name : Cluster.AppOf(pod).Name;
        // The replacement of a preempted pod can start after the rest of its gang has finished.
        if (_ends.TryGetValue(key, out var end) && end >= Cluster.Time.GetUtcNow()) return end;
        var seconds = (int)backlog.Duration.TotalSeconds;
        return _ends[key] = Cluster.Time.GetUtcNow().AddSeconds(Random.Next(seconds / 2, seconds + 1));
    }

    private void Measure(List<Pod> running, TimeSpan elapsed)
    {
        foreach (var pod in running) Charge(pod.Metadata.Namespace!, Cluster.AppOf(pod).Gpus);
        foreach (var onNode in Cluster.State.Reserving.GroupBy(pod => pod.NodeName, pod => pod.Pod.As<Pod>()))
        {
            var used = running.Where(pod => pod.Spec.NodeName == onNode.Key).Sum(pod => Cluster.AppOf(pod).Gpus);
            var capacity = Cluster.GpusOf(onNode.Key!);
            var reserved = onNode.Sum(pod => Cluster.AppOf(pod).Gpus);
            Charge(onNode.First().Metadata.Namespace!, Math.Min(reserved, capacity - used));
        }

        void Charge(string queue, int gpus) => _gpuHours[queue] = GpuHoursOf(queue) + (gpus * elapsed.TotalHours);
    }
}
