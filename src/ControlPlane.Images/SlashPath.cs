namespace ControlPlane.Images;

/// <summary>Paths in archives and images, which are separated by <c>/</c> on every operating system.</summary>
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

    public static string FromLocal(string path) => path.Replace(Path.DirectorySeparatorChar, '/');
}
