using System.Globalization;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>The syntax of a list of completion indexes, such as <c>1,3-5,7</c>.</summary>
internal static class IndexList
{
    /// <summary>Validates a list against a Job's completion count. Returns the error, or null.</summary>
    /// <param name="count">The number of indexes in a valid list.</param>
    public static string? Problem(string list, long completions, out long count)
    {
        count = 0;
        long last = -1;
        foreach (var interval in list.Length == 0 ? [] : list.Split(','))
        {
            var bounds = interval.Split('-');
            if (bounds.Length > 2) return $"the fragment \"{interval}\" has more than two parts; write FIRST-LAST";
            long? first = null;
            foreach (var bound in bounds)
            {
                if (!int.TryParse(bound, NumberStyles.None, CultureInfo.InvariantCulture, out var index))
                {
                    return $"cannot convert string to integer for index: \"{bound}\"; write a list such as 1,3-5";
                }

                if (index >= completions) return $"too large index: \"{bound}\"; there are {completions} completions";
                if (index <= last) return $"non-increasing order, previous: {last}, current: {index}";
                first ??= index;
                last = index;
            }

            count += last - first!.Value + 1;
        }

        return null;
    }
}
