using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Documents;

namespace ControlPlane.Agent.Oci;

/// <summary>Follows the containers that containerd runs for this agent, by the stem of their files. CRI does not tell
/// of changes, so they are asked for. An order that containerd has missed is given again at the next look.</summary>
internal sealed class CriRuns(CriClient cri, CriConfigs configs, LogKeeper logs, TimeProvider time)
{
    private readonly ConcurrentDictionary<string, Run> _runs = new();

    public void Follow(string stem, string id, int container, int attempt, Action<PodInput> report)
    {
        logs.Add(stem);
        _runs[stem] = new(id, container, attempt, report);
    }

    /// <summary>containerd's id of a live run, or null.</summary>
    public string? IdOf(string stem) => _runs.GetValueOrDefault(stem)?.Id;

    /// <summary>The pid of a live run's program. Null: not known.</summary>
    public int? PidOf(string stem) => _runs.GetValueOrDefault(stem)?.Pid is > 0 and var pid ? pid : null;

    /// <summary>Notes that a run is to end.</summary>
    public void Signal(string stem, bool isKill)
    {
        if (!_runs.TryGetValue(stem, out var run)) return;
        if (isKill) run.MustDie = true;
        else run.MustEnd = true;
    }

    /// <summary>Copies logs, passes signals on and tells of ends. One caller.</summary>
    public async Task LookAsync(CancellationToken cancellationToken)
    {
        // Before the list: a run that starts meanwhile is not in it, and is not lost.
        var runs = _runs.ToArray();
        var ours = new ListRuns { Filter = new() { Labels = { configs.Labels } } };
        var states = (await cri.AskAsync(cri.Runtime.ListContainersAsync, ours, cancellationToken)).Items
            .ToDictionary(item => item.Id, item => item.State);
        await Task.WhenAll(runs.Select(pair => LookAtAsync(pair.Key, pair.Value,
            states.TryGetValue(pair.Value.Id, out var state) ? state : null, cancellationToken)));
        logs.LookAtAll();
    }

    /// <param name="state">Null: containerd does not know the run.</param>
    private async Task LookAtAsync(string stem, Run run, RunState? state, CancellationToken cancellationToken)
    {
        Task<RunAnswer> AskAsync() => cri.AskAsync(
            cri.Runtime.ContainerStatusAsync, new CriQuestion { Id = run.Id, Verbose = true }, cancellationToken);
        Task StopAsync(long graceSeconds) => cri.AskAsync(cri.Runtime.StopContainerAsync,
            new StopRun { Id = run.Id, GraceSeconds = graceSeconds }, cancellationToken, isLong: true);
        switch (state)
        {
            case null:
                End(stem, run, LostRuns.EndOf(run.Container, run.Attempt, time.GetUtcNow()));
                break;
            case RunState.Exited:
                var end = (await AskAsync()).Status;
                End(stem, run, new(run.Container, run.Attempt, end.ExitCode,
                    DateTimeOffset.UnixEpoch.AddTicks(end.FinishedAtNanoseconds / TimeSpan.NanosecondsPerTick),
                    end.Reason is "" ? null : end.Reason, end.Message is "" ? null : end.Message));
                break;
            case RunState.Created:
                // The agent or containerd ended in the middle of the start, and its subPaths are pinned no more. The
                // next look finds it lost.
                await cri.AskAsync(cri.Runtime.RemoveContainerAsync, new CriName { Text = run.Id }, cancellationToken);
                break;
            default:
                // The agent counts the grace itself: a later order may shorten it.
                if (run.MustEnd && run.Ending is not { IsFaulted: false }) run.Ending = StopAsync(int.MaxValue);
                var mustDie = run.MustDie || state == RunState.Unknown;
                if (mustDie && run.Dying is not { IsFaulted: false }) run.Dying = StopAsync(0);
                run.Pid ??= (int?)JsonNode.Parse((await AskAsync()).Info.GetValueOrDefault("info", "{}")).Number("pid");
                CriLog.Copy(stem);
                break;
        }
    }

    private void End(string stem, Run run, PodInput.Exited end)
    {
        try
        {
            CriLog.Copy(stem);
        }
        finally
        {
            // On a full disk too: the end gives room back.
            _runs.TryRemove(stem, out _);
            run.Report(end);
            logs.Remove(stem);
        }
    }

    private sealed record Run(string Id, int Container, int Attempt, Action<PodInput> Report)
    {
        public int? Pid { get; set; }

        public bool MustEnd { get; set; }

        public bool MustDie { get; set; }

        /// <summary>The call that asks it to end. It completes with the run, or when the agent stops.</summary>
        public Task? Ending { get; set; }

        /// <summary>The same for the kill.</summary>
        public Task? Dying { get; set; }
    }
}
