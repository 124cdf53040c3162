using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Live;
using ControlPlane.Cli.Doctor;
using ControlPlane.Cli.Runtime;
using ControlPlane.Health.Objects;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane status</c>: the dashboard's overview on the command line.</summary>
internal static class StatusCommand
{
    public static Command Create(Terminal terminal)
    {
        var check = new Option<bool>("--check")
        {
            Description = "Exit with 1 if there is an outage or an error, or something could not be checked",
        };
        var all = new Option<bool>("--all-namespaces", "-A") { Description = "All that you may read (the default)" };
        var command = new CommandWithExamples(
            "status", "Show what needs attention, why, and the next step. Without -n, in all that you may read.", """
            controlplane status
            controlplane status -n shop --check
            """) { check, all };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            HostChecks.WarnOfLostAddress(cluster, terminal);
            var @namespace = cluster.HasExplicitNamespace && !parsed.GetValue(all) ? cluster.Namespace : null;
            var response = await FetchAsync(cluster, @namespace, cancellationToken);
            var problems = ProblemReport.Parse(response).Items;
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonNode.Parse(response)!);
            else Print(terminal.Out, problems, @namespace);

            var isFailure = parsed.GetValue(check) && problems.Any(ProblemOutput.NeedsAttention);
            return isFailure ? ExitCode.Failed : ExitCode.Success;
        });
        return command;
    }

    private static void Print(TerminalWriter output, IReadOnlyList<ReportedProblem> problems, string? @namespace)
    {
        foreach (var problem in problems.OrderByDescending(ProblemOutput.NeedsAttention))
        {
            ProblemOutput.Print(output, problem);
            output.WriteLine();
        }

        // As in the overview, what another problem explains is not counted.
        var errorCount = problems.Count(one => ProblemOutput.NeedsAttention(one) && one.CausedBy is null);
        var warningCount = problems.Count(one => one.Severity == ReportedProblem.Warning);
        var summary = (errorCount, warningCount) switch
        {
            (0, 0) => "No problems",
            (0, _) => $"No errors, {Plural.Of(warningCount, "warning")}",
            (_, 0) => Plural.Of(errorCount, "problem"),
            _ => $"{Plural.Of(errorCount, "problem")} and {Plural.Of(warningCount, "warning")}",
        };
        var scope = @namespace is null ? "what you may read" : $"namespace {@namespace}";
        output.WriteLine($"{summary} in {scope}.");
    }

    private static Task<byte[]> FetchAsync(Cluster cluster, string? @namespace, CancellationToken stop)
    {
        var path = $"{ProblemReport.Path}?namespace={Uri.EscapeDataString(@namespace ?? "")}";
        return cluster.Connection.FetchAsync(HttpMethod.Get, path, cancellationToken: stop);
    }
}
