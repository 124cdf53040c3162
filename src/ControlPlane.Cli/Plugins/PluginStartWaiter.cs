using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Reports how the trial of a plug-in's revision ends. It only reads: the leader reverts a failure.</summary>
internal sealed class PluginStartWaiter(Cluster cluster, Terminal terminal, string name)
{
    private const int LogLinesMax = 60;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    // A revision that has reported an error and is not ready this much later waits for something, such as a role.
    private static readonly TimeSpan BlockedTime = TimeSpan.FromSeconds(10);

    /// <param name="trial">The archive right after the activation.</param>
    /// <exception cref="UserException">The revision exited, or was replaced.</exception>
    public async Task WaitAsync(PluginArchive trial, CancellationToken stop)
    {
        var number = trial.Current.Number;
        var (archive, state) = await ObserveAsync(number, stop);
        var isReplaced = archive.Current.Number != number;
        if (!isReplaced && state?.Outcome != StartOutcome.Exited)
        {
            Report(number, state);
            return;
        }

        if (isReplaced && archive.Current.Content != trial.Fallback?.Content)
        {
            throw new UserException($"someone has replaced revision {number} of {name} with revision "
                + $"{archive.Current.Number}; see: controlplane plugin describe {name}");
        }

        await PrintLogAsync(number, stop);
        var failure = $"revision {number} of {name} exited before it was ready";
        if (!isReplaced)
        {
            throw new UserException($"{failure}, and there is no working revision to restore. Correct it and add it "
                + $"again, or run: controlplane plugin remove {name}");
        }

        var restored = await ObserveAsync(archive.Current.Number, stop);
        Report(archive.Current.Number, restored.State);
        throw new UserException($"{failure}, so revision {trial.FallbackNumber} was restored, as revision "
            + $"{archive.Current.Number}. Correct the cause in the log above, and add it again");
    }

    private void Report(long number, PluginState? state)
    {
        if (state?.Outcome == StartOutcome.Ready)
        {
            terminal.Out.WriteLine($"{name} runs revision {number}");
            if (state.Errors > 0) Warn($"it has reported an error: {state.LastError}");
            return;
        }

        Warn(state switch
        {
            null => $"no leader has started revision {number} yet",
            { LastError.Length: > 0 } => $"revision {number} is not ready yet: {state.LastError}",
            _ => $"revision {number} is not ready yet",
        });
    }

    private void Warn(string text) =>
        terminal.Error.WriteLines([$"warning: {text}", $"  see: controlplane plugin logs {name}"]);

    private Task<(PluginArchive Archive, PluginState? State)> ObserveAsync(long number, CancellationToken stop)
    {
        var time = TimeProvider.System;
        long? firstErrorAt = null;
        var polling = Poll.UntilAsync(ReadAsync, IsDecided, Interval, Timeout, time, stop);
        return ProgressIndicator.ShowAsync(terminal, $"starting revision {number}", polling);

        async Task<(PluginArchive Archive, PluginState? State)> ReadAsync()
        {
            var (archive, state) = await PluginLookup.GetAsync(cluster, name, stop);

            // The previous revision can report once more while it is being stopped.
            return (archive, state?.Revision == number ? state : null);
        }

        bool IsDecided((PluginArchive Archive, PluginState? State) seen)
        {
            if (seen.Archive.Current.Number != number) return true;
            if (seen.State is not { } state) return false;
            if (state.Outcome != StartOutcome.Pending) return true;
            if (state.LastError.Length == 0) return false;
            firstErrorAt ??= time.GetTimestamp();
            return time.GetElapsedTime(firstErrorAt.Value) > BlockedTime;
        }
    }

    private async Task PrintLogAsync(long number, CancellationToken stop)
    {
        var found = await cluster.Client.ListAsync(Secret.Resource, PluginLogSegment.QueryFor(name), stop);
        var lines = string.Concat(PluginLogSegment.In(found.Items).Select(segment => segment.Text)).Split('\n')[..^1];
        var start = Array.FindLastIndex(lines, line => IsNote(line, $" starting revision {number} "));
        var firstRun = lines.Skip(start + 1).TakeWhile(line => !IsNote(line, " exited with code ")).Count();
        terminal.Error.WriteLines(
            lines.Skip(start + 1).Take(firstRun + 1).TakeLast(LogLinesMax).Select(line => $"  | {line}"));

        static bool IsNote(string line, string text) =>
            line.StartsWith("-- ", StringComparison.Ordinal) && line.Contains(text, StringComparison.Ordinal);
    }
}
