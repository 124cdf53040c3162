namespace ControlPlane.Apps.Requests;

/// <summary>Reads the lines that explain a pod, which may be gone.</summary>
internal static class PodLogTail
{
    private const int LineCount = 20;

    /// <summary>Returns the last lines of one run of a container, each indented.</summary>
    /// <param name="hasExited">Whether to prefer the last run that has ended to one that has started since.</param>
    public static async Task<List<string>> ReadAsync(
        ILogHistory logs, string @namespace, string pod, string container, bool hasExited, CancellationToken stop)
    {
        var query = new HistoryQuery(@namespace) { Owner = $"Pod/{pod}", Container = container, Tail = 10 * LineCount };
        List<HistoryLine> newestFirst;
        try
        {
            newestFirst = await logs.ReadAsync(query, stop).ToListAsync(stop);
        }
        catch (Exception failure) when (failure is ApiException or IOException or HttpRequestException)
        {
            return [$"  (cannot read the log: {failure.Message})"];
        }

        var runs = newestFirst.Where(line => !line.IsNotice).GroupBy(line => line.Log)
            .Where(run => run.Any(line => line.Kind == HistoryKind.Output)).ToList();
        var ended = runs.Find(run => hasExited && run.Any(line => line.Kind == HistoryKind.Event));
        var chosen = ended ?? runs.FirstOrDefault();
        var lines = chosen?.Where(line => line.Kind == HistoryKind.Output).Take(LineCount) ?? [];
        return [.. lines.Reverse().Select(line => $"  {line.Text}")];
    }
}
