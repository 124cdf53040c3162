using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>The recipe for a job whose script lists its own packages (PEP 723).</summary>
internal static partial class InlineScript
{
    /// <summary>Returns null unless the command's first Python file has such a list.</summary>
    /// <exception cref="UserException">The list is invalid.</exception>
    public static BuildRecipe? Detect(Project project, string command)
    {
        if (ImportedPackages.FilesIn(project, command, ".py") is not [var script, ..]) return null;
        if (Block().Match(project.Read(script)) is not { Success: true } block) return null;
        var toml = string.Join('\n', block.Groups["line"].Captures.Select(line => line.Value));
        var metadata = TomlDocument.Parse(toml, $"the `# /// script` block of {script}");
        if (metadata.Texts("dependencies") is not [_, ..] packages) return null;
        var install = $"pip_install -- {string.Join(' ', packages.Select(BuildRecipe.Quote))}";
        var recipe = PythonRecipe.Of(project, "pip", [script], install);
        var own = RuntimeVersion.Of(seriesLength: 2, (script, metadata.TextOrNull("requires-python")));
        var version = own.File is null ? recipe.Version : own;
        return recipe with
        {
            BaseImage = $"python:{version.Tag ?? "3"}",
            Version = version,
            Dependencies = new([], recipe.Command),
        };
    }

    [GeneratedRegex(@"^# /// script\n(#(?<line>| .*)\n)+?# ///$", RegexOptions.Multiline)]
    private static partial Regex Block();
}
