using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Plugin;
using Microsoft.Extensions.Logging;

namespace ControlPlane.PluginHosting;

/// <summary>
/// Supervises one version of a plug-in in a child process, and restarts it with exponential backoff when it exits.
/// </summary>
/// <param name="start">The command line, working directory and environment.</param>
/// <param name="onStateChanged">Called on each state change.</param>
internal sealed class PluginProcess(
    string name, ProcessStartInfo start, PluginLog log, Action<PluginState> onStateChanged, TimeProvider time,
    ILogger logger)
{
    private const int SegmentationFault = 128 + 11;

    // Keeps a noisy plug-in from flooding the server's log.
    private const int LinesPerMinuteMax = 100;

    private static readonly Backoff RestartBackoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5), 0.1);

    // A run of at least this long resets the backoff.
    private static readonly TimeSpan BackoffResetTime = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan SetAsideRestartDelay = TimeSpan.FromSeconds(5);

    // A run of this length ends a series of crashes in the reported state.
    private static readonly TimeSpan StableTime = TimeSpan.FromMinutes(1);

    // Covers the first reconciles, so that a crash in one of them fails the start.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private PluginState _state = new("Starting", time.GetUtcNow());
    private string _lastLine = "";
    private TaskCompletionSource _watching = new();
    private bool _isCrashing;
    private long _minute;
    private int _lines;

    public required long HeapLimitBytes { get; init; }

    /// <summary>Runs until canceled, and completes after the process has exited.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var failures = 0;
        while (!cancellationToken.IsCancellationRequested)
        {
            var started = time.GetTimestamp();
            _watching = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _isCrashing = false;
            SetState(state => state with
            {
                // A revision that has only ever exited is not reported as running between its crashes.
                State = state.Outcome == StartOutcome.Exited ? "Starting" : "Running",
                Starts = state.Starts + 1,
                Errors = 0,
                Objects = 0,
            });
            var running = RunOnceAsync(cancellationToken);
            using (var exited = new CancellationTokenSource())
            {
                var milestones = Task.WhenAll(MarkReadyAsync(exited.Token), MarkStableAsync(exited.Token));
                await Task.WhenAny(running);
                await exited.CancelAsync();
                await milestones.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            var exitCode = await running;
            if (cancellationToken.IsCancellationRequested) return;

            // At the heap limit, the .NET 10 GC segfaults without output about as often as it throws.
            if (exitCode == SegmentationFault) _lastLine = "the plug-in crashed, possibly out of memory";
            failures = time.GetElapsedTime(started) > BackoffResetTime ? 1 : failures + 1;
            var pause = RestartBackoff.After(failures, Random.Shared.NextDouble());
            // An object that is set aside explains the crash, and the other objects must not wait for it.
            if (!_state.SetAside.IsEmpty && pause > SetAsideRestartDelay) pause = SetAsideRestartDelay;
            var lastExit = $"exit code {exitCode}: {_lastLine}";
            start.Environment["CONTROLPLANE_PLUGIN_LAST_EXIT"] = Excerpt.Of(lastExit.Replace('\0', ' '), 500);
            logger.LogWarning("plug-in {Name} exited with {ExitCode}, restarting in {Seconds:0.#} s: {Line}",
                name, exitCode, pause.TotalSeconds, _lastLine);
            log.Note($"exited with code {exitCode}, restarting in {pause.TotalSeconds:0.#} s");
            SetState(state => state with
            {
                State = "Waiting",
                Outcome = state.Outcome == StartOutcome.Ready ? StartOutcome.Ready : StartOutcome.Exited,
                LastError = lastExit + RemedyFor(lastExit),
                FailingSince = state.FailingSince ?? time.GetUtcNow(),
            });
            await Task.Delay(pause, time, cancellationToken).ContinueWith(static _ => { }, TaskScheduler.Default);
        }
    }

    private async Task MarkReadyAsync(CancellationToken exited)
    {
        await _watching.Task.WaitAsync(exited);
        await Task.Delay(SettleTime, time, exited);
        SetState(state => state with { State = "Running", Outcome = StartOutcome.Ready });
    }

    private async Task MarkStableAsync(CancellationToken exited)
    {
        await Task.Delay(StableTime, time, exited);
        SetState(state => state with
        {
            State = "Running",
            Outcome = state.Outcome == StartOutcome.Ready ? StartOutcome.Ready : StartOutcome.Blocked,
            FailingSince = null,
        });
    }

    private string RemedyFor(string lastExit) => lastExit.Contains("out of memory", StringComparison.OrdinalIgnoreCase)
        ? $"; its heap limit is {ByteSize.Format(HeapLimitBytes)}: add it again with a higher --heap-limit, or limit"
            + " its caches with Where<T>() in its Interest"
        : "";

    private async Task<int> RunOnceAsync(CancellationToken cancellationToken)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        start.Environment[PluginProtocol.HostVariable] = name;
        start.Environment["DOTNET_GCHeapHardLimit"] = HeapLimitBytes.ToString("x");
        // Disable crash dumps of the plug-in's memory.
        start.Environment["DOTNET_DbgEnableMiniDump"] = "0";
        using var process = StartOrNull();
        if (process is null) return -1;
        OomScore.Unprotect(process.Id);
        process.OutputDataReceived += (_, line) => OnOutput(line.Data);
        process.ErrorDataReceived += (_, line) => OnOutput(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        try
        {
            await process.WaitForExitAsync(cancellationToken);
            return process.ExitCode;
        }
        catch (OperationCanceledException)
        {
            await StopAsync(process);
            return 0;
        }
    }

    private Process? StartOrNull()
    {
        try
        {
            return Launcher.Start(start);
        }
        catch (Win32Exception rejected)
        {
            _lastLine = rejected.Message;
            return null;
        }
    }

    // A plug-in exits when its standard input is closed. Kill it if it hangs.
    private static async Task StopAsync(Process process)
    {
        process.StandardInput.Close();
        using var grace = new CancellationTokenSource(GracePeriod);
        try
        {
            await process.WaitForExitAsync(grace.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync(CancellationToken.None);
        }
    }

    private void OnOutput(string? line)
    {
        if (line is null) return;
        if (line.StartsWith(PluginProtocol.StateMark, StringComparison.Ordinal))
        {
            if (EmbeddedJson.Read(line[PluginProtocol.StateMark.Length..]) is not JsonObject metrics) return;
            if (metrics.Flag("watching") == true) _watching.TrySetResult();
            SetState(state => state with
            {
                SetAside = [.. metrics.Texts("setAside")],
                HeapBytes = metrics.Number("heapBytes") ?? 0,
                Caches = [.. metrics.Texts("caches")],
                Objects = metrics.Number("objects") ?? 0,
                Errors = metrics.Number("errors") ?? 0,
                LastError = metrics.Text("lastError") is { Length: > 0 } error ? error : state.LastError,
            });
            return;
        }

        log.Append(line);
        if (string.IsNullOrWhiteSpace(line)) return;
        RecordCause(line);
        var minute = time.GetTimestamp() / time.TimestampFrequency / 60;
        if (Interlocked.Exchange(ref _minute, minute) != minute) Interlocked.Exchange(ref _lines, 0);
        if (Interlocked.Increment(ref _lines) <= LinesPerMinuteMax) logger.LogInformation("{Name}: {Line}", name, line);
    }

    // A crash message precedes its stack trace, whose lines are indented, are rules or read "Repeated 9000 times:".
    private void RecordCause(string line)
    {
        const string InnerMark = " ---> ";
        if (_isCrashing)
        {
            // The innermost exception is the cause. Other lines are details, such as "File name: …".
            if (line.StartsWith(InnerMark, StringComparison.Ordinal)) _lastLine = line[InnerMark.Length..];
            return;
        }

        if (line.StartsWith("Unhandled exception. ", StringComparison.Ordinal)) _isCrashing = true;
        if (char.IsLetter(line[0]) && !line.StartsWith("Repeat", StringComparison.Ordinal)) _lastLine = line;
    }

    private void SetState(Func<PluginState, PluginState> change)
    {
        lock (_lock)
        {
            var state = change(_state);
            _state = state.State == _state.State ? state : state with { Since = time.GetUtcNow() };
            onStateChanged(_state);
        }
    }
}
