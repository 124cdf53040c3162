namespace ControlPlane.Platform;

/// <summary>Paths in archives, images and containers, which are separated by <c>/</c> on every system.</summary>
internal static class SlashPath
{
    /// <summary>Resolves <c>.</c> and <c>..</c> without leaving the root, and drops the outer slashes.</summary>
    public static string Normalize(string path)
    {
        var parts = new Stack<string>();
        foreach (var part in path.Split('/'))
        {
            if (part == "..") parts.TryPop(out _);
            else if (part is not ("" or ".")) parts.Push(part);
        }

        return string.Join('/', parts.Reverse());
    }

    /// <summary>Like <c>Path.Combine</c> on Linux: an absolute path replaces the directory.</summary>
    public static string Combine(string directory, string path)
    {
        if (path is ['/', ..] || directory == "") return path;
        return path == "" || directory.EndsWith('/') ? directory + path : $"{directory}/{path}";
    }

    /// <summary>Returns what follows the last slash.</summary>
    public static string NameOf(string path) => path[(path.LastIndexOf('/') + 1)..];

    public static string FromLocal(string path) => path.Replace(Path.DirectorySeparatorChar, '/');
}
