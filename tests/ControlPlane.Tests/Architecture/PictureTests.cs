using System.Text.RegularExpressions;
using System.Xml.Linq;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>The diagram in docs/internals/architecture.md matches the project references.</summary>
public sealed partial class PictureTests
{
    [Fact]
    public void The_picture_and_the_project_references_are_equal()
    {
        var drawn = Arrow().Matches(Repository.Read("docs/internals/architecture.md"))
            .Select(match => $"{match.Groups["from"].Value} --> {match.Groups["to"].Value}")
            .Order(StringComparer.Ordinal);
        var built = Repository.Files("src", ".csproj")
            .SelectMany(References)
            .Order(StringComparer.Ordinal);
        Assert.Equal(drawn, built);
    }

    [Fact]
    public void A_plug_in_references_neither_the_built_in_controllers_nor_the_scheduler()
    {
        static IEnumerable<string> Closure(string name) =>
            References($"src/ControlPlane.{name}/ControlPlane.{name}.csproj")
                .SelectMany(arrow => Closure(arrow.Split(' ')[^1])).Append(name);

        Assert.Empty(Closure("Plugin").Intersect(["Controllers", "Scheduler"]));
    }

    [Fact]
    public void Every_project_has_a_description()
    {
        var silent = Repository.Files("src", ".csproj")
            .Where(path => !Repository.Read(path).Contains("Reason to exist:"));
        Assert.Empty(silent);
    }

    [Fact]
    public void The_solution_holds_every_project()
    {
        var solution = Repository.Read("ControlPlane.sln").Replace('\\', '/');
        var missing = new[] { "src", "tests", "benchmarks" }
            .SelectMany(directory => Repository.Files(directory, ".csproj"))
            .Where(path => !solution.Contains(path));
        Assert.Empty(missing);
    }

    // `dotnet test` prefers a configuration of this name, and `dotnet sln add` creates it.
    [Fact]
    public void The_solution_has_no_Debug_configuration_that_would_become_its_default() => Assert.False(
        Repository.Read("ControlPlane.sln").Contains("Debug|Any CPU = "),
        @"run: sed -i '/^[^=]*Debug|/d; /|x[68][46]/d' ControlPlane.sln");

    private static IEnumerable<string> References(string project)
    {
        var from = Short(project);
        return XDocument.Parse(Repository.Read(project)).Descendants("ProjectReference")
            .Select(reference => $"{from} --> {Short(reference.Attribute("Include")!.Value)}");
    }

    private static string Short(string projectPath)
    {
        var name = Path.GetFileNameWithoutExtension(projectPath);
        return name == "ControlPlane" ? name : name["ControlPlane.".Length..];
    }

    [GeneratedRegex(@"^\s+(?<from>[\w.]+) --> (?<to>[\w.]+)\s*$", RegexOptions.Multiline)]
    private static partial Regex Arrow();
}
