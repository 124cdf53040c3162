using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Type names are unique across all projects.</summary>
public sealed partial class TypeNameTests
{
    // Duplicated on purpose, because one project must not reference the other.
    private static readonly string[] DoubledOnPurpose =
        ["HardState", "Lease", "PortGuard", "Role", "Taint", "Toleration"];

    [Fact]
    public void Types_of_two_projects_have_two_names()
    {
        var doubled = Repository.Files("src", ".cs")
            .SelectMany(path => Declaration().Matches(Repository.Read(path))
                .Select(match => (Name: match.Groups["name"].Value, Path: path)))
            .GroupBy(type => type.Name)
            .Where(types => !DoubledOnPurpose.Contains(types.Key)
                && types.Select(type => type.Path.Split('/')[1]).Distinct().Count() > 1)
            .Select(types => $"{types.Key}: {string.Join(", ", types.Select(type => type.Path))}");
        Assert.Empty(doubled);
    }

    [GeneratedRegex(@"^([a-z]+ )*(class|struct|interface|enum|record) (?<name>[A-Z]\w*)", RegexOptions.Multiline)]
    private static partial Regex Declaration();
}
