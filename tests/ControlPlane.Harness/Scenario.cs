using System.Text;

namespace ControlPlane.Harness;

/// <summary>The system that a scenario runs against.</summary>
internal interface IScenarioTarget
{
    /// <summary>Executes one command.</summary>
    void Run(string line);

    /// <summary>Returns the output since the last call as terminated lines, or "" if there is none.</summary>
    string DrainOutput();
}

/// <summary>
/// Runs data-driven test files: commands, a line of dashes, the expected output, an empty line, and so on.
/// <c>UPDATE_GOLDEN=1</c> rewrites the expected output. Review that diff like code.
/// </summary>
internal static class Scenario
{
    private const string Dashes = "----";

    /// <summary>Runs a file in the repository and compares its output.</summary>
    public static void Check(string path, IScenarioTarget target)
    {
        var written = Repository.Read(path);
        var played = Play(written, target);
        if (Environment.GetEnvironmentVariable("UPDATE_GOLDEN") == "1")
        {
            File.WriteAllText(Path.Combine(Repository.Root, path), played);
        }
        else Assert.Equal(written, played);
    }

    /// <summary>Checks that each scenario starts with a comment that states what it tests.</summary>
    public static void CheckClaims(string directory) =>
        Assert.All(Repository.Files(directory, ".txt"), path => Assert.StartsWith("# ", Repository.Read(path)));

    private static string Play(string text, IScenarioTarget target)
    {
        var played = new StringBuilder();
        var isExpectedOutput = false;
        foreach (var line in text.TrimEnd('\n').Split('\n'))
        {
            if (isExpectedOutput)
            {
                // The expected output ends at an empty line. It is replaced with the actual output.
                isExpectedOutput = line.Length > 0;
                continue;
            }

            played.Append(line).Append('\n');
            if (line == Dashes)
            {
                played.Append(target.DrainOutput()).Append('\n');
                isExpectedOutput = true;
            }
            else if (line.Length > 0 && !line.StartsWith('#'))
            {
                target.Run(line);
            }
        }

        return played.ToString().TrimEnd('\n') + "\n";
    }
}
