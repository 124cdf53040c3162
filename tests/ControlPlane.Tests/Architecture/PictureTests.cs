using System.Text.RegularExpressions;
using System.Xml.Linq;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>The diagram in docs/internals/architecture.md matches the project references.</summary>
public sealed partial class PictureTests
{
    [Fact]
    public void The_picture_has_the_project_references_that_do_not_follow_from_others()
    {
        var drawn = Arrow().Matches(Repository.Read("docs/internals/architecture.md"))
            .Select(match => $"{match.Groups["from"].Value} --> {match.Groups["to"].Value}")
            .Order(StringComparer.Ordinal);
        var direct = Repository.Files("src", ".csproj").Select(Short).SelectMany(from =>
        {
            var indirect = ReferencesOf(from).SelectMany(DependenciesOf);
            return ReferencesOf(from).Except(indirect).Select(to => $"{from} --> {to}");
        });
        Assert.Equal(drawn, direct.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_plug_in_references_neither_the_built_in_controllers_nor_the_scheduler() =>
        Assert.Empty(DependenciesOf("Plugin").Intersect(["Controllers", "Placement"]));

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

    private static IEnumerable<string> ReferencesOf(string name)
    {
        var project = name == "ControlPlane" ? name : $"ControlPlane.{name}";
        return XDocument.Parse(Repository.Read($"src/{project}/{project}.csproj")).Descendants("ProjectReference")
            .Select(reference => Short(reference.Attribute("Include")!.Value));
    }

    private static IEnumerable<string> DependenciesOf(string name) =>
        ReferencesOf(name).SelectMany(reference => DependenciesOf(reference).Append(reference));

    private static string Short(string projectPath)
    {
        var name = Path.GetFileNameWithoutExtension(projectPath);
        return name == "ControlPlane" ? name : name["ControlPlane.".Length..];
    }

    [GeneratedRegex(@"^\s+(?<from>[\w.]+) --> (?<to>[\w.]+)\s*$", RegexOptions.Multiline)]
    private static partial Regex Arrow();
}
