using System.Text.Json.Nodes;
using ControlPlane.Health.Problems;

namespace ControlPlane.Server.Notifications;

/// <summary>Writes the body of a request to a Slack incoming webhook.</summary>
/// <remarks>
/// A message has names, a fixed symptom and a command. It never has a problem's reason or output, which can quote a
/// log, a probe's response or a setting, and the channel has other readers than the namespace.
/// </remarks>
internal static class SlackMessage
{
    private const int ProblemsShownMax = 20;

    public static JsonObject Greeting(string cluster) =>
        Of(cluster, ["Notifications are on. Each problem is posted when it begins and when it ends."]);

    public static JsonObject NoLeader(string cluster, string server) => Of(cluster,
    [
        $"Down: server/{server} has no leader. The cluster has lost its quorum, or this server is cut off from the "
            + "others. Next: controlplane doctor",
    ]);

    public static JsonObject LeaderReturned(string cluster, string server) =>
        Of(cluster, [$"Resolved: server/{server} has no leader."]);

    public static JsonObject Of(string cluster, ProblemChanges changes, Uri? dashboard)
    {
        var lines = changes.Begun.Take(ProblemsShownMax).Select(problem => LineOf(problem, dashboard)).ToList();
        if (changes.Begun.Count - ProblemsShownMax is > 0 and var more) lines.Add($"And {more} more problems.");
        lines.AddRange(changes.Ended.Take(ProblemsShownMax).Select(one => $"Resolved: {one.Summary}."));
        if (changes.Ended.Count - ProblemsShownMax is > 0 and var others) lines.Add($"And {others} more are resolved.");
        return Of(cluster, lines);
    }

    public static JsonObject Reminder(string cluster, List<ClusterProblem> lasting)
    {
        var lines = lasting.Take(ProblemsShownMax).Select(problem => $"Still open: {SummaryOf(problem)}.").ToList();
        if (lasting.Count - ProblemsShownMax is > 0 and var more) lines.Add($"And {more} more.");
        lines.Add("This is a weekly reminder. To silence a problem, see: controlplane notify status");
        return Of(cluster, lines);
    }

    /// <summary>Returns the subject and the symptom, on one line and without tabs.</summary>
    public static string SummaryOf(ClusterProblem problem)
    {
        var about = problem.About;
        var subject = problem.Subject ?? $"{about.Resource.Singular}/{about.Name}";
        if (problem.Subject is null && about.Namespace is not null) subject += $" in {about.Namespace}";
        if (problem.Tier == ProblemTier.Production) subject += " (production)";
        return PrintableText.Escape($"{subject} {problem.What}").Replace('\t', ' ');
    }

    private static string LineOf(ClusterProblem problem, Uri? dashboard)
    {
        var text = $"{SummaryOf(problem)}. Next: {problem.Command}";
        if (dashboard is not null && problem.App is not null) text += $" or {new Uri(dashboard, problem.AppPage)}";
        return problem.Severity switch
        {
            ProblemSeverity.Outage => $"Down: {text}",
            ProblemSeverity.Error => $"Problem: {text}",
            _ => $"Warning: {text} (or: controlplane notify silence {problem.Id})",
        };
    }

    private static JsonObject Of(string cluster, List<string> lines)
    {
        var prefix = cluster.Length > 0 ? $"[{cluster}] " : "";
        return new()
        {
            ["text"] = string.Join('\n', lines.Select(line => Escape(prefix + line))),
            ["mrkdwn"] = false,
        };
    }

    // Slack reads links and mentions between angle brackets.
    private static string Escape(string text) =>
        PrintableText.Escape(text).Replace("&", "&amp;").Replace("<", "&lt;").Replace(">", "&gt;");
}
