namespace ControlPlane.Apps.Engines;

/// <summary>Reads the files of <c>Scripts/</c>, which are embedded in the assembly.</summary>
/// <remarks>
/// Lines that start with <c>#</c> are removed, also within a string or a here-document. Some scripts are part of a pod
/// template, and editing a comment must not change that.
/// </remarks>
internal static class DatabaseScripts
{
    /// <inheritdoc cref="Find"/>
    public static string Read(string name) =>
        Find(name) ?? throw new InvalidOperationException($"the script {name}.sh is not embedded");

    /// <summary>Returns a script without its comments and its last line break.</summary>
    /// <param name="name">Without <c>.sh</c>.</param>
    public static string? Find(string name)
    {
        using var stream = typeof(DatabaseScripts).Assembly.GetManifestResourceStream($"{name}.sh");
        if (stream is null) return null;
        using var reader = new StreamReader(stream);
        var lines = reader.ReadToEnd().ReplaceLineEndings("\n").TrimEnd('\n').Split('\n');
        return string.Join('\n', lines.Where(line => !line.TrimStart().StartsWith('#')));
    }
}
