using System.CommandLine;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Runtime;
using ControlPlane.Controllers.Planning;

namespace ControlPlane.Cli.Scheduling;

/// <summary><c>controlplane explain-pending</c>.</summary>
internal static class ExplainPendingCommand
{
    public static Command Create(Terminal terminal)
    {
        var names = new ObjectArgument<string[]>("pod", "pods")
        {
            Description = "Pods to explain (default: all)",
            HelpName = "POD",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var allNamespaces = new Option<bool>("--all-namespaces", "-A") { Description = "Include all namespaces" };
        var labels = new Option<string?>("--selector", "-l")
        {
            Description = "Filter by label selector",
            HelpName = "LABELS",
        };
        var command = new CommandWithExamples("explain-pending",
            "Explain why pods are unscheduled. Suggests the smallest change that would let them run.", """
            controlplane explain-pending
            controlplane explain-pending web-0
            controlplane explain-pending -A -l app=web
            """)
        {
            names, allNamespaces, labels,
        };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var isAllNamespaces = parsed.GetValue(allNamespaces);
            var query = new ListQuery(isAllNamespaces ? null : cluster.Namespace, parsed.GetValue(labels));
            var found = await ProgressIndicator.ShowAsync(
                terminal, "fetching pods", cluster.Client.ListAsync(Pod.Resource, query, cancellationToken));
            var pods = found.Items.Select(item => item.As<Pod>()).ToList();
            var wanted = parsed.GetValue(names) ?? [];
            if (wanted.FirstOrDefault(name => pods.All(pod => pod.Metadata.Name != name)) is { } missing)
            {
                throw new UserException($"pod \"{missing}\" not found "
                    + (isAllNamespaces ? "in any namespace" : $"in namespace {cluster.Namespace}"));
            }

            if (wanted.Length > 0) pods.RemoveAll(pod => !wanted.Contains(pod.Metadata.Name));
            var objects = pods.Any(PendingFormatter.WaitsForGang)
                ? await IfAllowedAsync(PlacementPlanner.ReadAsync(cluster.Client, cancellationToken)) : null;
            if (json.IsWanted(parsed))
            {
                terminal.Out.WriteJson(PendingFormatter.ToJson(pods, objects));
                return ExitCode.Success;
            }

            var lines = PendingFormatter.Of(pods, isAllNamespaces, DateTimeOffset.UtcNow, objects);
            var unbound = await IfAllowedAsync(
                cluster.Client.ListAsync(Pod.Resource, new(FieldSelector: "spec.nodeName="), cancellationToken));
            var others = unbound?.Items.ExceptBy(pods.Select(pod => pod.Metadata.Uid), item => item.Uid);
            var isSelection = wanted.Length > 0 || query.LabelSelector is not null;
            var listed = isAllNamespaces ? "that was listed" : $"in namespace {cluster.Namespace}";
            var scope = isSelection ? "that was selected" : listed;
            var summary = PendingFormatter.Summary(lines.Count > 0, others?.Select(item => item.As<Pod>()), scope);
            terminal.Out.WriteLines([.. lines, .. summary]);
            return ExitCode.Success;
        });
        return command;
    }

    // Explaining one namespace must not require permission to read the others.
    private static async Task<T?> IfAllowedAsync<T>(Task<T> reading) where T : class
    {
        try
        {
            return await reading;
        }
        catch (ApiException rejected) when (rejected.Status.Code == 403)
        {
            return null;
        }
    }
}
