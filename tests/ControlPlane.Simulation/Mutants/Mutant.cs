using System.Globalization;

namespace ControlPlane.Simulation.Mutants;

/// <summary>A bug known from real consensus systems, as a patch to one source file.</summary>
/// <remarks>
/// The file name is the bug's name. The format is:
/// <code>
/// # A description of the bug and its impact, on any number of lines.
/// class 10
/// file src/ControlPlane.Raft/RaftNode.cs
/// seeds 300
/// ---- find
/// text that occurs exactly once in the file
/// ---- replace
/// text that replaces it
/// </code>
/// For a bug that random seeds rarely reach, <c>scenario NAME.txt</c> replaces <c>seeds</c>.
/// </remarks>
/// <param name="Name">The file name without its extension.</param>
/// <param name="Class">The bug's class number in docs/internals/simulation.md.</param>
/// <param name="Description">The description.</param>
/// <param name="SourcePath">The patched file, relative to the repository root.</param>
/// <param name="SeedCountMax">The number of seeds within which it must be found.</param>
/// <param name="Scenario">The scenario that exposes the bug, or null if seeds find it.</param>
/// <param name="Find">The text to replace, which must occur exactly once.</param>
/// <param name="Replacement">The replacement text.</param>
internal sealed record Mutant(
    string Name, int Class, string Description, string SourcePath, int SeedCountMax, string? Scenario, string Find,
    string Replacement)
{
    private const string FindLine = "---- find";
    private const string ReplaceLine = "---- replace";

    private static readonly string[] StoreProjects =
        ["ControlPlane.Raft", "ControlPlane.Replica", "ControlPlane.Store", "ControlPlane.Wal"];

    /// <summary>The project whose assembly the patch changes, such as <c>ControlPlane.Raft</c>.</summary>
    public string Project => SourcePath.Split('/')[1];

    /// <summary>
    /// The command that searches for the bug. The store is simulated separately from the layers above it.
    /// </summary>
    public string Command =>
        StoreProjects.Contains(Project) && Path.GetFileName(SourcePath) != "LeaderRunner.cs" ? "seeds" : "controlplane";

    public static IReadOnlyList<Mutant> All(string root) =>
    [
        .. Directory.EnumerateFiles(
            Path.Combine(root, "tests/ControlPlane.Simulation/Mutants"), "*.txt").Order(StringComparer.Ordinal)
            .Select(path => Parse(Path.GetFileNameWithoutExtension(path), File.ReadAllLines(path))),
    ];

    /// <exception cref="InvalidDataException">
    /// The file is not a valid mutant. The message names the missing line.
    /// </exception>
    public static Mutant Parse(string name, IReadOnlyList<string> lines)
    {
        var findAt = Require(FindLine);
        var replaceAt = Require(ReplaceLine);
        var head = lines.Take(findAt).ToList();
        return new Mutant(
            name,
            int.Parse(Field("class"), CultureInfo.InvariantCulture),
            string.Join(' ', head.Where(line => line.StartsWith('#')).Select(line => line.TrimStart('#').Trim())),
            Field("file"),
            FieldOrNull("scenario") is null ? int.Parse(Field("seeds"), CultureInfo.InvariantCulture) : 0,
            FieldOrNull("scenario"),
            Text(findAt + 1, replaceAt),
            Text(replaceAt + 1, lines.Count));

        int Require(string line)
        {
            var at = lines.ToList().IndexOf(line);
            return at >= 0 ? at : throw new InvalidDataException($"mutant {name}: the line '{line}' is missing");
        }

        string? FieldOrNull(string field) => head.FirstOrDefault(
            line => line.StartsWith(field + " ", StringComparison.Ordinal))?[(field.Length + 1)..].Trim();

        string Field(string field) => FieldOrNull(field)
            ?? throw new InvalidDataException($"mutant {name}: the line '{field} …' is missing before '{FindLine}'");

        string Text(int first, int end) => string.Join('\n', lines.Skip(first).Take(end - first)).TrimEnd('\n');
    }

    /// <summary>
    /// Returns the number of matches. Anything but 1 means that the source has changed and the mutant needs updating.
    /// </summary>
    public int MatchCount(string root)
    {
        var source = Source(root);
        var count = 0;
        var at = source.IndexOf(Find, StringComparison.Ordinal);
        while (at >= 0)
        {
            count++;
            at = source.IndexOf(Find, at + 1, StringComparison.Ordinal);
        }

        return count;
    }

    /// <summary>Returns the source with the bug applied.</summary>
    public string Apply(string root) => Source(root).Replace(Find, Replacement);

    private string Source(string root)
    {
        var path = Path.Combine(root, SourcePath);
        return File.Exists(path) ? File.ReadAllText(path) : "";
    }
}
