namespace ControlPlane.Api.Facts;

/// <summary>
/// Reads the API metadata in this directory's JSON files, which are embedded under their file names. README.md lists
/// their sources.
/// </summary>
internal static class EmbeddedFacts
{
    /// <summary>The sections of <c>controlplane.json</c>.</summary>
    public static FactTable Own { get; } = new(Load("controlplane.json", 0));

    /// <summary>
    /// Returns a new copy of a file, such as <c>schemas.json</c>, merged with its section of <see cref="Own"/>.
    /// </summary>
    public static byte[] Read(string fileName)
    {
        var section = fileName[..^".json".Length];
        if (!Own.Contains(section)) return Load(fileName, 0);

        // Joins {a} and {b} into {a,b} without parsing them: the two inner brackets overlap and become the comma.
        var head = Own.JsonOf(section).Span[..^1];
        var bytes = Load(fileName, head.Length);
        Invariant.That(bytes[head.Length] == head[0]);
        head.CopyTo(bytes);
        bytes[head.Length] = (byte)',';
        return bytes;
    }

    private static byte[] Load(string fileName, int offset)
    {
        using var stream = typeof(EmbeddedFacts).Assembly.GetManifestResourceStream(fileName);
        Invariant.That(stream is not null);
        var bytes = new byte[offset + stream.Length];
        stream.ReadExactly(bytes.AsSpan(offset));
        return bytes;
    }
}
