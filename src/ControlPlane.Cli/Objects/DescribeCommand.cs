using System.CommandLine;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane describe</c>.</summary>
internal static class DescribeCommand
{
    public static Command Create(Terminal terminal)
    {
        var what = new ObjectArgument<string[]>("what")
        {
            Description = "RESOURCE [NAME...] or RESOURCE/NAME...",
            HelpName = "RES [NAME]",
            Arity = ArgumentArity.OneOrMore,
        };
        var labels = SelectorOption();
        var command = new CommandWithExamples(
            "describe", "Show the spec, status, events and problems of objects.", """
            controlplane describe job/pi
            controlplane describe nodes
            controlplane describe pods -l job-name=pi
            """)
        {
            what, labels,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var isFirst = true;
            var readsProblems = true;
            var failures = 0;
            foreach (var (resource, names) in await ResourceArguments.ParseAsync(
                parsed.GetValue(what)!, cluster, cancellationToken))
            {
                var @namespace = resource.IsNamespaced ? cluster.Namespace : null;
                IReadOnlyList<ResourceObject> items = names.Count > 0 ? [] : (await cluster.Client.ListAsync(
                    resource, new(@namespace, parsed.GetValue(labels)), cancellationToken)).Items;
                foreach (var name in names)
                {
                    try
                    {
                        items = [.. items,
                            await ProgressIndicator.ShowAsync(terminal, $"fetching {resource.Singular}/{name}",
                            cluster.Client.GetAsync(new(resource, @namespace, name), cancellationToken))];
                    }
                    catch (ApiException rejection)
                    {
                        terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                        failures++;
                    }
                }

                foreach (var item in items)
                {
                    if (!isFirst) terminal.Out.WriteLines(["", ""]);
                    isFirst = false;
                    var state = await StateOf(cluster, item, cancellationToken);
                    var events = await EventsOf(cluster, item, cancellationToken);
                    Description.Print(terminal.Out, item.ToDocument(), state, events, DateTimeOffset.UtcNow);
                    readsProblems = readsProblems
                        && await TryPrintProblemsAsync(cluster, item, terminal, cancellationToken);
                }
            }

            if (isFirst && failures == 0)
            {
                terminal.Error.WriteLine($"No resources found in {cluster.Namespace} namespace.");
            }

            return failures > 0 ? ExitCode.Failed : ExitCode.Success;
        });
        return command;
    }

    private static Option<string?> SelectorOption() => new("--selector", "-l")
    {
        Description = "Filter by label selector",
        HelpName = "LABELS",
    };

    private static async Task<bool> TryPrintProblemsAsync(
        Cluster cluster, ResourceObject item, Terminal terminal, CancellationToken cancellationToken)
    {
        if (await ProblemOutput.FindAsync(cluster, item.Key, cancellationToken) is not { } problems) return false;
        if (problems.Count > 0) terminal.Out.WriteLine("Problems:");
        foreach (var problem in problems) ProblemOutput.Print(terminal.Out, problem, indent: "  ");
        return true;
    }

    // Returns the lines of a short status summary for the top of the output.
    private static async Task<string[]> StateOf(
        Cluster cluster, ResourceObject item, CancellationToken cancellationToken)
    {
        if (item.Resource.Kind == Pod.Resource.Kind) return [PodMessages.Current(item.As<Pod>())];
        if (item.Resource.Kind != Job.Resource.Kind) return [];
        var job = item.As<Job>();
        if (!job.IsFailed) return [JobMessages.Current(job)];
        var pods = (await cluster.Client.ListAsync(Pod.Resource,
            new(item.Namespace, $"batch.kubernetes.io/controller-uid={item.Uid}"), cancellationToken)).Items;
        var last = pods.Select(pod => pod.As<Pod>())
            .Where(pod => pod.Status.Phase == PodPhase.Failed).MaxBy(pod => pod.Metadata.CreationTimestamp);
        return last is null ? [JobMessages.Current(job)]
            : [JobMessages.Current(job), $"its last pod, {last.Metadata.Name}, {PodMessages.Outcome(last).What}"];
    }

    private static async Task<IReadOnlyList<Event>> EventsOf(
        Cluster cluster, ResourceObject item, CancellationToken cancellationToken)
    {
        var fields = $"involvedObject.name={item.Name},"
            + $"involvedObject.kind={item.Resource.Kind.Kind},involvedObject.uid={item.Uid}";
        // Events for cluster-scoped objects are stored in the default namespace.
        var list = await cluster.Client.ListAsync(
            Event.Resource, new(item.Namespace ?? "default", FieldSelector: fields), cancellationToken);
        return [.. list.Items.Select(found => found.As<Event>())];
    }
}
