using ControlPlane.Api.Rules;
using ControlPlane.ApiServer.Live;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Objects;

/// <summary>Fetches and prints problems for <c>status</c>, <c>describe</c> and <c>apply --wait</c>.</summary>
internal static class ProblemOutput
{
    // A server without a dashboard lists all objects for its first reader.
    private static readonly TimeSpan FindTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns the problems that concern an object, or null if the request failed.</summary>
    public static async Task<IReadOnlyList<ReportedProblem>?> FindAsync(
        Cluster cluster, ResourceKey key, CancellationToken cancellationToken)
    {
        var path = $"{ProblemReport.Path}?resource={Uri.EscapeDataString(key.Resource.QualifiedName)}"
            + $"&namespace={Uri.EscapeDataString(key.Namespace ?? "")}&name={Uri.EscapeDataString(key.Name)}";
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(FindTimeout);
        try
        {
            var json = await cluster.Connection.FetchAsync(HttpMethod.Get, path, cancellationToken: deadline.Token);
            return ProblemReport.Parse(json).Items;
        }
        catch (ApiException unserved) when (unserved.Status.Code is 403 or 404)
        {
            // Kubernetes lacks the route, and the commands work without it.
            return [];
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested
            && failure is ApiException or OperationCanceledException or HttpRequestException or IOException)
        {
            return null;
        }
    }

    public static bool NeedsAttention(ReportedProblem problem) =>
        problem.Severity is ReportedProblem.Outage or ReportedProblem.Error or ReportedProblem.Unknown;

    public static void Print(TerminalWriter output, ReportedProblem problem, string indent = "")
    {
        List<string> context = [];
        if (problem.Namespace is not null) context.Add($"namespace {problem.Namespace}");
        if (Timestamps.TryParse(problem.Since ?? "", out var since))
        {
            context.Add($"for {Durations.Age(TimeProvider.System.GetUtcNow() - since)}");
        }

        if (problem.CausedBy is not null) context.Add($"because of {problem.CausedBy}");
        var suffix = context.Count == 0 ? "" : $" ({string.Join(", ", context)})";
        output.WriteLine($"{indent}{problem.Severity}: {problem.Subject} {problem.Symptom}{suffix}");
        if (problem.Reason.Length > 0) output.WriteLine($"{indent}  {problem.Reason}");
        foreach (var line in problem.Output?.Split('\n') ?? []) output.WriteLine($"{indent}  | {line}");
        output.WriteLine($"{indent}  Next: {problem.Command}");
    }
}
