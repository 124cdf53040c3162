namespace ControlPlane.Databases.Engines;

/// <summary>Reads the files of <c>Scripts/</c>, which are embedded in the assembly.</summary>
/// <remarks>
/// Lines that start with <c>#</c> are removed, also within a string or a here-document. Some scripts are part of a pod
/// template, and editing a comment must not change that. <c># include: FILE</c> inserts a program in another language.
/// </remarks>
internal static class DatabaseScripts
{
    private const string Include = "# include: ";

    /// <inheritdoc cref="Find"/>
    public static string Read(string name) =>
        Find(name) ?? throw new InvalidOperationException($"the script {name}.sh is not embedded");

    /// <summary>Returns a script without its comments and its last line break.</summary>
    /// <param name="name">Without <c>.sh</c>.</param>
    public static string? Find(string name) => FindFile($"{name}.sh");

    private static string? FindFile(string file)
    {
        using var stream = typeof(DatabaseScripts).Assembly.GetManifestResourceStream(file);
        if (stream is null) return null;
        using var reader = new StreamReader(stream);
        var lines = reader.ReadToEnd().ReplaceLineEndings("\n").TrimEnd('\n').Split('\n');
        if (file.EndsWith(".sql", StringComparison.Ordinal))
        {
            // In single-user mode, an empty line would end the statement.
            return string.Join('\n', lines.Where(line => line.TrimStart() is not ("" or ['-', '-', ..])));
        }

        return string.Join('\n', lines.Select(Expand).Where(line => !line.TrimStart().StartsWith('#')));
    }

    private static string Expand(string line)
    {
        if (!line.StartsWith(Include, StringComparison.Ordinal)) return line;
        var file = line[Include.Length..];
        return FindFile(file) ?? throw new InvalidOperationException($"{file} is not embedded");
    }
}
