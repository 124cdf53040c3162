using Loss = (bool IsLate, int Tier, int Priority);

namespace ControlPlane.Scheduler.Preemption;

/// <summary>The losses that searches have found, node by node. Nodes that have not changed since are not looked at
/// again.</summary>
/// <remarks>Make a new one, or clear it, when other pods borrow or are being stopped.</remarks>
public sealed class SearchMemory
{
    private readonly Dictionary<RoomSeeker, RowLosses> _seekers = [];

    public void Clear() => _seekers.Clear();

    internal RowLosses Of(RoomSeeker seeker, int rowCount)
    {
        if (!_seekers.TryGetValue(seeker, out var losses)) _seekers.Add(seeker, losses = new(rowCount));
        return losses;
    }
}

/// <summary>The loss on each node if one pod took the place of others there.</summary>
internal sealed class RowLosses(int rowCount)
{
    /// <summary>The version of the row when it was looked at. 0: never.</summary>
    public int[] SeenAt { get; } = new int[rowCount];

    /// <summary>The <see cref="RankOf"/> each row's victims, or <see cref="NoRoom"/>.</summary>
    public Int128[] Least { get; } = new Int128[rowCount];

    public static Int128 NoRoom => Int128.MaxValue;

    /// <summary>One number that orders by the loss of the most important victim, then by the number of
    /// victims.</summary>
    public static Int128 RankOf(Loss loss, int victimCount) =>
        ((Int128)(loss.IsLate ? 1 : 0) << 96) + ((Int128)loss.Tier << 64) + ((Int128)loss.Priority << 32) + victimCount;
}
