namespace ControlPlane.Api.Documents;

/// <summary>Suggests a correction for a misspelled word.</summary>
public static class Nearest
{
    /// <summary>
    /// Returns the candidate with the smallest edit distance, or null if none is within a third of the word's length
    /// and 3 edits. Ties go to the first candidate in ordinal order.
    /// </summary>
    public static string? To(string word, IEnumerable<string> candidates)
    {
        // The input is untrusted, and the cost is quadratic in its length.
        if (word.Length is 0 or > 64) return null;
        var bestDistance = Math.Min(3, Math.Max(1, word.Length / 3)) + 1;
        string? best = null;
        foreach (var candidate in candidates.Order(StringComparer.Ordinal))
        {
            var distance = Distance(word.ToLowerInvariant(), candidate.ToLowerInvariant());
            if (distance >= bestDistance) continue;
            bestDistance = distance;
            best = candidate;
        }

        return best;
    }

    // Edit distance that counts a transposition, the most common typo, as one edit.
    private static int Distance(string left, string right)
    {
        var rows = new int[left.Length + 1, right.Length + 1];
        for (var i = 0; i <= left.Length; i++) rows[i, 0] = i;
        for (var j = 0; j <= right.Length; j++) rows[0, j] = j;
        for (var i = 1; i <= left.Length; i++)
        {
            for (var j = 1; j <= right.Length; j++)
            {
                var replaced = rows[i - 1, j - 1] + (left[i - 1] == right[j - 1] ? 0 : 1);
                rows[i, j] = Math.Min(replaced, Math.Min(rows[i - 1, j], rows[i, j - 1]) + 1);
                if (i > 1 && j > 1 && left[i - 1] == right[j - 2] && left[i - 2] == right[j - 1])
                {
                    rows[i, j] = Math.Min(rows[i, j], rows[i - 2, j - 2] + 1);
                }
            }
        }

        return rows[left.Length, right.Length];
    }
}
