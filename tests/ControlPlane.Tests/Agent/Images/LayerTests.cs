using System.Diagnostics;
using System.Formats.Tar;
using System.Text;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Images.Layers;
using static ControlPlane.Harness.Images.TestImage;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>Tests archives written by .NET and malicious ones.</summary>
public sealed class LayerTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("layer-").FullName;

    public void Dispose() => RecursiveDelete.Delete(_directory);

    [Theory]
    [InlineData(TarEntryFormat.Ustar)]
    [InlineData(TarEntryFormat.Pax)]
    [InlineData(TarEntryFormat.Gnu)]
    public void Each_format_is_read_regardless_of_chunk_size(TarEntryFormat format)
    {
        var longName = format == TarEntryFormat.Ustar ? "short" : $"{new string('a', 90)}/{new string('b', 150)}";
        var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, format, leaveOpen: true))
        {
            TarEntry file = format switch
            {
                TarEntryFormat.Ustar => new UstarTarEntry(TarEntryType.RegularFile, longName),
                TarEntryFormat.Pax => new PaxTarEntry(TarEntryType.RegularFile, longName),
                _ => new GnuTarEntry(TarEntryType.RegularFile, longName),
            };
            file.DataStream = new MemoryStream(Encoding.UTF8.GetBytes(new string('x', 700)));
            file.Uid = 7;
            file.Gid = 8;
            file.Mode = (UnixFileMode)0x9ed;
            file.ModificationTime = DateTimeOffset.FromUnixTimeSeconds(1_700_000_000);
            writer.WriteEntry(file);
        }

        var reader = new LayerReader(new TrickleStream(archive.ToArray()));
        var entry = reader.Next()!;
        Assert.Equal((LayerEntryKind.File, longName, 700L, 7L, 8L, 0x9ed, 1_700_000_000L),
            (entry.Kind, entry.Name, entry.SizeBytes, entry.User, entry.Group, entry.Mode, entry.Seconds));
        Assert.Null(reader.Next());
    }

    [Fact]
    public void A_truncated_or_corrupt_archive_is_rejected_and_never_silently_half_read()
    {
        var whole = Layer(Text("a", new string('x', 600)), Link(TarEntryType.SymbolicLink, "b", "a"));
        var end = whole.AsSpan().LastIndexOfAnyExcept((byte)0);
        for (var length = 1; length <= end; length += 97)
        {
            // An archive may end between two entries.
            if (length % 512 == 0) continue;
            Assert.Throws<InvalidDataException>(() => ReadAll(whole[..length]));
        }

        foreach (var at in (int[])[0, 100, 124, 148, 156])
        {
            var changed = (byte[])whole.Clone();
            changed[at] ^= 0x41;
            Assert.Throws<InvalidDataException>(() => ReadAll(changed));
        }
    }

    [Fact]
    public void No_archive_entry_escapes_its_directory()
    {
        var outside = Directory.CreateDirectory(Path.Combine(_directory, "outside")).FullName;
        File.WriteAllText(Path.Combine(outside, "kept"), "as it was");
        File.SetUnixFileMode(outside, (UnixFileMode)0x1c0);
        var before = Directory.GetLastWriteTimeUtc(outside);
        TarEntry[][] attacks =
        [
            [Text("../../outside/up", "x"), Text("/absolute", "x"), Text("deep/undescribed/file", "x")],
            [Link(TarEntryType.SymbolicLink, "link", outside), Text("link/through", "x")],
            [Link(TarEntryType.SymbolicLink, "climb", "../../../../../../../../.." + outside), Text("climb/kept", "x")],
            [Link(TarEntryType.SymbolicLink, "open", outside), DirectoryEntry("open/sub", 0x1ff)],
            [Link(TarEntryType.SymbolicLink, "late", outside), DirectoryEntry("late", 0x1ff)],
            [DirectoryEntry("early", 0x1ff), Link(TarEntryType.SymbolicLink, "early", outside)],
            [Text("used/file", "x"), Link(TarEntryType.SymbolicLink, "used", outside)],
            [Link(TarEntryType.SymbolicLink, "file", $"{outside}/kept"), Text("file", "changed")],
        ];
        foreach (var attack in attacks)
        {
            // A dangling symlink is not a directory, so such an archive is rejected.
            if (Record.Exception(() => Unpack(attack)) is { } rejected) Assert.IsAssignableFrom<IOException>(rejected);
        }

        Assert.Equal(["kept"], Directory.EnumerateFileSystemEntries(outside).Select(Path.GetFileName));
        Assert.Equal("as it was", File.ReadAllText(Path.Combine(outside, "kept")));
        Assert.Equal((UnixFileMode)0x1c0, File.GetUnixFileMode(outside));
        Assert.Equal(before, Directory.GetLastWriteTimeUtc(outside));
        Assert.Equal("x", File.ReadAllText(Path.Combine(_directory, "layer", "absolute")));
        Assert.Equal("x", File.ReadAllText(Path.Combine(_directory, "layer", "outside", "up")));
    }

    [Fact]
    public void A_hard_link_to_a_host_file_is_rejected()
    {
        var secret = Path.Combine(_directory, "secret");
        File.WriteAllText(secret, "s3");
        Assert.Throws<IOException>(() => Unpack(Link(TarEntryType.HardLink, "mine", secret)));
        Assert.Throws<IOException>(() => Unpack(Link(TarEntryType.HardLink, "mine", "../secret")));
    }

    [Fact]
    public void The_last_entry_of_a_name_counts()
    {
        Unpack(Text("a/b/c", "x"), Text("a", "file"), DirectoryEntry("d"), Text("d/e", "1"),
            DirectoryEntry("d"), Text("d/e", "2"));
        Assert.Equal("file", File.ReadAllText(Path.Combine(_directory, "layer", "a")));
        Assert.Equal("2", File.ReadAllText(Path.Combine(_directory, "layer", "d", "e")));
    }

    [Fact]
    public void Whiteouts_become_what_overlayfs_reads()
    {
        Assert.SkipUnless(Native.EffectiveUserId() == 0, "making devices and trusted attributes needs root");
        Unpack(Text("etc/.wh.gone", ""), Text("var/.wh..wh..opq", ""), DirectoryEntry("new"), Text(".wh.new", ""));
        var layer = Path.Combine(_directory, "layer");
        Assert.Equal("character special file 0:0\n", Run("stat", "-c", "%F %t:%T", $"{layer}/etc/gone"));
        Assert.False(Path.Exists($"{layer}/var/.wh..wh..opq"));
        Assert.Throws<InvalidDataException>(() => Unpack(Text("a/.wh...", "")));
    }

    [Fact]
    public void Directories_are_removed_however_deep_and_with_any_name()
    {
        // Deeper than PATH_MAX allows, with a name that is not valid UTF-8.
        var at = FileSyscalls.Open(_directory, FileSyscalls.DirectoryOnly);
        var name = "victim";
        for (var depth = 0; depth < 60; depth++)
        {
            Assert.Equal(0, FileSyscalls.MakeDirectory(at, name, 0x1c0));
            var inner = FileSyscalls.OpenAt(at, name, FileSyscalls.DirectoryOnly);
            _ = Native.Close(at);
            at = inner;
            name = new string('n', 100);
            _ = Native.Close(FileSyscalls.OpenAt(at, "a\u00ffb", FileSyscalls.Create | Native.OpenWriteOnly, 0x180));
            Assert.Equal(0, FileSyscalls.MakeSymlink("/", at, "machine"));
        }

        _ = Native.Close(at);
        RecursiveDelete.Delete(Path.Combine(_directory, "victim"));
        Assert.Empty(Directory.EnumerateFileSystemEntries(_directory));
        RecursiveDelete.Delete(Path.Combine(_directory, "victim"));
    }

    [Theory]
    [InlineData("--format=gnu")]
    [InlineData("--sparse-version=0.0")]
    [InlineData("--sparse-version=0.1")]
    [InlineData("--sparse-version=1.0")]
    public void A_sparse_file_of_GNU_tar_is_unpacked(string format)
    {
        var source = Path.Combine(_directory, "holes");
        var archive = Path.Combine(_directory, "layer.tar");
        using (var file = File.OpenHandle(source, FileMode.Create, FileAccess.Write))
        {
            // More segments than one header holds, and a hole at the end.
            for (var part = 1; part <= 30; part++) RandomAccess.Write(file, [(byte)part], part * 16_384);
            RandomAccess.SetLength(file, 1 << 20);
        }

        File.WriteAllText(Path.Combine(_directory, "after"), "next");
        Run("tar", "-cSf", archive, "--hole-detection=raw", "--format=pax", format, "-C", _directory, "holes", "after");
        Assert.InRange(new FileInfo(archive).Length, 1, 1 << 18);
        using (var writer = new LayerWriter(Path.Combine(_directory, "layer")))
        {
            writer.Write(new LayerReader(new MemoryStream(File.ReadAllBytes(archive))));
        }

        Assert.Equal(File.ReadAllBytes(source), File.ReadAllBytes(Path.Combine(_directory, "layer", "holes")));
        Assert.Equal("next", File.ReadAllText(Path.Combine(_directory, "layer", "after")));
    }

    [Fact]
    public void Numbers_that_end_in_a_space_and_a_last_file_without_padding_are_read()
    {
        var archive = Layer(new UstarTarEntry(TarEntryType.RegularFile, "a") { DataStream = new MemoryStream([7]) });

        // As bsdtar writes the mode. The checksum is a plain sum, so it is recomputed.
        "000640 \0"u8.CopyTo(archive.AsSpan(100));
        "        "u8.CopyTo(archive.AsSpan(148));
        Encoding.ASCII.GetBytes($"{Convert.ToString(archive[..512].Sum(value => value), 8)}\0").CopyTo(archive, 148);
        var reader = new LayerReader(new MemoryStream(archive[..513]));
        Assert.Equal(0x1a0, reader.Next()!.Mode);
        Assert.Null(reader.Next());
    }

    [Fact]
    public void A_file_of_root_does_not_inherit_the_group_of_a_setgid_directory()
    {
        Assert.SkipWhen(LayerPrivileges.IsRootless, "changing owners needs root");
        var directory = DirectoryEntry("staff", 0x5fd);
        directory.Gid = 50;
        Unpack(directory, Text("staff/file", ""), new PaxTarEntry(TarEntryType.SymbolicLink, "link",
            new Dictionary<string, string> { ["SCHILY.xattr.user.note"] = "not allowed on links" })
        { LinkName = "x" });
        Assert.Equal("0:0\n", Run("stat", "-c", "%u:%g", $"{_directory}/layer/staff/file"));
    }

    [Fact]
    public void Without_root_devices_become_files_and_directories_stay_writable()
    {
        using var writer = new LayerWriter(Path.Combine(_directory, "layer"), isRootless: true);
        writer.Write(new LayerReader(new MemoryStream(Layer(DirectoryEntry("dev", 0x16d),
            new PaxTarEntry(TarEntryType.CharacterDevice, "dev/null") { DeviceMajor = 1, DeviceMinor = 3, Uid = 7 }))));
        Assert.Equal("755\n", Run("stat", "-c", "%a", $"{_directory}/layer/dev"));
        Assert.Equal("regular empty file\n", Run("stat", "-c", "%F", $"{_directory}/layer/dev/null"));
    }

    private void Unpack(params ReadOnlySpan<TarEntry> entries)
    {
        using var writer = new LayerWriter(Path.Combine(_directory, "layer"));
        writer.Write(new LayerReader(new MemoryStream(Layer(entries))));
    }

    private static void ReadAll(byte[] archive)
    {
        var reader = new LayerReader(new MemoryStream(archive));
        while (reader.Next() is not null)
        {
            // Each call skips the content of the previous entry.
        }
    }

    private static string Run(string program, params string[] arguments)
    {
        using var child = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true })!;
        var text = child.StandardOutput.ReadToEnd();
        child.WaitForExit();
        Assert.Equal(0, child.ExitCode);
        return text;
    }

    /// <summary>Returns at most seven bytes per read, like a slow connection.</summary>
    private sealed class TrickleStream(byte[] content) : MemoryStream(content)
    {
        public override int Read(Span<byte> buffer) => base.Read(buffer[..Math.Min(buffer.Length, 7)]);
    }
}
