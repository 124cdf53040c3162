using System.Buffers.Binary;

namespace ControlPlane.Store;

/// <summary>
/// The state hash that members compare. It is a wrapping sum over records, so it can be updated incrementally and is
/// independent of insertion order and tree shape.
/// </summary>
/// <remarks>
/// Detects divergence, but is not cryptographic. Uses only little-endian integer arithmetic, so it is identical on
/// every platform.
/// </remarks>
internal static class StateHashing
{
    private const ulong KeySeed = 0x9E3779B97F4A7C15;
    private const ulong ValueSeed = 0xD6E8FEB86659FD93;
    private const ulong LaneA = 0xA0761D6478BD642F;
    private const ulong LaneB = 0xE7037ED1A0B428DB;

    /// <summary>Returns one record's contribution to the sum.</summary>
    public static ulong Of(Record record)
    {
        var hash = OfBytes(record.Key.Span, KeySeed);
        hash = OfBytes(record.Value.Span, hash ^ ValueSeed);
        hash = Fold(hash ^ (ulong)record.Created.Value, LaneA ^ (ulong)record.Modified.Value);
        return Fold(hash ^ (ulong)record.Version, LaneB ^ (ulong)record.Lease.Value);
    }

    /// <summary>Returns the state hash for a record sum.</summary>
    public static ulong OfState(ulong recordSum, Revision revision) =>
        Fold(recordSum ^ LaneB, (ulong)revision.Value ^ KeySeed);

    /// <summary>
    /// Returns one lease's contribution to the lease sum. Its keys refer to it and are hashed with the records.
    /// </summary>
    public static ulong OfLease(LeaseId id, long timeToLiveSeconds, long remainingSeconds, long renewal) => Fold(
        Fold((ulong)id.Value ^ KeySeed, (ulong)timeToLiveSeconds ^ LaneA),
        Fold((ulong)remainingSeconds ^ ValueSeed, (ulong)renewal ^ LaneB));

    /// <summary>Returns the hash of all replicated state: records, leases and limits.</summary>
    public static ulong OfWhole(
        ulong stateHash, ulong leaseSum, long leaseRenewals, Revision compactionFloor, long quotaBytes,
        bool countsOverhead, IEnumerable<Alarm> alarms)
    {
        var hash = Fold(stateHash ^ LaneA, leaseSum ^ LaneB);
        hash = Fold(hash ^ (ulong)leaseRenewals, (ulong)compactionFloor.Value ^ LaneA);
        hash = Fold(hash ^ (ulong)quotaBytes, LaneB);
        if (countsOverhead) hash = Fold(hash ^ ValueSeed, LaneB);
        foreach (var alarm in alarms) hash = Fold(hash ^ alarm.Member, (ulong)alarm.Kind ^ LaneA);
        return hash;
    }

    private static ulong OfBytes(ReadOnlySpan<byte> bytes, ulong seed)
    {
        var hash = Fold(seed ^ LaneA, (ulong)bytes.Length ^ LaneB);
        while (bytes.Length >= 16)
        {
            hash = Fold(
                BinaryPrimitives.ReadUInt64LittleEndian(bytes) ^ LaneA,
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]) ^ hash);
            bytes = bytes[16..];
        }

        if (bytes.IsEmpty) return hash;
        Span<byte> tail = stackalloc byte[16];
        tail.Clear();
        bytes.CopyTo(tail);
        return Fold(
            BinaryPrimitives.ReadUInt64LittleEndian(tail) ^ LaneB,
            BinaryPrimitives.ReadUInt64LittleEndian(tail[8..]) ^ hash);
    }

    /// <summary>
    /// Multiplies to 128 bits and XORs the halves. The factors are mixed in again, so that a zero factor does not
    /// cancel the other.
    /// </summary>
    private static ulong Fold(ulong left, ulong right)
    {
        var high = Math.BigMul(left, right, out var low);
        return high ^ low ^ ulong.RotateLeft(left, 29) ^ ulong.RotateLeft(right, 47);
    }
}
