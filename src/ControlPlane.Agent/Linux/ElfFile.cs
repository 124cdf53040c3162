using System.Text;

namespace ControlPlane.Agent.Linux;

/// <summary>Reads shared libraries of the host, in 64-bit little-endian ELF.</summary>
internal static class ElfFile
{
    private const int SectionHeaderBytes = 64, DynamicEntryBytes = 16, NameBytesMax = 255;
    private const int DynamicSection = 6, SonameTag = 14;

    /// <summary>Returns the name under which programs load a library, or null if it has none.</summary>
    public static string? SonameOf(string path)
    {
        using var file = File.OpenHandle(path);
        var header = Read(0, 64);
        if (header is not [0x7f, (byte)'E', (byte)'L', (byte)'F', 2, 1, ..]) return null;
        var sections = Read(BitConverter.ToInt64(header, 40), BitConverter.ToUInt16(header, 60) * SectionHeaderBytes)
            .Chunk(SectionHeaderBytes).ToList();
        var table = sections.Find(section => BitConverter.ToInt32(section, 4) == DynamicSection);
        if (table is null) return null;
        var entry = Read(OffsetOf(table), BitConverter.ToUInt16(table, 32)).Chunk(DynamicEntryBytes)
            .FirstOrDefault(one => BitConverter.ToInt64(one) == SonameTag);
        if (entry is null) return null;
        var strings = sections[BitConverter.ToInt32(table, 40)];
        var name = Read(OffsetOf(strings) + BitConverter.ToInt64(entry, 8), NameBytesMax);
        return Encoding.UTF8.GetString(name).Split('\0')[0];

        static long OffsetOf(byte[] section) => BitConverter.ToInt64(section, 24);

        byte[] Read(long offset, int length)
        {
            var bytes = new byte[length];
            OpenFiles.ReadPadded(file, bytes, offset);
            return bytes;
        }
    }
}
