using System.Text.Json;
using Microsoft.Extensions.Logging;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>One reconcile or call of the plug-in's code.</summary>
/// <param name="Controller">Distinguishes the controllers of one object.</param>
/// <param name="Subject">The object's kind and name.</param>
/// <param name="Version">Changes when a user changes the object.</param>
internal sealed record PluginWork(string Controller, string Subject, string Version, bool IsCall = false);

/// <summary>
/// A file that lists the work in progress. No handler runs after a stack overflow or SIGKILL, so the next process reads
/// it instead. It is never synced, because it only has to outlive the process. Thread-safe.
/// </summary>
internal sealed class CrashJournal : IDisposable
{
    // A kind, a namespace, a name and a version, with room to spare.
    private const int SlotSizeBytes = 1024;

    private readonly Lock _lock = new();
    private readonly Stack<int> _free = [];
    private readonly string _path;
    private readonly ILogger _logger;
    private SafeFileHandle? _file;
    private int _slotCount;

    /// <summary>Opens the file, reads it into <see cref="Interrupted"/> and empties it.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public CrashJournal(string path, ILogger logger)
    {
        _path = path;
        _logger = logger;
        Interrupted = File.Exists(path)
            ? [.. File.ReadAllBytes(path).Chunk(SlotSizeBytes).Select(Parse).OfType<PluginWork>()]
            : [];
        _file = File.OpenHandle(path, FileMode.Create, FileAccess.Write, FileShare.ReadWrite);
    }

    /// <summary>The work that was in progress when the previous process ended.</summary>
    public IReadOnlyList<PluginWork> Interrupted { get; }

    /// <summary>Lists work until the result is disposed.</summary>
    public IDisposable Enter(PluginWork work)
    {
        var record = JsonSerializer.SerializeToUtf8Bytes(work);
        Array.Resize(ref record, SlotSizeBytes);
        lock (_lock)
        {
            var slot = _free.TryPop(out var free) ? free : _slotCount++;
            Write(slot, record);
            return new Entry(this, slot);
        }
    }

    /// <summary>Empties the file and stops writing it, so that the exit that follows is blamed on no object.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            for (var slot = 0; slot < _slotCount; slot++) Write(slot, [0]);
            _file?.Dispose();
            _file = null;
        }
    }

    private static PluginWork? Parse(byte[] slot)
    {
        if (slot[0] == 0) return null;
        try
        {
            return JsonSerializer.Deserialize<PluginWork>(slot.AsSpan().TrimEnd((byte)0));
        }
        catch (JsonException)
        {
            // The process was killed during the write, so the work had not begun.
            return null;
        }
    }

    private void Write(int slot, ReadOnlySpan<byte> record)
    {
        if (_file is null) return;
        try
        {
            RandomAccess.Write(_file, record, (long)slot * SlotSizeBytes);
        }
        catch (IOException error)
        {
            _logger.JournalFailed(error, _path);
            _file.Dispose();
            _file = null;
        }
    }

    private sealed class Entry(CrashJournal journal, int slot) : IDisposable
    {
        public void Dispose()
        {
            lock (journal._lock)
            {
                journal.Write(slot, [0]);
                journal._free.Push(slot);
            }
        }
    }
}
