using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Disks;

/// <summary>Counts a member's starts. The file holds a u64 count and its u32 CRC-32C, both little-endian.</summary>
internal static class IncarnationFile
{
    private const string FileName = "incarnation";
    private const string NewFileName = "incarnation.new";

    /// <summary>Increments the count. Durable on return.</summary>
    /// <param name="ifMissing">
    /// The previous count if the file does not exist. Pass 0 on a member's first start. Otherwise pass more than any
    /// earlier count, because the cluster drops requests from a lower incarnation as duplicates.
    /// </param>
    /// <exception cref="DamagedException">The file is corrupt.</exception>
    public static ulong Increment(IStorageDirectory directory, ulong ifMissing)
    {
        var next = (Read(directory) ?? ifMissing) + 1;
        Span<byte> bytes = stackalloc byte[12];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, next);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[8..], Checksum.Of(bytes[..8]));
        try
        {
            using var file = directory.Create(NewFileName);
            file.Write(0, bytes);
            file.Sync();
        }
        catch (IOException) when (directory.Exists(FileName))
        {
            // On a full disk, overwrite the count. It is within one sector, which a disk writes atomically.
            using var file = directory.Open(FileName);
            file.Write(0, bytes);
            file.Sync();
            return next;
        }

        directory.Rename(NewFileName, FileName);
        directory.Sync();
        return next;
    }

    /// <summary>Makes the next start skip all counts that a copy of this directory may have used.</summary>
    public static void Forget(IStorageDirectory directory)
    {
        if (directory.Exists(FileName)) directory.Delete(FileName);
    }

    private static ulong? Read(IStorageDirectory directory)
    {
        if (!directory.Exists(FileName)) return null;
        using var file = directory.Open(FileName);
        Span<byte> bytes = stackalloc byte[12];
        if (file.Read(0, bytes) != bytes.Length
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[8..]) != Checksum.Of(bytes[..8]))
        {
            throw new DamagedException(
                Path.Combine(directory.Path, FileName), 0, "the incarnation counter is corrupt",
                "Restore the file from a backup, or remove this member and add it again to resync it from its peers");
        }

        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }
}
