using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>
/// Tracks this agent's containerd containers, keyed by the path stem of their files. It polls CRI for their state, and
/// retries a failed stop request at the next poll.
/// </summary>
internal sealed class CriRuns(CriClient cri, CriConfigs configs, LogRotator logs, TimeProvider time)
{
    private readonly ConcurrentDictionary<string, Run> _runs = new();

    public void Track(string stem, string id, int container, int attempt, Action<PodInput> report, bool isAdopted)
    {
        logs.Add(stem);
        _runs[stem] = new(id, container, attempt, report, isAdopted);
    }

    /// <summary>Returns the container ID of a live run, or null.</summary>
    public string? IdOf(string stem) => _runs.GetValueOrDefault(stem)?.Id;

    /// <summary>Returns the PID of a live run's main process, or null if unknown.</summary>
    public int? PidOf(string stem) => _runs.GetValueOrDefault(stem)?.Pid is > 0 and var pid ? pid : null;

    public CgroupMeter? MeterOf(string stem) => _runs.GetValueOrDefault(stem)?.Meter;

    /// <summary>Returns whether a process of this host is in one of these containers. Needs no containerd.</summary>
    public static bool IsAnyRunning(IReadOnlyCollection<string> ids) => ids.Count > 0
        && Directory.EnumerateDirectories("/proc")
            .SelectMany(path => int.TryParse(Path.GetFileName(path), out var pid) ? CgroupsOf(pid) : [])
            .Any(group => ids.Any(group.Contains));

    /// <summary>Requests that a run be stopped or killed at the next poll.</summary>
    public void Signal(string stem, bool isKill)
    {
        if (!_runs.TryGetValue(stem, out var run)) return;
        if (isKill) run.IsKillRequested = true;
        else run.IsStopRequested = true;
    }

    /// <summary>Copies logs, sends pending stop requests and reports exits. Must not be called concurrently.</summary>
    public async Task PollAsync(CancellationToken cancellationToken)
    {
        // Take the snapshot before listing, so that a run that starts in between is not mistaken for lost.
        var runs = _runs.ToArray();
        var request = new ListRuns { Filter = new() { Labels = { configs.Labels } } };
        var states = (await cri.CallAsync(cri.Runtime.ListContainersAsync, request, cancellationToken)).Items
            .ToDictionary(item => item.Id, item => item.State);
        try
        {
            await Task.WhenAll(runs.Select(pair => SyncRunAsync(pair.Key, pair.Value,
                states.TryGetValue(pair.Value.Id, out var state) ? state : null, cancellationToken)));
        }
        finally
        {
            // One failing run must not stop the rotation of all logs.
            logs.PollAll();
        }
    }

    /// <param name="state">Null if containerd has no such container.</param>
    private async Task SyncRunAsync(string stem, Run run, RunState? state, CancellationToken cancellationToken)
    {
        Task<ContainerStatusResponse> GetStatusAsync() => cri.CallAsync(
            cri.Runtime.ContainerStatusAsync, new CriStatusRequest { Id = run.Id, Verbose = true }, cancellationToken);
        Task StopAsync(long graceSeconds) => cri.CallAsync(cri.Runtime.StopContainerAsync,
            new StopRun { Id = run.Id, GraceSeconds = graceSeconds }, cancellationToken, isLongRunning: true);
        switch (state)
        {
            case null:
                ReportExit(stem, run, LostRuns.UnknownExit(run.Container, run.Attempt, time.GetUtcNow()));
                break;
            case RunState.Exited:
                var end = (await GetStatusAsync()).Status;
                ReportExit(stem, run, new(run.Container, run.Attempt, end.ExitCode,
                    DateTimeOffset.UnixEpoch.AddTicks(end.FinishedAtNanoseconds / TimeSpan.NanosecondsPerTick),
                    end.Reason is "" ? null : end.Reason, end.Message is "" ? null : end.Message));
                break;
            case RunState.Created:
                // The agent or containerd exited during the start, so the subPaths are no longer pinned. Remove the
                // container; the next poll reports it as lost.
                await cri.CallAsync(cri.Runtime.RemoveContainerAsync, new CriName { Text = run.Id }, cancellationToken);
                break;
            default:
                // The agent enforces the grace period itself, since a later request can shorten it.
                if (run.IsStopRequested && run.StopCall is not { IsFaulted: false })
                {
                    run.StopCall = StopAsync(int.MaxValue);
                }

                var mustKill = run.IsKillRequested || state == RunState.Unknown;
                if (mustKill && run.KillCall is not { IsFaulted: false }) run.KillCall = StopAsync(0);
                if (run.Pid is null)
                {
                    var info = JsonNode.Parse((await GetStatusAsync()).Info.GetValueOrDefault("info", "{}"));
                    var pid = (int?)info.Number("pid");
                    var groups = CgroupsOf(pid);
                    run.Meter = CgroupMeter.Find(groups, run.Id);

                    // The previous agent has recorded its peak.
                    if (run.IsAdopted) run.Meter?.ResetPeak();
                    run.Pid = pid;

                    // CRI has no field for it on cgroup v1.
                    ControlGroup.LimitPids(groups, run.Id);
                }

                CriLog.Copy(stem);
                break;
        }
    }

    private static string[] CgroupsOf(int? pid)
    {
        try
        {
            return pid > 0 ? File.ReadAllLines($"/proc/{pid}/cgroup") : [];
        }
        catch (Exception exited) when (exited is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private void ReportExit(string stem, Run run, PodInput.Exited end)
    {
        try
        {
            CriLog.Copy(stem);
        }
        finally
        {
            // Report the exit even if the disk is full, since that frees space.
            _runs.TryRemove(stem, out _);
            run.Meter?.Dispose();

            // First, because the log history links the files that exist at the exit.
            logs.Remove(stem);
            run.Report(end);
        }
    }

    private sealed record Run(string Id, int Container, int Attempt, Action<PodInput> Report, bool IsAdopted)
    {
        public int? Pid { get; set; }

        public CgroupMeter? Meter { get; set; }

        public bool IsStopRequested { get; set; }

        public bool IsKillRequested { get; set; }

        /// <summary>The graceful stop call. It completes when the container exits or the agent stops.</summary>
        public Task? StopCall { get; set; }

        /// <summary>The stop call with no grace period.</summary>
        public Task? KillCall { get; set; }
    }
}
