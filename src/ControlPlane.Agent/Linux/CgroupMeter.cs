using System.Buffers.Text;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Measures one run of a container by its cgroup. A value is null if the kernel does not provide it. Thread-safe.
/// </summary>
/// <param name="cpuDirectory">On cgroup v1, the one in the hierarchy <c>cpuacct</c>.</param>
internal sealed class CgroupMeter(string cpuDirectory, string memoryDirectory, bool isV2) : IDisposable
{
    private readonly Lock _lock = new();

    // Kept open, because cgroup v2 resets the watermark only for the descriptor that asks for it.
    private SafeFileHandle? _watermarkFile;
    private bool _canReset;
    private long _watermarkBytes;
    private bool _isDisposed;

    public CgroupMemory Memory { get; } = new(memoryDirectory, isV2);

    public TimeSpan? CpuTime
    {
        get
        {
            var microseconds = isV2 ? ControlGroup.ReadNumber(Path.Combine(cpuDirectory, "cpu.stat"), "usage_usec")
                : ControlGroup.ReadNumber(Path.Combine(cpuDirectory, "cpuacct.usage")) / 1000;
            return microseconds is { } known ? TimeSpan.FromMicroseconds(known) : null;
        }
    }

    /// <summary>Finds the cgroup that another runtime has created for a container. Null if it is not visible.</summary>
    /// <param name="groups">The lines of <c>/proc/PID/cgroup</c> for one of its processes.</param>
    /// <param name="id">The container's ID, which is part of the cgroup's name.</param>
    public static CgroupMeter? Find(IReadOnlyList<string> groups, string id, string root = ControlGroup.HostRoot)
    {
        var cpu = ControlGroup.FindDirectory(groups, id, "cpuacct", root);
        var memory = ControlGroup.FindDirectory(groups, id, "memory", root);
        var isUnified = File.Exists(Path.Combine(root, "cgroup.controllers"));
        return cpu is not null && memory is not null ? new(cpu, memory, isUnified) : null;
    }

    /// <summary>
    /// Returns the highest working set since the previous call, or 0 if the kernel's watermark has not risen. cgroup v2
    /// has one since Linux 5.19, and can reset it since 6.12.
    /// </summary>
    public long? ResetPeak()
    {
        lock (_lock)
        {
            try
            {
                if (_isDisposed || (_watermarkFile ??= OpenWatermark()) is not { } file) return null;
                var previous = _watermarkBytes;
                var highest = _watermarkBytes = Read(file);

                // On cgroup v1, CgroupMemory.HasHitLimit needs a watermark that has reached the limit.
                if (_canReset && (isV2 || highest < (Memory.LimitBytes ?? long.MaxValue)))
                {
                    RandomAccess.Write(file, "0"u8, 0);
                    _watermarkBytes = Read(file);
                }

                // The watermark includes the page cache, whose size at that moment is unknown.
                return highest > previous ? Math.Max(0, highest - Memory.InactiveFileBytes) : 0;
            }
            catch (Exception removed) when (removed is IOException or UnauthorizedAccessException)
            {
                return null;
            }
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _watermarkFile?.Dispose();
        }
    }

    private static long Read(SafeFileHandle file)
    {
        Span<byte> text = stackalloc byte[32];
        return Utf8Parser.TryParse(text[..RandomAccess.Read(file, text, 0)], out long bytes, out _) ? bytes : 0;
    }

    private SafeFileHandle? OpenWatermark()
    {
        var path = Path.Combine(memoryDirectory, isV2 ? "memory.peak" : "memory.max_usage_in_bytes");
        if (!File.Exists(path)) return null;
        _canReset = File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserWrite);
        return File.OpenHandle(
            path, FileMode.Open, _canReset ? FileAccess.ReadWrite : FileAccess.Read, FileShare.ReadWrite);
    }
}
