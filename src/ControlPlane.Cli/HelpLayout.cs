using System.Text.RegularExpressions;

namespace ControlPlane.Cli;

/// <summary>Fits summaries and examples into the width of the help. Pure.</summary>
internal static partial class HelpLayout
{
    public const int Width = 80;

    private const string Indent = "  ";

    /// <summary>Wraps prose that follows a label, and indents further lines as far as the label.</summary>
    public static List<string> Paragraph(string label, string text) =>
        Wrap(text.Split(' '), label, new string(' ', label.Length), "");

    /// <summary>
    /// Indents shell commands. If one is too long, all comments move above their commands, and long commands continue
    /// after a backslash, so that they can still be pasted.
    /// </summary>
    public static List<string> Examples(string examples)
    {
        List<string> lines = [.. examples.Split('\n').Select(line => (Indent + line).TrimEnd())];
        if (lines.TrueForAll(line => line.Length <= Width)) return lines;
        lines.Clear();
        foreach (var example in examples.Replace("\\\n", "").Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (lines.Count > 0) lines.Add("");
            var parts = $" {example}".Split(" # ", 2);
            if (parts is [_, var comment]) lines.AddRange(Wrap(comment.Split(' '), $"{Indent}# ", $"{Indent}# ", ""));
            var words = ShellWord().Matches(parts[0]).Select(word => word.Value).ToArray();
            if (words.Length > 0) lines.AddRange(Wrap(words, Indent, Indent + Indent, " \\"));
        }

        return lines;
    }

    private static List<string> Wrap(string[] words, string firstPrefix, string prefix, string continuation)
    {
        List<string> lines = [firstPrefix + words[0]];
        foreach (var word in words.Skip(1))
        {
            if (lines[^1].Length + 1 + word.Length + continuation.Length <= Width)
            {
                lines[^1] += $" {word}";
                continue;
            }

            lines[^1] += continuation;
            lines.Add(prefix + word);
        }

        return lines;
    }

    // A quoted string is not split, and a flag stays with its value.
    [GeneratedRegex("""(--?[a-z-]+ (?![- ]))?('[^']*'|"[^"]*"|\S)+""")]
    private static partial Regex ShellWord();
}
