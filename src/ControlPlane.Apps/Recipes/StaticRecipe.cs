namespace ControlPlane.Apps.Recipes;

/// <summary>Serves a directory with an <c>index.html</c> as it is.</summary>
internal static class StaticRecipe
{
    // BusyBox lacks these media types, and browsers reject modules without theirs.
    private const string MediaTypes = @".mjs:text/javascript\n.wasm:application/wasm\n.json:application/json\n";

    public static BuildRecipe? Detect(Project project)
    {
        if (project.Existing("index.html", "public/index.html") is not [var index, ..]) return null;
        var root = $"/app/{index[..^"index.html".Length]}";
        return new("a static site", "busybox", "")
        {
            Files = [index],
            WebCommand = $"busybox printf '{MediaTypes}' | busybox httpd -f -p $PORT -h {root} -c /proc/self/fd/0",
        };
    }
}
