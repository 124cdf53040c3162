using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Checks the links of all Markdown files, the indexes, and the ADRs.</summary>
public sealed partial class MarkdownTests
{
    private const string AdrDirectory = "docs/internals/adr";

    [Fact]
    public void Every_link_and_anchor_resolves()
    {
        // Hidden directories hold Git's data and that of local clusters, and `artifacts` the tests' tools.
        var root = new DirectoryInfo(Repository.Root);
        var files = root.GetDirectories().Where(directory => directory.Name is not (['.', ..] or "artifacts"))
            .SelectMany(directory => Repository.Files(directory.Name, ".md"))
            .Concat(root.GetFiles("*.md").Select(file => file.Name)).ToList();
        Assert.Contains("CHANGELOG.md", files);
        Assert.Contains("src/ControlPlane.Raft/README.md", files);
        var broken = files.SelectMany(path => BrokenLinks(path, Repository.Read(path)).Select(
            target => $"{path}: {target}")).ToList();
        Assert.True(broken.Count == 0, string.Join('\n', broken));
    }

    [Fact]
    public void Missing_files_and_anchors_are_reported()
    {
        const string Page = """
            # Use `dev`, twice
            # Use `dev`, twice
            [a](#use-dev-twice) [b](#use-dev-twice-1) [c](../README.md#quick-start) [d](https://example.org/#x)
            [e](#use-dev-twice-2) [f](../README.md#no-such-heading) [wrapped
            text](no-such-file.md) [g](#comment) `[h](code.md)`
            ```sh
            # comment
            ```
            """;
        Assert.Equal(["#use-dev-twice-2", "../README.md#no-such-heading", "no-such-file.md", "#comment"],
            BrokenLinks("docs/page.md", Page));
    }

    [Fact]
    public void Every_adr_has_a_unique_number_a_standard_header_and_an_index_entry()
    {
        var index = Repository.Read($"{AdrDirectory}/README.md");
        var names = Repository.Files(AdrDirectory, ".md").Select(path => Path.GetFileName(path))
            .Where(name => name != "README.md").ToList();
        Assert.NotEmpty(names);
        Assert.Distinct(names.Select(name => name[..4]));
        Assert.All(names, name =>
        {
            var number = name[..4].TrimStart('0');
            Assert.Matches($@"\A# ADR {number}: .+\n\n", Repository.Read($"{AdrDirectory}/{name}"));
            Assert.True(index.Contains($"]({name})"), $"add {name} to {AdrDirectory}/README.md");
        });
    }

    [Fact]
    public void Every_adr_that_is_mentioned_exists()
    {
        var numbers = Repository.Files(AdrDirectory, ".md").Select(path => Path.GetFileName(path)[..4]).ToHashSet();
        string[] directories = ["src", "tests", "benchmarks", "samples", "docs"];
        var mentions = directories
            .SelectMany(directory => Repository.Files(directory, ".cs", ".razor", ".csproj", ".props", ".md"))
            .Concat(Directory.GetFiles(Repository.Root))
            .SelectMany(path => AdrNumber().Matches(Repository.Read(path)).Select(match => (path, match.Value)))
            .ToList();
        Assert.NotEmpty(mentions);
        Assert.DoesNotContain(mentions, mention => !numbers.Contains(mention.Value.PadLeft(4, '0')));
    }

    [Fact]
    public void Every_page_is_in_the_index_of_its_directory_or_of_the_manual()
    {
        var pages = Repository.Files("docs", ".md").Where(path => path != "docs/README.md").ToList();
        Assert.NotEmpty(pages);
        Assert.All(pages, page =>
        {
            var local = $"{Path.GetDirectoryName(page)}/README.md";
            var index = local != page && pages.Contains(local) ? local : "docs/README.md";
            var link = Path.GetRelativePath(Path.GetDirectoryName(index)!, page);
            Assert.True(Repository.Read(index).Contains($"]({link})"), $"add {link} to {index}");
        });
    }

    // End-to-end tests run these files, and ManualTests the README's commands.
    [Theory]
    [InlineData("yaml", "manifests/templates/databaseserver.yaml")]
    [InlineData("csharp", "samples/website.cs")]
    public void An_example_of_the_readme_is_a_part_of_a_tested_file(string language, string path)
    {
        var blocks = CodeBlock().Matches(Repository.Read("README.md")).Select(match => match.Value);
        var example = Assert.Single(blocks, block => block.StartsWith($"```{language}\n"));
        var lines = example.Split('\n')[1..^1].Where(line => !line.Contains('…'));
        var source = Repository.Read(path);
        Assert.All(lines, line => Assert.Contains($"{line}\n", source));
    }

    [Fact]
    public void The_page_of_limits_links_those_of_every_guide()
    {
        var index = Repository.Read("docs/reference/limits.md");
        var pages = Repository.Files("docs/guides", ".md").Concat(Repository.Files("docs/operations", ".md"))
            .Where(page => Repository.Read(page).Contains("\n## Limits\n")).ToList();
        Assert.NotEmpty(pages);
        Assert.All(pages, page => Assert.Contains($"/{Path.GetFileName(page)}#limits)", index));
    }

    private static IEnumerable<string> BrokenLinks(string path, string markdown) =>
        Link().Matches(CodeSpan().Replace(CodeBlock().Replace(markdown, ""), ""))
            .Select(link => link.Groups["target"].Value)
            .Where(target => !target.Contains("://") && !Resolves(path, markdown, target));

    private static bool Resolves(string path, string markdown, string target)
    {
        var parts = target.Split('#', 2);
        if (parts is ["", var local]) return AnchorsOf(markdown).Contains(local);
        var file = Path.Combine(Repository.Root, Path.GetDirectoryName(path)!, parts[0]);
        if (parts is not [_, var anchor]) return Path.Exists(file);
        return File.Exists(file) && AnchorsOf(File.ReadAllText(file)).Contains(anchor);
    }

    // GitHub's rule: lowercase, drop punctuation, replace spaces with hyphens, and number repeated headings.
    private static IEnumerable<string> AnchorsOf(string markdown) =>
        Heading().Matches(CodeBlock().Replace(markdown, ""))
            .GroupBy(heading => Punctuation().Replace(heading.Groups["title"].Value.ToLowerInvariant(), ""))
            .SelectMany(same => same.Select(
                (_, index) => same.Key.Replace(' ', '-') + (index == 0 ? "" : $"-{index}")));

    [GeneratedRegex(@"^ *```.*?^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"(?<=\bADR[\s/]+)\d+")]
    private static partial Regex AdrNumber();

    [GeneratedRegex("`[^`\n]*`")]
    private static partial Regex CodeSpan();

    [GeneratedRegex(@"\]\((?<target>[^)\s]+)\)")]
    private static partial Regex Link();

    [GeneratedRegex("^#+ (?<title>.+)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex Punctuation();
}
