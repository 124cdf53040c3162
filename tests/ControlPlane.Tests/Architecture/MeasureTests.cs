using System.Text.RegularExpressions;

namespace ControlPlane.Tests.Architecture;

/// <summary>Measures of how well the sources read, beside those of commit 33e61c5 (2026-11-26). <c>dotnet run --project
/// tests/ControlPlane.Tests -- -class "*MeasureTests" -showliveoutput</c> prints the table.</summary>
public sealed partial class MeasureTests(ITestOutputHelper output)
{
    [Fact]
    public void The_sources_read_no_worse_than_they_did()
    {
        var sources = new[] { "src", "tests", "benchmarks" }.SelectMany(directory => Repository.Files(directory, ".cs"))
            .Select(path => (Path: path, Text: Repository.Read(path))).ToList();
        var comments = sources.SelectMany(source => Prose.CommentsOf(source.Text)).ToList();
        var product = sources.Where(source => source.Path.StartsWith("src/")).ToList();
        Measure[] measures =
        [
            new("hiding pronouns in 10,000 words of comments", 36, AtMost: 1,
                PartOf(10_000, comments.Sum(Prose.HidingPronounCount), comments.Sum(Prose.WordCount))),
            new("summaries that begin with What, How, Of, Where or Who", 344, AtMost: 40,
                sources.Sum(source => Prose.SummaryQuestionCount(source.Text))),
            new("lines over 120 characters in 1,000", 76, AtMost: 9,
                PartOf(1_000, sources.Sum(source => Prose.LongLineCount(source.Text)),
                    sources.Sum(source => source.Text.Count(letter => letter == '\n')))),
            new("projects whose folders use each other in circles", 9, AtMost: 0,
                DirectoryCircleTests.ProjectsWithCircles().Count),
            new("lists to edit for a kind, on the example of CronJob", 4, AtMost: 1, product.Count(IsListOfKinds)),
            new("retry loops around a write, in the API server", 4, AtMost: 1,
                product.Where(source => source.Path.StartsWith("src/ControlPlane.ApiServer/"))
                    .Sum(source => RetryLoop().Count(source.Text))),
            new("functions that read a string from JSON", 14, AtMost: 1,
                product.Sum(source => StringReader().Count(source.Text))),
        ];

        output.WriteLine("  now  33e61c5");
        foreach (var measure in measures) output.WriteLine($"{measure.Now,5}  {measure.Before,7}  {measure.Name}");
        Assert.Equal("", string.Join(
            ", ", measures.Where(measure => measure.Now > measure.AtMost).Select(measure => measure.Name)));
    }

    private static int PartOf(int whole, int count, int all) => (int)Math.Round((double)whole * count / all);

    // The kind's own files are no lists.
    private static bool IsListOfKinds((string Path, string Text) source) =>
        (source.Path.StartsWith("src/ControlPlane.Api/") || source.Path.StartsWith("src/ControlPlane.Controllers/")) &&
        !source.Path.Contains("/CronJob") && RowOfCronJob().IsMatch(source.Text);

    /// <param name="Name">What is counted.</param>
    /// <param name="Before">At commit 33e61c5.</param>
    /// <param name="AtMost">The most that passes. It sinks and never rises.</param>
    /// <param name="Now">Today's count.</param>
    private sealed record Measure(string Name, int Before, int AtMost, int Now);

    [GeneratedRegex(@"^(?!\s*//)[^\n]*(\bCronJob(?!Spec)|cronjobs)", RegexOptions.Multiline)]
    private static partial Regex RowOfCronJob();

    [GeneratedRegex(@"\bfor \(var attempt\w* = |\bwhile \([^\n]*attempt")]
    private static partial Regex RetryLoop();

    [GeneratedRegex(@"static string\?? \w+\((this )?Json(Node|Object|Element)\?? \w+, string (name|field|property)\b")]
    private static partial Regex StringReader();
}
