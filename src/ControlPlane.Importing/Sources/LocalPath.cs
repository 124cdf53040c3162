namespace ControlPlane.Importing.Sources;

// The only use of Path in this project, so that each caller states whose path it has.
#pragma warning disable RS0030

/// <summary>Paths on this host. A path in a container or a manifest needs <see cref="SlashPath"/>.</summary>
internal static class LocalPath
{
    public static string Combine(string directory, string path) => Path.Combine(directory, path);

    public static string Absolute(string path) => Path.GetFullPath(path);

    /// <summary>Returns "" for a bare name, and for a root.</summary>
    public static string DirectoryOf(string path) => Path.GetDirectoryName(path) ?? "";

    public static string NameOf(string path) => Path.GetFileName(path);

    public static bool Exists(string path) => Path.Exists(path);

    /// <summary>Returns a path relative to a directory, with <c>/</c> on every system.</summary>
    public static string Relative(string directory, string path) =>
        SlashPath.FromLocal(Path.GetRelativePath(directory, path));

    /// <summary>Inserts a word before the extension: <c>compose.override.yaml</c>.</summary>
    public static string WithVariant(string file, string variant) =>
        Path.ChangeExtension(file, $"{variant}{Path.GetExtension(file)}");
}
