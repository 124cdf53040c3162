using System.Runtime.InteropServices;
using System.Text;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.History;

/// <summary>Copies the ingress proxy's <c>@history</c> lines to the histories of their apps (ADR 232).</summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class ProxyHistoryCopier(HistoryStore history, PodRunner runner, string data, TaskSupervisor tasks)
    : IAgentComponent, IAsyncDisposable
{
    private const string TaskName = "proxy-history";
    private const int LineBytesMax = 8 * 1024;
    private const int BatchLines = 10_000;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // By the log's stem. The files stay open, because a proxy prints its last counts just before its pod is deleted.
    private readonly Dictionary<string, ProxyRun> _runs = [];

    public void Start() => tasks.Every(TaskName, Interval, CopyAll);

    public ValueTask DisposeAsync()
    {
        foreach (var run in _runs.Values) run.Dispose();
        return ValueTask.CompletedTask;
    }

    private void CopyAll()
    {
        var running = new HashSet<string>();
        foreach (var actor in runner.Actors.Where(one => IngressProxyPod.Is(one.Pod)))
        {
            var directory = new PodDirectory(data, actor.Uid);
            var container = actor.Pod.Spec.Containers[0].Name;
            foreach (var (_, attempt) in actor.Running()) running.Add(directory.Stem(container, attempt));
        }

        tasks.ForEach(TaskName, running.Union(_runs.Keys).ToList(), stem => stem, stem =>
        {
            if (history.IsRecording) Copy(stem);
            if (!running.Contains(stem) && _runs.Remove(stem, out var ended)) ended.Dispose();
        });
    }

    private void Copy(string stem)
    {
        if (!_runs.TryGetValue(stem, out var run))
        {
            if (FileLogSource.Open(stem) is not { } log) return;
            var cursor = File.OpenHandle(
                $"{stem}.copied", FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
            _runs[stem] = run = new(log, cursor);
        }

        Span<LogPosition> position = [default];
        RandomAccess.Read(run.Cursor, MemoryMarshal.AsBytes(position), 0);
        if (position[0].Offset >= run.Log.Length) return;
        using var reader = new LineReader(run.Log, position[0], LineBytesMax);
        List<ProxyLine> lines;
        do
        {
            lines = ReadBatch(reader);

            // Saved first: a failure then loses a batch, instead of counting its requests again and again.
            position[0] = reader.Position;
            RandomAccess.Write(run.Cursor, MemoryMarshal.AsBytes(position), 0);
            foreach (var group in lines.GroupBy(one => one.Target, one => (one.Time, one.Text)))
            {
                history.Append(group.Key.Namespace, group.Key.App, group.Key.Source, [.. group]);
            }
        }
        while (lines.Count == BatchLines);
    }

    private static List<ProxyLine> ReadBatch(LineReader reader)
    {
        var lines = new List<ProxyLine>();
        while (lines.Count < BatchLines && reader.TryRead(out var line))
        {
            if (line.IsStderr || !line.HasNewline) continue;
            var fields = Encoding.UTF8.GetString(line.Bytes.Span[..^1]).Split(' ', 6);
            if (fields is not ["@history", var stamp, var @namespace, var app, var source, var text]) continue;
            if (source is not (HistoryQuery.Router or HistoryQuery.Metrics)) continue;
            if (Timestamps.TryParse(stamp, out var time)) lines.Add(new((@namespace, app, source), time, text));
        }

        return lines;
    }

    private sealed record ProxyLine(
        (string Namespace, string App, string Source) Target, DateTimeOffset Time, string Text);

    private sealed record ProxyRun(FileLogSource Log, SafeFileHandle Cursor) : IDisposable
    {
        public void Dispose()
        {
            Log.Dispose();
            Cursor.Dispose();
        }
    }
}
