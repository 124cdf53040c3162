using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Builds.Sources;
using ControlPlane.Images.Layers;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Cli.Jobs;

/// <summary>Unpacks a task's output on the user's host, whatever its operating system.</summary>
/// <remarks>Symbolic links are created last, and only to other entries, so that no path leads out of it.</remarks>
/// <param name="directory">An absolute path. It must be empty.</param>
internal sealed partial class ResultArchive(string directory)
{
    private const int NameBytesMax = 240;

    private readonly List<string> _skipped = [];
    private readonly List<string> _renamed = [];
    private readonly List<string> _unlinked = [];
    private readonly List<(string Name, string Target)> _symlinks = [];
    private readonly byte[] _buffer = new byte[256 << 10];

    // From the names in the archive, in Latin-1.
    private readonly Dictionary<string, string> _paths = new() { [""] = directory };
    private string? _note;

    /// <summary>Whether the limits of Windows's file names apply.</summary>
    public bool IsForWindows { get; init; } = OperatingSystem.IsWindows();

    public IEnumerable<string> Warnings
    {
        get
        {
            if (_note is not null) yield return $"not kept: {_note}";
            if (_renamed.Count > 0) yield return $"renamed for this host: {FileSelection.Names(_renamed)}";
            if (_unlinked.Count > 0)
            {
                yield return $"cannot create the links {FileSelection.Names(_unlinked)}; their content is there "
                    + "under another name, or fetch to another file system";
            }

            if (_skipped.Count == 0) yield break;
            yield return $"skipped special files, and links to nothing in the result: {FileSelection.Names(_skipped)}";
        }
    }

    public void Extract(Stream tar)
    {
        var reader = new LayerReader(tar);
        while (reader.Next() is { } entry)
        {
            var name = Clean(entry.Name);
            switch (entry.Kind)
            {
                case LayerEntryKind.Directory:
                    DirectoryOf(name);
                    break;
                case LayerEntryKind.File when name == TaskResult.NoteFile && entry.SizeBytes < _buffer.Length:
                    _note = ReadText(reader);
                    File.WriteAllText(NewPath(name), _note);
                    break;
                case LayerEntryKind.File:
                    WriteFile(reader, entry, NewPath(name), _buffer);
                    break;
                case LayerEntryKind.HardLink when _paths.TryGetValue(Clean(entry.Target), out var target):
                    Link(target, NewPath(name));
                    break;
                case LayerEntryKind.SymbolicLink when TargetOf(name, entry.Target) is { } linked:
                    // Now, so that no link can become the parent of another.
                    DirectoryOf(ParentOf(name));
                    _symlinks.Add((name, linked));
                    break;
                default:
                    Skip(name);
                    break;
            }
        }

        // A link to a link waits for its target.
        while (_symlinks.RemoveAll(TryCreateSymlink) > 0) continue;
        foreach (var (name, _) in _symlinks) Skip(name);
    }

    private void Skip(string name) => _skipped.Add(Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(name)));

    private static string ParentOf(string name) => name[..Math.Max(0, name.LastIndexOf('/'))];

    // Returns the name of the entry that a link points to, or null if that is outside. A task has seen the result at
    // two absolute paths.
    private static string? TargetOf(string link, string target)
    {
        var mount = Array.Find([JobManifest.OutputPath, $"/{DirectoryLayer.Root}"],
            path => $"{target}/".StartsWith($"{path}/", StringComparison.Ordinal));
        if (mount is null && target.StartsWith('/')) return null;
        var path = mount is null ? $"{ParentOf(link)}/{target}" : target[mount.Length..];
        var parts = new List<string>();
        foreach (var part in path.Split('/').Where(part => part is not ("" or ".")))
        {
            if (part != "..") parts.Add(part);
            else if (parts.Count == 0) return null;
            else parts.RemoveAt(parts.Count - 1);
        }

        return string.Join('/', parts);
    }

    private bool TryCreateSymlink((string Name, string Target) link)
    {
        // If both parts of the result have the name, the link could mean either.
        var isAmbiguous = _paths.ContainsKey($"{link.Target.Split('/')[0]}.from-directory");
        if (isAmbiguous || _paths.ContainsKey(link.Name)) return false;
        if (!_paths.TryGetValue(link.Target, out var target)) return false;
        var path = NewPath(link.Name);
        var relative = Path.GetRelativePath(Path.GetDirectoryName(path)!, target);
        try
        {
            if (Directory.Exists(target)) Directory.CreateSymbolicLink(path, relative);
            else File.CreateSymbolicLink(path, relative);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _unlinked.Add(Path.GetRelativePath(directory, path));
        }

        return true;
    }

    // A node counts a file once, however many names it has, so copies could fill this host's disk.
    private void Link(string target, string path)
    {
        if (!HardLinks.TryCreate(target, path)) _unlinked.Add(Path.GetRelativePath(directory, path));
    }

    private string ReadText(LayerReader reader)
    {
        var length = 0;
        while (reader.Read(_buffer.AsSpan(length)) is > 0 and var count) length += count;
        return Encoding.UTF8.GetString(_buffer, 0, length);
    }

    private static void WriteFile(LayerReader reader, LayerEntry entry, string path, byte[] buffer)
    {
        using var file = new FileStream(path, FileMode.CreateNew, FileAccess.Write, FileShare.Read, bufferSize: 0);
        foreach (var (offset, length) in entry.Segments ?? [new(0, entry.SizeBytes)])
        {
            file.Position = offset;
            for (var left = length; left > 0;)
            {
                var count = reader.Read(buffer.AsSpan(0, (int)Math.Min(buffer.Length, left)));
                if (count == 0) throw new InvalidDataException("the archive is truncated; try again");
                file.Write(buffer, 0, count);
                left -= count;
            }
        }

        if (entry.Segments is not null) file.SetLength(entry.SizeBytes);
        if (OperatingSystem.IsWindows() || !((UnixFileMode)entry.Mode).HasFlag(UnixFileMode.UserExecute)) return;
        File.SetUnixFileMode(path, File.GetUnixFileMode(path) | UnixFileMode.UserExecute);
    }

    private static string Clean(string name)
    {
        var parts = name.Split('/').Where(part => part is not ("" or ".")).ToList();
        return !parts.Contains("..") ? string.Join('/', parts)
            : throw new InvalidDataException("the archive has a name that leads out of its directory");
    }

    private string DirectoryOf(string name) =>
        _paths.TryGetValue(name, out var known) ? known : Directory.CreateDirectory(NewPath(name)).FullName;

    // On macOS and Windows, a name that differs only in case exists already.
    private string NewPath(string name)
    {
        var parent = DirectoryOf(ParentOf(name));
        var raw = Encoding.Latin1.GetBytes(name[(name.LastIndexOf('/') + 1)..]);
        var valid = ValidNameOf(raw);
        var path = Path.Combine(parent, valid);
        var isReserved = parent == directory && valid == FileSelection.ResultMarker;
        for (var number = 2; Path.Exists(path) || (isReserved && number == 2); number++)
        {
            path = Path.Combine(parent, $"{number}~{Shortened(valid)}");
        }

        if (Path.GetFileName(path) != Encoding.UTF8.GetString(raw)) _renamed.Add(Path.GetRelativePath(directory, path));
        return _paths[name] = path;
    }

    private string ValidNameOf(byte[] raw)
    {
        var isUtf8 = Utf8.IsValid(raw);
        var name = isUtf8 ? Encoding.UTF8.GetString(raw) : Encoding.Latin1.GetString(raw);
        var valid = isUtf8 ? name : string.Concat(name.Select(one => one < 0x80 ? $"{one}" : Escape(one)));
        if (IsForWindows) valid = InvalidOnWindows().Replace(valid, match => Escape(match.Value[0]));
        return valid == name ? name : Shortened(valid);

        static string Escape(char character) => $"%{(int)character:X2}";
    }

    private static string Shortened(string name)
    {
        while (Encoding.UTF8.GetByteCount(name) > NameBytesMax) name = name[..^1];
        return name;
    }

    // Also a final dot or space, and the first letter of a device's name.
    [GeneratedRegex(@"[\x00-\x1f""*:<>?\\|]|[. ]\z|^(?=(con|prn|aux|nul|com\d|lpt\d) *(\.|\z)).",
        RegexOptions.IgnoreCase)]
    private static partial Regex InvalidOnWindows();
}
