using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Disks;

/// <summary>
/// A small checksummed file that is replaced atomically. The content follows its CRC-32C (u32, little-endian).
/// </summary>
internal static class CheckedFile
{
    /// <returns>Null if the file does not exist.</returns>
    /// <exception cref="DamagedException">The file is corrupt.</exception>
    public static byte[]? Read(IStorageDirectory directory, string name)
    {
        if (!directory.Exists(name)) return null;
        using var file = directory.Open(name);
        var bytes = new byte[file.Length];
        if (file.Read(0, bytes) != bytes.Length || bytes.Length < sizeof(uint)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes) != Checksum.Of(bytes.AsSpan(sizeof(uint))))
        {
            throw new DamagedException(Path.Combine(directory.Path, name), 0, "the file does not match its checksum",
                "Restore the file from a backup, or remove this member and add it again to resync it from its peers");
        }

        return bytes[sizeof(uint)..];
    }

    /// <summary>Replaces the file. Durable on return.</summary>
    public static void Write(IStorageDirectory directory, string name, ReadOnlySpan<byte> content)
    {
        Span<byte> checksum = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(checksum, Checksum.Of(content));
        using (var file = directory.Create(name + ".new"))
        {
            file.Write(0, checksum);
            file.Write(sizeof(uint), content);
            file.Sync();
        }

        directory.Rename(name + ".new", name);
        directory.Sync();
    }
}
