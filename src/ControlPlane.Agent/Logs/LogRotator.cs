using System.Collections.Concurrent;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Logs;

/// <summary>
/// Polls the logs of running containers to record timestamps (<see cref="LogTimeline"/>) and limit their size. Old
/// output is dropped by punching a hole at the start of the file, which frees disk space but preserves all offsets. The
/// writer never has to reopen the log or depend on the agent, no output is lost, and readers' offsets stay valid.
/// </summary>
/// <param name="tasks">Receives the failures, which affect only one log and one poll.</param>
/// <param name="sizeMaxBytes">The maximum log size, accurate to <see cref="DropSizeBytes"/>.</param>
internal sealed class LogRotator(TaskSupervisor tasks, TimeProvider time, long sizeMaxBytes)
{
    public const string TaskName = "log-rotation";

    /// <summary>
    /// The granularity at which output is dropped. The length of the <c>.floor</c> file is the number of dropped
    /// blocks, which a crash cannot tear.
    /// </summary>
    public const int DropSizeBytes = 1 << 20;

    /// <summary>The length of this file is the number of blocks that a log may keep, if that is more.</summary>
    public const string AllowanceExtension = ".allowance";

    private readonly ConcurrentDictionary<string, TrackedLog> _logs = new();
    private readonly OnDemandPoll _poll = new(time);

    /// <summary>Raises the limit of a running container's log, or with 0 returns it to the usual one.</summary>
    public static void SetAllowance(string stem, long sizeBytes)
    {
        var path = stem + AllowanceExtension;
        if (sizeBytes == 0 && !File.Exists(path)) return;
        using var file = new FileStream(
            path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
        file.SetLength(sizeBytes / DropSizeBytes);
    }

    /// <summary>Polls the logs while there are any.</summary>
    public void Start(TimeSpan interval) =>
        tasks.Run(TaskName, stopping => _poll.RunAsync(interval, () => !_logs.IsEmpty, PollAll, stopping));

    /// <summary>Starts tracking a log.</summary>
    public void Add(string stem)
    {
        _logs[stem] = new(stem);
        _poll.Wake();
    }

    /// <summary>Indexes the remaining bytes of a log and stops tracking it.</summary>
    public void Remove(string stem)
    {
        if (_logs.TryRemove(stem, out var tracked)) PollEach([tracked]);
    }

    /// <summary>Polls every log once.</summary>
    public void PollAll() => PollEach(_logs.Values);

    private void PollEach(IEnumerable<TrackedLog> logs) => tasks.ForEach(TaskName, logs, log => log.Stem, Poll);

    private void Poll(TrackedLog tracked)
    {
        lock (tracked)
        {
            var log = new FileInfo(tracked.Stem + ".log");
            if (!log.Exists || log.Length == tracked.BoundedLength) return;
            try
            {
                Index(tracked, log.Length);
            }
            finally
            {
                // On a full disk the index cannot grow, and this frees space.
                EnforceLimit(tracked, log.Length);
            }

            tracked.BoundedLength = log.Length;
        }
    }

    private void Index(TrackedLog tracked, long length)
    {
        var index = tracked.Stem + ".idx";
        if (tracked.Length < 0)
        {
            tracked.Length = File.Exists(index) ? LogTimeline.LastLength(File.ReadAllBytes(index)) : 0;
        }

        if (length <= tracked.Length) return;
        Span<byte> record = stackalloc byte[LogTimeline.RecordSizeBytes];
        LogTimeline.Write(record, time.GetUtcNow(), length);
        using var file = new FileStream(
            index, FileMode.Append, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
        file.Write(record);
        tracked.Length = length;
    }

    private void EnforceLimit(TrackedLog tracked, long length)
    {
        if (tracked.CannotBeBounded || length <= sizeMaxBytes / ChunkRecord.SizeBytes) return;

        // With small writes, the index is the larger file.
        using var chunks = ChunkIndex.Open(tracked.Stem);
        var floorPath = tracked.Stem + ".floor";
        var dropped = File.Exists(floorPath) ? new FileInfo(floorPath).Length : 0;
        var allowance = new FileInfo(tracked.Stem + AllowanceExtension);
        var limitBytes = Math.Max(sizeMaxBytes, allowance.Exists ? allowance.Length * DropSizeBytes : 0);
        var wanted = Math.Max(length - limitBytes + DropSizeBytes - 1, chunks?.OffsetWithin(limitBytes) ?? 0)
            / DropSizeBytes;
        if (wanted <= dropped) return;

        // Raise the floor first, so that a reader never returns the zeros of the hole as output.
        using (var floor = new FileStream(
            floorPath, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete))
        {
            floor.SetLength(wanted);
        }

        using var log = File.OpenHandle(
            tracked.Stem + ".log", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        const int hole = Native.FallocatePunchHole | Native.FallocateKeepSize;
        tracked.CannotBeBounded =
            Native.Fallocate(log, hole, dropped * DropSizeBytes, (wanted - dropped) * DropSizeBytes) != 0;
        chunks?.Drop(wanted * DropSizeBytes);
    }

    private sealed class TrackedLog(string stem)
    {
        public string Stem => stem;

        /// <summary>The last indexed length, or -1 until the index has been read.</summary>
        public long Length { get; set; } = -1;

        /// <summary>The length at the last poll that succeeded.</summary>
        public long BoundedLength { get; set; }

        /// <summary>True if the file system cannot punch holes. The log then grows without limit.</summary>
        public bool CannotBeBounded { get; set; }
    }
}
