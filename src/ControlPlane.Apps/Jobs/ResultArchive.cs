using System.Text;
using ControlPlane.Images.Layers;

namespace ControlPlane.Apps.Jobs;

/// <summary>Unpacks a task's output on the user's host, whatever its operating system.</summary>
internal static class ResultArchive
{
    /// <summary>Creates only directories and regular files, so that no path can lead out of the directory.</summary>
    /// <param name="directory">An absolute path. It must be empty.</param>
    /// <returns>The names of the other entries.</returns>
    public static List<string> Extract(Stream tar, string directory)
    {
        var skipped = new List<string>();
        var reader = new LayerReader(tar);
        var buffer = new byte[64 << 10];
        while (reader.Next() is { } entry)
        {
            var path = PathOf(directory, entry.Name);
            switch (entry.Kind)
            {
                case LayerEntryKind.Directory:
                    Directory.CreateDirectory(path);
                    break;
                case LayerEntryKind.File:
                    WriteFile(reader, entry, path, buffer);
                    break;
                case LayerEntryKind.HardLink:
                    File.Copy(PathOf(directory, entry.Target), path);
                    break;
                default:
                    skipped.Add(Path.GetRelativePath(directory, path));
                    break;
            }
        }

        return skipped;
    }

    private static void WriteFile(LayerReader reader, LayerEntry entry, string path, byte[] buffer)
    {
        using var file = new FileStream(path, FileMode.CreateNew, FileAccess.Write);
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

        file.SetLength(entry.SizeBytes);
        if (OperatingSystem.IsWindows() || !((UnixFileMode)entry.Mode).HasFlag(UnixFileMode.UserExecute)) return;
        File.SetUnixFileMode(path, File.GetUnixFileMode(path) | UnixFileMode.UserExecute);
    }

    private static string PathOf(string directory, string rawName)
    {
        var name = Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(rawName));
        var parts = name.Split('/').Where(part => part is not ("" or ".")).ToList();
        if (!parts.Exists(part => part == ".." || part.IndexOfAny(Path.GetInvalidFileNameChars()) >= 0))
        {
            // Windows maps names such as NUL to devices.
            var path = Path.GetFullPath(Path.Combine([directory, .. parts]));
            if (path.StartsWith(directory, StringComparison.Ordinal)) return path;
        }

        throw new InvalidDataException($"\"{name}\" is not a valid file name on this host; rename it in the task");
    }
}
