namespace ControlPlane.Builds.Recipes;

/// <summary>Serves a directory with an <c>index.html</c> as it is.</summary>
internal static class StaticRecipe
{
    // BusyBox lacks these media types, and browsers reject modules without theirs.
    private const string MediaTypes = @".mjs:text/javascript\n.wasm:application/wasm\n.json:application/json\n";

    /// <summary>Whether the <c>index.html</c> is part of a program, whose source must not be served.</summary>
    public static bool IsProgram(Project project) =>
        ProjectFiles.Ignored(project, ["app.json", "Dockerfile", "Containerfile"]).Count > 0
        || project.Sources.Any(path => Path.GetExtension(path) is ".php" or ".py" or ".rb" && !path.Contains('/'));

    public static BuildRecipe? Detect(Project project)
    {
        if (project.Existing("index.html", "public/index.html") is not [var index, ..]) return null;
        var root = $"/app/{index[..^"index.html".Length]}";
        return new("a static site", "busybox", "")
        {
            Files = [index],
            ServedPrefixes = [root["/app/".Length..]],
            WebCommand = $"busybox printf '{MediaTypes}' | busybox httpd -f -p $PORT -h {root} -c /proc/self/fd/0",
        };
    }
}
