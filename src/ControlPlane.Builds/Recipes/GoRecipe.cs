using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Builds a Go module's commands into <c>/app/bin</c>, and puts them on the <c>$PATH</c>.</summary>
internal static partial class GoRecipe
{
    private const string Build = """
        go build -o bin/ ./...
        mkdir -p .local/bin; ln -sf /app/bin/* .local/bin/
        """;

    // The versions in go.mod are minimums, and a newer toolchain compiles with the semantics that they name.
    public static BuildRecipe? Detect(Project project)
    {
        if (!project.Has("go.mod")) return null;
        var commands = project.Sources.Where(path => IsMain(project, path))
            .Select(path => path.Split('/') is [.., var parent, _] ? parent : RootNameOf(project)).Distinct().ToList();
        var server = commands.Count == 1 ? commands[0] : commands.Find(name => name == RootNameOf(project))
            ?? commands.Find(name => name is "web" or "server" or "api");
        var minimum = project.Find("go.mod", @"^go\s+([0-9]+(?:\.[0-9]+)*)") ?? "1";
        return new("Go", "golang:1", Build)
        {
            Files = project.Existing("go.mod", "go.sum"),
            Version = RuntimeVersion.Of(seriesLength: 2, ("go.mod", $">={minimum}")),
            WebCommand = server is null ? null : BuildRecipe.Quote($"bin/{server}"),
        };
    }

    private static bool IsMain(Project project, string path)
    {
        if (!path.EndsWith(".go") || path.EndsWith("_test.go") || path.Contains("testdata/")) return false;
        var source = project.Read(path);
        return MainPackage().IsMatch(source) && !source.Contains("//go:build ignore");
    }

    // As in `go build`, the module example.com/shop/v2 gives the command "shop".
    private static string RootNameOf(Project project)
    {
        var module = project.Find("go.mod", @"^module\s+""?([^\s""]+)") ?? "";
        return MajorVersion().Replace(module, "").Split('/')[^1];
    }

    [GeneratedRegex(@"^package main\b", RegexOptions.Multiline)]
    private static partial Regex MainPackage();

    [GeneratedRegex(@"/v([2-9]|[1-9][0-9]+)\z")]
    private static partial Regex MajorVersion();
}
