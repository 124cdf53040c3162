namespace ControlPlane.Client.Http;

/// <summary>Bounds the memory of a tail, which arrives newest first and is buffered to be reversed.</summary>
internal static class HistoryTail
{
    /// <summary>The budget of one request to the dashboard, which runs in a server.</summary>
    public const int ServerBytesMax = 16 << 20;

    public const int CommandBytesMax = 512 << 20;

    // The record, and the names of its node, pod, container and log.
    private const int LineOverheadBytes = 400;

    /// <summary>Passes lines on until they exceed the budget, and then ends with a notice.</summary>
    public static async IAsyncEnumerable<HistoryLine> WithinBudget(
        this IAsyncEnumerable<HistoryLine> newestFirst, int budgetBytes)
    {
        long sizeBytes = 0;
        await foreach (var line in newestFirst)
        {
            sizeBytes += LineOverheadBytes + ((long)line.Text.Length * sizeof(char));
            if (sizeBytes > budgetBytes)
            {
                yield return new(line.Time, HistoryKind.Gap, "earlier lines are left out, because this tail needs "
                    + $"more than {budgetBytes >> 20} MiB of memory; the command line's --since, without --tail, "
                    + "prints any amount");
                yield break;
            }

            yield return line;
        }
    }
}
