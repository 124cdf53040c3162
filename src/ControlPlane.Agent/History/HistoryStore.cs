using System.Collections.Concurrent;
using System.Text.Json;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;

namespace ControlPlane.Agent.History;

/// <summary>
/// The logs that outlive their pods (ADR 228). Thread-safe.
/// <code>
/// &lt;data&gt;/history/NAMESPACE/ID.json                    a StoredLog
/// &lt;data&gt;/history/NAMESPACE/ID.{log,chunks,idx,floor}  as in a pod's directory
/// </code>
/// </summary>
internal sealed class HistoryStore(string data)
{
    // A segment is the unit in which appended lines are deleted.
    private const long SegmentBytesMax = 4 << 20;
    private static readonly TimeSpan SegmentAgeMax = TimeSpan.FromHours(12);

    private readonly string _root = Path.Combine(data, "history");

    // Held by writers, for one log at a time.
    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, StoredLog> _logs = new();
    private readonly Dictionary<(string? NamespaceUid, string? App, string? Source), string> _openSegments = [];

    /// <summary>Looks up a namespace. Null until they are listed, and while retention is off.</summary>
    public Func<string, NamespaceIdentity?>? FindNamespace { get; set; }

    /// <summary>Whether <see cref="Append"/> stores anything.</summary>
    public bool IsRecording => FindNamespace is not null;

    public List<StoredLog> All() => [.. _logs.Values];

    public StoredLog? Find(string id) => _logs.GetValueOrDefault(id);

    /// <summary>Returns null if the log has no files.</summary>
    public LogSource? Open(StoredLog log) =>
        (log.PodStem is null ? null : FileLogSource.Open(log.PodStem)) ?? FileLogSource.Open(StemOf(log));

    /// <summary>Reads the descriptions, and deletes what a crash has left without one.</summary>
    public void Load()
    {
        if (!Directory.Exists(_root)) return;
        var files = Directory.GetDirectories(_root).SelectMany(Directory.GetFiles).ToList();
        foreach (var file in files.Where(file => Path.GetExtension(file) == ".json"))
        {
            if (Read(file) is { } log) _logs[log.Id] = log;
        }

        foreach (var orphan in files.Where(file => Find(Path.GetFileNameWithoutExtension(file)) is null))
        {
            File.Delete(orphan);
        }
    }

    /// <summary>Retains the log of a run that has ended.</summary>
    public void Add(StoredLog log, string podStem)
    {
        lock (_gate)
        {
            CreateDirectory(log);
            try
            {
                LogFiles.Link(podStem, StemOf(log));
            }
            finally
            {
                // Also after a failure, so that each link is deleted in time.
                Save(log);
            }
        }
    }

    /// <summary>Adds lines to an app's log. Drops those of an unknown namespace, or from before its creation.</summary>
    /// <exception cref="IOException">The disk is full.</exception>
    public void Append(
        string @namespace, string app, string source, IReadOnlyList<(DateTimeOffset Time, string Text)> lines)
    {
        if (FindNamespace?.Invoke(@namespace) is not { } identity) return;
        if (lines.Where(line => line.Time >= identity.CreatedAt).ToList() is not [var first, ..] own) return;
        lock (_gate)
        {
            // A segment whose write fails may be torn, and stays closed.
            var segment = _openSegments.Remove((identity.Uid, app, source), out var id) ? Find(id) : null;
            if (segment is null || segment.SizeBytes >= SegmentBytesMax || first.Time - segment.From > SegmentAgeMax)
            {
                segment = new($"{Guid.NewGuid():n}", @namespace, first.Time)
                {
                    NamespaceUid = identity.Uid,
                    App = app,
                    Source = source,
                    From = first.Time,
                    To = first.Time,
                };
                Save(segment);
            }

            var lastAt = LogFiles.Append(StemOf(segment), own, segment.To ?? first.Time);
            _logs[segment.Id] = segment with { To = lastAt, SizeBytes = LogFiles.SizeOf(StemOf(segment)) };
            _openSegments[(identity.Uid, app, source)] = segment.Id;
        }
    }

    public void Delete(StoredLog log)
    {
        lock (_gate)
        {
            var stem = StemOf(log);
            LogFiles.Delete(stem);
            RecursiveDelete.Delete(stem + ".json");
            _logs.TryRemove(log.Id, out _);
            var key = (log.NamespaceUid, log.App, log.Source);
            if (_openSegments.GetValueOrDefault(key) == log.Id) _openSegments.Remove(key);

            // Succeeds only after the namespace's last log.
            _ = FileSyscalls.Remove(-1, FileSyscalls.NameOf(Path.GetDirectoryName(stem)!), isDirectory: true);
        }
    }

    /// <summary>Deletes a log before it expires, and records the gap for readers.</summary>
    public void Evict(StoredLog log)
    {
        lock (_gate)
        {
            Delete(log);
            var id = ContainerId.Of(log.Namespace, $"{log.App}/{log.Source}", 0);
            if (Find(id)?.To >= log.To) return;
            Save(log with
            {
                Id = id,
                IsTombstone = true,
                From = default,
                Pod = null,
                Container = null,
                Owners = null,
                Exit = null,
                PodStem = null,
            });
        }
    }

    private string StemOf(StoredLog log) => $"{_root}/{log.Namespace}/{log.Id}";

    private void CreateDirectory(StoredLog log)
    {
        Directory.CreateDirectory(_root, AtomicFile.OwnerOnly | UnixFileMode.UserExecute);
        Directory.CreateDirectory($"{_root}/{log.Namespace}");
    }

    private void Save(StoredLog log)
    {
        // First, so that the log can be read although the disk is full.
        _logs[log.Id] = log;
        CreateDirectory(log);
        var json = JsonSerializer.SerializeToUtf8Bytes(log, StoredLogJson.Default.StoredLog);
        AtomicFile.Write(StemOf(log) + ".json", json, AtomicFile.OwnerOnly, Durability.ProcessCrash);
    }

    private StoredLog? Read(string file)
    {
        try
        {
            var log = JsonSerializer.Deserialize(File.ReadAllBytes(file), StoredLogJson.Default.StoredLog);
            if (log is null || StemOf(log) + ".json" != file) return null;

            // A segment has grown since it was described.
            using var segment = log.Pod is null ? Open(log) : null;
            var lastAt = segment?.TimeOf(segment.Length - 1) ?? log.To;
            return log with { To = lastAt, SizeBytes = LogFiles.SizeOf(StemOf(log)) };
        }
        catch (JsonException)
        {
            // Torn by a power loss.
            return null;
        }
    }
}
