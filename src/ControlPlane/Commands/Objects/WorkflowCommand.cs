using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Commands.Follow;
using ControlPlane.Server.Applying;
using ControlPlane.Server.Messages;

namespace ControlPlane.Commands.Objects;

/// <summary><c>controlplane workflow run</c> and <c>retry</c>.</summary>
internal static class WorkflowCommand
{
    private delegate Task<ResourceObject> Start(Cluster cluster, ParseResult parsed, CancellationToken cancellation);

    public static Command Create(Terminal terminal) =>
        new CommandWithExamples("workflow", "Start and retry the runs of a Workflow.", """
            controlplane workflow run nightly --follow
            controlplane workflow retry nightly-1767232800
            """)
        {
            CreateRun(terminal), CreateRetry(terminal),
        };

    private static Command CreateRun(Terminal terminal)
    {
        var workflow = new Argument<string>("workflow") { Description = "The Workflow's name", HelpName = "WORKFLOW" };
        var name = new Option<string?>("--name")
        {
            Description = "The run's name (default: the Workflow's, with a random suffix)",
            HelpName = "NAME",
        };
        var command = new CommandWithExamples("run", "Start a run now, regardless of the schedule.", """
            controlplane workflow run nightly --follow
            controlplane workflow run nightly --name release-7    # fails if that run exists
            """)
        {
            workflow, name,
        };
        return WithAction(command, terminal, "created", async (cluster, parsed, cancellationToken) =>
        {
            var found = await cluster.Client.GetAsync(
                KeyOf(cluster, Workflow.Resource, parsed.GetValue(workflow)!), cancellationToken);
            var run = found.As<Workflow>().ToRunDocument(parsed.GetValue(name), scheduledTime: null);
            return await cluster.Client.CreateAsync(
                WorkflowRun.Resource, cluster.Namespace, Encode(run), WriteQuery.Default, cancellationToken);
        });
    }

    private static Command CreateRetry(Terminal terminal)
    {
        var name = new Argument<string>("run") { Description = "The name of a failed WorkflowRun", HelpName = "RUN" };
        var command = new CommandWithExamples("retry", "Repeat the failed steps of a run, and those after them.", """
            controlplane get workflowruns
            controlplane workflow retry nightly-1767232800 --follow
            """)
        {
            name,
        };
        return WithAction(command, terminal, "retried", async (cluster, parsed, cancellationToken) =>
        {
            var key = KeyOf(cluster, WorkflowRun.Resource, parsed.GetValue(name)!);
            var run = (await cluster.Client.GetAsync(key, cancellationToken)).As<WorkflowRun>();
            if (run is not { IsFinished: true, Status.Phase: "Failed" })
            {
                throw new CommandException(run.IsFinished
                    ? $"run {key.Name} has no failed step; start a new run with: controlplane workflow run"
                    : $"run {key.Name} has not finished; retry it once it has failed");
            }

            var patch = new JsonObject { ["spec"] = new JsonObject { ["attempt"] = run.Spec.Attempt + 1 } };
            return await cluster.Client.PatchAsync(
                key, null, PatchKind.Merge, Encode(patch), WriteQuery.Default, cancellationToken);
        });
    }

    private static Command WithAction(Command command, Terminal terminal, string outcome, Start start)
    {
        var follow = new Option<bool>("--follow", "-f")
        {
            Description = "Print the steps' progress until the run ends, and exit with 1 if it fails",
        };
        command.Add(follow);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var run = await start(cluster, parsed, cancellationToken);
            terminal.Out.WriteLine($"{ObjectLabel.Of(run)} {outcome}");
            if (!parsed.GetValue(follow)) return ExitCode.Success;
            await RunFollower.RunAsync(cluster.Client, cluster.Logs, run, terminal, cancellationToken);
            return ExitCode.Success;
        });
        return command;
    }

    // Also accepts KIND/NAME, which these commands print.
    private static ResourceKey KeyOf(Cluster cluster, ResourceDescriptor resource, string name) =>
        name.Split('/')[^1] is [_, ..] bare ? new(resource, cluster.Namespace, bare)
            : throw new UsageException($"the name is empty; list the names with: controlplane get {resource.Plural}");

    private static byte[] Encode(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());
}
