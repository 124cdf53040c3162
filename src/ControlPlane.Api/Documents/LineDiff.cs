using System.Text;

namespace ControlPlane.Api.Documents;

/// <summary>A line-based diff in the style of <c>diff -u</c>.</summary>
internal static class LineDiff
{
    // The number of context lines around each change.
    private const int ContextLines = 2;

    // A changed region with more lines than this is shown as one replaced block.
    private const int LinesComparedMax = 2000;

    /// <returns>
    /// An empty string if the inputs are equal. Otherwise the lines, prefixed with <c>-</c> if removed and <c>+</c> if
    /// added.
    /// </returns>
    public static string Between(string before, string after)
    {
        var old = before.Split('\n');
        var now = after.Split('\n');
        var start = old.AsSpan().CommonPrefixLength(now);
        var end = 0;
        var endMax = Math.Min(old.Length, now.Length) - start;
        while (end < endMax && old[^(end + 1)] == now[^(end + 1)]) end++;
        var steps = Steps(old[start..^end], now[start..^end]);
        if (steps.Count == 0) return "";
        steps.InsertRange(0, old[Math.Max(0, start - ContextLines)..start].Select(line => (' ', line)));
        steps.AddRange(old[^end..].Take(ContextLines).Select(line => (' ', line)));
        return Text(steps);
    }

    // Keeps the longest common subsequence.
    private static List<(char Mark, string Line)> Steps(string[] old, string[] now)
    {
        if (old.Length > LinesComparedMax || now.Length > LinesComparedMax)
        {
            return [.. old.Select(line => ('-', line)), .. now.Select(line => ('+', line))];
        }

        var kept = new int[old.Length + 1, now.Length + 1];
        for (var i = old.Length - 1; i >= 0; i--)
        {
            for (var j = now.Length - 1; j >= 0; j--)
            {
                kept[i, j] = old[i] == now[j] ? kept[i + 1, j + 1] + 1 : Math.Max(kept[i + 1, j], kept[i, j + 1]);
            }
        }

        var steps = new List<(char, string)>();
        var at = 0;
        var to = 0;
        while (at < old.Length || to < now.Length)
        {
            if (at < old.Length && to < now.Length && old[at] == now[to])
            {
                steps.Add((' ', old[at++]));
                to++;
            }
            else if (to == now.Length || (at < old.Length && kept[at + 1, to] >= kept[at, to + 1]))
            {
                steps.Add(('-', old[at++]));
            }
            else
            {
                steps.Add(('+', now[to++]));
            }
        }

        return steps;
    }

    // Elides unchanged lines outside the context of any change.
    private static string Text(List<(char Mark, string Line)> steps)
    {
        var text = new StringBuilder();
        var isLeftOut = false;
        for (var i = 0; i < steps.Count; i++)
        {
            var first = Math.Max(0, i - ContextLines);
            var last = Math.Min(steps.Count - 1, i + ContextLines);
            if (steps[first..(last + 1)].TrueForAll(step => step.Mark == ' '))
            {
                if (!isLeftOut) text.Append("  …\n");
                isLeftOut = true;
                continue;
            }

            text.Append(steps[i].Mark).Append(' ').Append(steps[i].Line).Append('\n');
            isLeftOut = false;
        }

        return text.ToString();
    }
}
