namespace ControlPlane.Apps.Settings;

/// <summary>Reads a line-based file, such as a Procfile, with any line endings.</summary>
internal static class LineFile
{
    private const int SizeMaxBytes = 64 << 10;

    /// <exception cref="UserException">The file is too large.</exception>
    public static byte[] ReadBytes(string path)
    {
        using var file = File.OpenRead(path);
        return BoundedInput.ReadOrNull(file, SizeMaxBytes)
            ?? throw new UserException($"{Path.GetFileName(path)} is larger than 64 KiB; shorten it");
    }

    /// <summary>Returns the trimmed lines without blanks and comments. A missing file has none.</summary>
    /// <exception cref="UserException">The file is too large.</exception>
    /// <exception cref="IOException">The file is not text.</exception>
    public static IEnumerable<(string Place, string Text)> Read(string path)
    {
        if (!File.Exists(path)) yield break;
        var name = Path.GetFileName(path);
        var content = BoundedInput.Decode(ReadBytes(path), name);
        foreach (var (index, line) in content.Split(["\r\n", "\r", "\n"], StringSplitOptions.TrimEntries).Index())
        {
            if (line is not ("" or ['#', ..])) yield return ($"{name}:{index + 1}", line);
        }
    }
}
