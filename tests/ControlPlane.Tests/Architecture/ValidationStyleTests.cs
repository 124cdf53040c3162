using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Rules report errors through <c>ObjectCheck</c>, which alone formats field paths.</summary>
public sealed class ValidationStyleTests
{
    private static readonly Regex HandBuiltPath = new(
        """\bFieldErrors\b|(?<!Api)\.Errors\b"""
        + """|\.(Invalid|InvalidAs|Required|Forbidden|Duplicate|NotFound|NotSupported|TooLong|Alias|PathOf)"""
        + """\(\s*(\$"|"[^"\s]*[.\[])""");

    // Their released signatures have FieldErrors.
    private static readonly string[] EntryPoints = ["KindRules.cs", "ObjectValidation.cs"];

    [Theory]
    [InlineData("src/ControlPlane.Api/Kinds")]
    [InlineData("src/ControlPlane.Api/Rules")]
    public void No_rules_file_builds_a_field_path(string directory)
    {
        var files = Repository.Files(directory, ".cs")
            .Where(file => !EntryPoints.Contains(Path.GetFileName(file))).ToList();
        Assert.NotEmpty(files);
        Assert.DoesNotContain(files, file => HandBuiltPath.IsMatch(Repository.Read(file)));
    }

    [Theory]
    [InlineData("""spec.Required($"ports[{i}]");""", true)]
    [InlineData("""document.Required("spec.ports");""", true)]
    [InlineData("""spec.Errors.Required(path);""", true)]
    [InlineData("""spec.Required(("data", "tls.key"));""", false)]
    public void The_search_recognizes_a_path(string code, bool isPath) =>
        Assert.Equal(isPath, HandBuiltPath.IsMatch(code));
}
