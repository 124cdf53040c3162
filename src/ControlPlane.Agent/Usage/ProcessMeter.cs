using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Usage;

/// <summary>Measures the usage of this host and its containers. See <see cref="HostSample"/>.</summary>
internal sealed class ProcessMeter : IUsageMeter, IAgentComponent
{
    // The same interval as in Kubernetes. A measurement window spans one to two intervals.
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(15);

    private readonly PodRunner _runner;
    private readonly IHostRuntime _runtime;
    private readonly string _node;
    private readonly TimeProvider _time;
    private readonly TaskSupervisor _tasks;
    private volatile Samples _samples;

    public ProcessMeter(PodRunner runner, IHostRuntime runtime, string node, TaskSupervisor tasks, TimeProvider time)
    {
        _tasks = tasks;
        _runner = runner;
        _runtime = runtime;
        _node = node;
        _time = time;
        var first = Sample();
        _samples = new(first, first);
    }

    public UsageHistoryStore History { get; } = new();

    public void Start() =>
        _tasks.Every("usage-sample", SampleInterval, () => _samples = new(_samples.Newer, Sample()));

    public IReadOnlyList<UsageSeries> ReadHistory(UsageHistoryQuery query) =>
        History.Read(query, _time.GetUtcNow().ToUnixTimeSeconds());

    public UsageReport Read(string? node)
    {
        if (node is not null && node != _node) return new([], []);
        var before = _samples.Older;
        var now = Sample();
        var pods = new List<PodUsage>();
        foreach (var actor in _runner.Actors)
        {
            var containers = new List<ContainerUsage>();
            foreach (var (index, attempt) in actor.Running())
            {
                if (_runtime.SessionOf(actor.Pod, index, attempt) is { } pid && now.Sessions.ContainsKey(pid))
                {
                    containers.Add(new(actor.Pod.Spec.ContainerAt(index).Name, UsageOf(pid, before, now)));
                }
            }

            if (containers.Count > 0) pods.Add(new(actor.Uid, containers));
        }

        var host = Average(now.Busy - before.Busy, now.At - before.At, now.MemoryBytes);
        return new([new(_node, host with { CpuSeconds = now.Busy.TotalSeconds })], pods);
    }

    /// <summary>Returns a session's usage between two samples, or since its start if it started in between.</summary>
    internal static ResourceUsage UsageOf(int session, HostSample before, HostSample now)
    {
        var used = now.Sessions[session];
        var usage = before.Sessions.TryGetValue(session, out var earlier) && earlier.Started == used.Started
            ? Average(used.CpuSince(earlier), now.At - before.At, used.MemoryBytes)
            : Average(used.TotalCpu, now.At - used.Started, used.MemoryBytes);
        return usage with { CpuSeconds = used.TotalCpu.TotalSeconds };
    }

    private static ResourceUsage Average(TimeSpan cpu, TimeSpan window, long memoryBytes)
    {
        var nanoCores = window > TimeSpan.Zero && cpu > TimeSpan.Zero ? (long)(cpu / window * 1e9) : 0;
        return new(Quantity.Parse($"{nanoCores}n").ToString(), Quantity.FromBytes(memoryBytes).ToString(),
            window.TotalSeconds);
    }

    private HostSample Sample() => HostSample.Read(_runner.Actors, _runtime);

    private sealed record Samples(HostSample Older, HostSample Newer);
}
