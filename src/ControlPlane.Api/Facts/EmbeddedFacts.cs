namespace ControlPlane.Api.Facts;

/// <summary>
/// Reads the Kubernetes API metadata in this directory's JSON files, which are embedded under their file names.
/// </summary>
internal static class EmbeddedFacts
{
    /// <summary>Returns a new copy of a file's content, such as <c>schemas.json</c>.</summary>
    public static byte[] Read(string fileName)
    {
        using var stream = typeof(EmbeddedFacts).Assembly.GetManifestResourceStream(fileName);
        Invariant.That(stream is not null);
        var bytes = new byte[stream.Length];
        stream.ReadExactly(bytes);
        return bytes;
    }
}
