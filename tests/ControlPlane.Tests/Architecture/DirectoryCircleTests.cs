using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>
/// The directories of a project, including its root, have no dependency cycles, so each can be read without its
/// dependents.
/// </summary>
/// <remarks>
/// Scans the source without its comments. A name counts as a dependency if a type of that name is declared in another
/// directory of the project and is visible to the file.
/// </remarks>
public sealed partial class DirectoryCircleTests
{
    public static TheoryData<string> Projects() =>
        [.. Repository.Files("src", ".csproj").Select(path => Path.GetFileNameWithoutExtension(path))];

    [Theory]
    [MemberData(nameof(Projects))]
    public void Directories_of_a_project_do_not_use_each_other_in_a_circle(string project)
    {
        Assert.Empty(CircleOf(project));
    }

    [Fact]
    public void A_circle_is_shown_with_a_file_and_a_line_for_each_arrow()
    {
        List<Source> sources =
        [
            new("Trees/Tree.cs", "using P.Roots;\nnamespace P.Trees;\nclass Tree\n{\n    Root root;\n}"),
            new("Roots/Root.cs", "namespace P.Roots;\n// Not a use: Tree.\nclass Root\n{\n    string name = "
                + "\"Tree\";\n    Trees.Tree tree;\n}"),
            new("Leaf.cs", "using P.Trees;\nnamespace P;\nclass Leaf : Tree;"),
        ];
        Assert.Equal(["P.Roots uses P.Trees: Roots/Root.cs:6: Tree", "P.Trees uses P.Roots: Trees/Tree.cs:5: Root"],
            CircleIn(UsesIn(sources)));
        Assert.Empty(CircleIn(UsesIn([sources[0], sources[2]])));
    }

    private static IReadOnlyList<string> CircleOf(string project) =>
        CircleIn(UsesIn(
            [.. Repository.Files($"src/{project}", ".cs").Select(path => new Source(path, Repository.Read(path)))]));

    /// <summary>Returns the first use for each pair of directories.</summary>
    private static List<Use> UsesIn(IReadOnlyList<Source> sources)
    {
        var homes = sources
            .SelectMany(source => Declaration()
                .Matches(source.Code).Select(match => (Name: match.Groups["name"].Value, source.Directory)))
            .ToLookup(type => type.Name, type => type.Directory);
        return [.. sources.SelectMany(source => source.UsesOf(homes))
            .DistinctBy(use => (use.From, use.To)).OrderBy(use => use.From, StringComparer.Ordinal)];
    }

    /// <summary>Returns the shortest cycle, one use per line, or nothing if there is none.</summary>
    private static IReadOnlyList<string> CircleIn(IReadOnlyList<Use> uses)
    {
        var circles = uses.Select(use => use.From).Distinct().Select(start => WayBack(start, uses)).OfType<List<Use>>();
        return circles.MinBy(circle => circle.Count)?.ConvertAll(use => use.ToString()) ?? [];
    }

    private static List<Use>? WayBack(string start, IReadOnlyList<Use> uses)
    {
        var ways = new Queue<List<Use>>(uses.Where(use => use.From == start).Select(use => new List<Use> { use }));
        var seen = new HashSet<string>();
        while (ways.TryDequeue(out var way))
        {
            if (way[^1].To == start) return way;
            if (!seen.Add(way[^1].To)) continue;
            foreach (var next in uses.Where(use => use.From == way[^1].To)) ways.Enqueue([.. way, next]);
        }

        return null;
    }

    private sealed record Use(string From, string To, string Place)
    {
        public override string ToString() => $"{From} uses {To}: {Place}";
    }

    private sealed class Source
    {
        private readonly string _path;
        private readonly HashSet<string> _imported;

        public Source(string path, string text)
        {
            _path = path;
            // Newlines stay, so that lines keep their numbers.
            Code = NotCode().Replace(text, skipped => new string('\n', skipped.Value.Count(letter => letter == '\n')));
            Directory = Namespace().Match(Code).Groups["name"].Value;
            _imported = [.. Import().Matches(Code).Select(match => match.Groups["name"].Value)];
        }

        public string Code { get; }

        public string Directory { get; }

        public IEnumerable<Use> UsesOf(ILookup<string, string> homes)
        {
            var lines = Code.Split('\n');
            for (var i = 0; i < lines.Length; i++)
            {
                if (lines[i].StartsWith("using ") || lines[i].StartsWith("namespace ")) continue;
                foreach (var names in DottedNames().Matches(lines[i]).Select(match => match.Value.Split('.')))
                {
                    for (var last = 0; last < names.Length; last++)
                    {
                        var name = names[last];
                        var qualifier = string.Join('.', names[..last]);
                        var isOwn = last == 0 && homes[name].Contains(Directory);
                        if (isOwn || homes[name].FirstOrDefault(
                            home => home != Directory && Sees(home, qualifier)) is not { } other)
                        {
                            continue;
                        }

                        yield return new Use(Directory, other, $"{_path}:{i + 1}: {name}");
                    }
                }
            }
        }

        private bool Sees(string home, string qualifier) => qualifier.Length == 0
            ? _imported.Contains(home) || Directory.StartsWith(home + ".")
            : home == qualifier || home.EndsWith("." + qualifier);
    }

    // Comments and strings; an interpolated string stays, because it holds code.
    [GeneratedRegex("""
        //[^\n]*|\"{3}[\s\S]*?\"{3}|(?<!\$)"(\\.|[^"\\\n])*"
        """)]
    private static partial Regex NotCode();

    [GeneratedRegex(@"^namespace (?<name>[\w.]+)", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^using (static )?(?<name>[\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Import();

    [GeneratedRegex(@"^([a-z]+ )*(class|struct|interface|enum|record|delegate [\w<>?.]+) (?<name>[A-Z]\w*)",
        RegexOptions.Multiline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"(?<![\w.@])[A-Z]\w*(\.[A-Z]\w*)*")]
    private static partial Regex DottedNames();
}
