using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>
/// Records, outside the WAL, the position up to which the WAL is synced. Without it, a corrupt last record would look
/// like a torn write, and recovery would truncate an acknowledged entry.
/// </summary>
/// <remarks>
/// Written after each fsync, but synced itself only on close. It survives a process kill. After a power loss it may be
/// a few writes behind, but never ahead. Two slots of 512 bytes (one sector each) are written alternately, so that a
/// torn write leaves one intact.
/// <code>
/// 0  u32  checksum   CRC-32C of bytes 4 to 23
/// 4  u32  chain      checksum of the last record before the position
/// 8  u64  sequence   write number; the valid slot with the higher one wins
/// 16 u64  position   the WAL is durable up to here
/// </code>
/// </remarks>
internal sealed class DurableMark : IDisposable
{
    public const string FileName = "durable.mark";
    private const int SlotSize = 512;
    private const int UsedSize = 24;

    private readonly IStorageFile _file;
    private readonly byte[] _slot = new byte[UsedSize];
    private ulong _number;

    private DurableMark(IStorageFile file) => _file = file;

    /// <summary>The position up to which the WAL is durable, or 0 if unknown.</summary>
    public long Position { get; private set; }

    /// <summary>The checksum of the last record before <see cref="Position"/>.</summary>
    public uint Chain { get; private set; }

    public static DurableMark Open(IStorageDirectory directory)
    {
        if (!directory.Exists(FileName))
        {
            var made = directory.Create(FileName);
            made.Allocate(2 * SlotSize);
            return new DurableMark(made);
        }

        var mark = new DurableMark(directory.Open(FileName));
        Span<byte> slot = stackalloc byte[UsedSize];
        for (var index = 0; index < 2; index++)
        {
            if (mark._file.Read(index * SlotSize, slot) < UsedSize) continue;
            var number = BinaryPrimitives.ReadUInt64LittleEndian(slot[8..]);
            if (number <= mark._number || Checksum.Of(slot[4..]) != BinaryPrimitives.ReadUInt32LittleEndian(slot))
            {
                continue;
            }

            mark._number = number;
            mark.Chain = BinaryPrimitives.ReadUInt32LittleEndian(slot[4..]);
            mark.Position = BinaryPrimitives.ReadInt64LittleEndian(slot[16..]);
        }

        return mark;
    }

    /// <summary>
    /// Records the position. Call only after everything before <paramref name="position"/> is synced.
    /// </summary>
    public void Write(long position, uint chain)
    {
        _number++;
        Position = position;
        Chain = chain;
        BinaryPrimitives.WriteUInt32LittleEndian(_slot.AsSpan(4), chain);
        BinaryPrimitives.WriteUInt64LittleEndian(_slot.AsSpan(8), _number);
        BinaryPrimitives.WriteInt64LittleEndian(_slot.AsSpan(16), position);
        BinaryPrimitives.WriteUInt32LittleEndian(_slot, Checksum.Of(_slot.AsSpan(4)));
        _file.Write((long)(_number % 2) * SlotSize, _slot);
    }

    public void Sync() => _file.Sync();

    public void Dispose() => _file.Dispose();
}
