using System.Globalization;

namespace ControlPlane.Agent.Transfers;

/// <summary>Limits the descriptors that archives keep open, so that the agent never runs out. Thread-safe.</summary>
internal sealed class DescriptorBudget(int count)
{
    // The kernel keeps about 1 KiB for each open file.
    private const int CountMax = 20_000;

    private int _freeCount = count;

    /// <summary>For all archives of the process: at most an eighth of its <c>RLIMIT_NOFILE</c>.</summary>
    public static DescriptorBudget Shared { get; } = new((int)Math.Min(CountMax, ReadOpenFilesMax() / 8));

    public bool TryAcquire()
    {
        if (Interlocked.Decrement(ref _freeCount) >= 0) return true;
        Release();
        return false;
    }

    public void Release() => Interlocked.Increment(ref _freeCount);

    private static long ReadOpenFilesMax()
    {
        const string Label = "Max open files";
        var line = File.ReadLines("/proc/self/limits").First(one => one.StartsWith(Label, StringComparison.Ordinal));
        var softLimit = line[Label.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)[0];
        return long.Parse(softLimit, CultureInfo.InvariantCulture);
    }
}
