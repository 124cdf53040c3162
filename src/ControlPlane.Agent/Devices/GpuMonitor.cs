using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json;
using System.Text.RegularExpressions;
using ControlPlane.Agent.Lifecycle;

namespace ControlPlane.Agent.Devices;

/// <summary>Runs <see cref="GpuProbe"/> periodically and on demand, one at a time. Thread-safe.</summary>
internal sealed partial class GpuMonitor(TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan IntervalWithoutDriver = TimeSpan.FromMinutes(1);

    // Without nvidia-persistenced, the driver initializes every idle GPU for each probe, which takes seconds.
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMinutes(1);

    private readonly Signal _requests = new();

    private TaskCompletionSource<GpuReading> _next = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile GpuReading? _latest;
    private volatile bool _isHung;

    /// <summary>Null until the first probe has ended.</summary>
    public GpuReading? Latest => _latest;

    /// <summary>Returns whether a device plug-in has taken the GPUs over, so that nothing is probed.</summary>
    public Func<bool> IsReplaced { get; set; } = () => false;

    /// <summary>Returns the UID of the pod that leads a session, for pods without cgroups. Otherwise null.</summary>
    public Func<int, string?> FindPodOfSession { get; set; } = _ => null;

    /// <summary>Called with each reading, before those who wait for it continue.</summary>
    public Action<GpuReading>? OnReading { get; set; }

    public void Start() => tasks.Run("gpu-probe", RunAsync);

    /// <summary>Returns a reading that begins after this call, or the problem that the driver hangs.</summary>
    public Task<GpuReading> RefreshAsync(CancellationToken cancellationToken)
    {
        var next = Volatile.Read(ref _next).Task;
        if (_isHung) return Task.FromResult(_latest!);
        _requests.Set();
        return next.WaitAsync(cancellationToken);
    }

    private async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            var round = TakeWaiters();
            try
            {
                if (!IsReplaced()) await RunRoundAsync(round, stopping);
            }
            finally
            {
                round.TrySetResult(Unusable("the agent could not read the GPUs; see its log"));
            }

            var pause = _latest is { IsDriverMissing: true } ? IntervalWithoutDriver : Interval;
            using var due = new CancellationTokenSource(pause, time);
            using var wake = due.Token.Register(() => _requests.Set());
            await _requests.WaitAsync(stopping);
        }
    }

    private async Task RunRoundAsync(TaskCompletionSource<GpuReading> round, CancellationToken stopping)
    {
        var probe = ProbeAsync(stopping);
        try
        {
            Publish(await probe.WaitAsync(ProbeTimeout, time, stopping), round);
        }
        catch (TimeoutException)
        {
            // A process that hangs in the kernel cannot be killed, and further ones would only pile up behind it.
            var hang = Unusable("NVIDIA's driver does not respond; look for an Xid in `dmesg`, and reboot the host");
            Publish(hang, round);
            _isHung = true;
            TakeWaiters().SetResult(_latest!);
            try
            {
                await probe.WaitAsync(stopping);
            }
            finally
            {
                _isHung = false;
            }
        }
    }

    private TaskCompletionSource<GpuReading> TakeWaiters() =>
        Interlocked.Exchange(ref _next, new(TaskCreationOptions.RunContinuationsAsynchronously));

    private void Publish(GpuReading reading, TaskCompletionSource<GpuReading> round)
    {
        var gpus = reading.Gpus.Select(gpu => gpu with { Processes = [.. gpu.Processes.Select(Attribute)] });
        var complete = (reading with { Gpus = [.. gpus] }).After(_latest);
        _latest = complete;
        OnReading?.Invoke(complete);
        round.SetResult(complete);
    }

    private static GpuReading Unusable(string problem) => new([]) { Problem = problem };

    private static async Task<GpuReading> ProbeAsync(CancellationToken stopping)
    {
        // The link also leads to a binary that an upgrade has replaced.
        var assembly = Path.Combine(AppContext.BaseDirectory, "controlplane.dll");
        var isHosted = Path.GetFileName(Environment.ProcessPath) == "dotnet";
        string[] arguments = isHosted ? [assembly, GpuProbe.Argument] : [GpuProbe.Argument];
        try
        {
            var result = await Launcher.RunAsync(
                new ProcessStartInfo($"/proc/{Environment.ProcessId}/exe", arguments), stopping);

            // The driver's library can print warnings.
            var json = result.Output.TrimEnd().Split('\n')[^1];
            return result.ExitCode == 0
                ? JsonSerializer.Deserialize(json, GpuReadingJson.Default.GpuReading)!
                : Unusable($"reading NVIDIA's driver ended with exit code {result.ExitCode}; see `nvidia-smi`");
        }
        catch (Exception failure) when (failure is Win32Exception or JsonException)
        {
            return Unusable($"the agent cannot read NVIDIA's driver: {failure.Message}");
        }
    }

    private GpuProcess Attribute(GpuProcess process)
    {
        try
        {
            var match = PodCgroup().Match(File.ReadAllText($"/proc/{process.Pid}/cgroup"));
            if (match.Success) return process with { PodUid = match.Groups[1].Value };
            var stat = File.ReadAllText($"/proc/{process.Pid}/stat");
            _ = int.TryParse(stat[(stat.LastIndexOf(')') + 2)..].Split(' ')[3], out var session);
            return process with { PodUid = FindPodOfSession(session) };
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return process with { IsGone = true };
        }
    }

    // See RunCgroups.
    [GeneratedRegex("/controlplane/(?:[^/\n]+/)?([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})-")]
    private static partial Regex PodCgroup();
}
