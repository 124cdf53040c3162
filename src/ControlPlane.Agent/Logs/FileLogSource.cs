using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Logs;

/// <summary>A container's log file, with its <see cref="ChunkIndex"/> and <see cref="LogTimeline"/>.</summary>
internal sealed class FileLogSource : LogSource
{
    private readonly SafeFileHandle _log;
    private readonly string _stem;
    private readonly string _indexPath;
    private readonly string _floorPath;
    private ChunkIndex? _chunks;
    private byte[] _index = [];

    private FileLogSource(SafeFileHandle log, string stem)
    {
        _log = log;
        _indexPath = stem + ".idx";
        _floorPath = stem + ".floor";
        _stem = stem;
        _chunks = ChunkIndex.Open(stem);
    }

    // Remembered, because an open log can outlive its pod's directory.
    public override long Floor =>
        new FileInfo(_floorPath) is { Exists: true } floor ? field = floor.Length * LogRotator.DropSizeBytes : field;

    public override long Length => RandomAccess.GetLength(_log);

    /// <summary>Opens a log. Returns null if it does not exist.</summary>
    public static FileLogSource? Open(string stem)
    {
        try
        {
            return new(File.OpenHandle(
                stem + ".log", FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete), stem);
        }
        catch (IOException)
        {
            return null;
        }
    }

    public override int Read(long offset, Span<byte> buffer) => RandomAccess.Read(_log, buffer, offset);

    // A run of containerd that an earlier release started gets its index later.
    public override LogChunk ChunkAt(long offset) =>
        (_chunks ??= ChunkIndex.Open(_stem))?.At(offset) ?? LogChunk.Unindexed;

    public override (bool IsStderr, long End) RunAt(long offset, long limit) =>
        _chunks?.RunAt(offset, limit) ?? base.RunAt(offset, limit);

    public override DateTimeOffset? TimeOf(long offset)
    {
        if (_chunks?.At(offset).Time is { } exact) return exact;
        if (offset >= LogTimeline.LastLength(_index) && File.Exists(_indexPath)) _index = ReadShared(_indexPath);
        return LogTimeline.TimeOf(_index, offset);
    }

    protected override void Dispose(bool disposing)
    {
        if (!disposing) return;
        _log.Dispose();
        _chunks?.Dispose();
    }

    private static byte[] ReadShared(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var bytes = new byte[file.Length];
        var count = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        return count == bytes.Length ? bytes : bytes[..count];
    }
}
