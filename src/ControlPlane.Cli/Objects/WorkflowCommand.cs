using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane workflow run</c>, <c>stop</c>, <c>retry</c> and <c>backfill</c>.</summary>
internal static class WorkflowCommand
{
    private delegate Task<ResourceObject> Start(Cluster cluster, ParseResult parsed, CancellationToken cancellation);

    public static Command Create(Terminal terminal) =>
        new CommandWithExamples("workflow", "Start, stop and retry the runs of a Workflow.", """
            controlplane workflow run nightly --follow
            controlplane workflow retry nightly-1767232800
            """)
        {
            CreateRun(terminal), CreateStop(terminal), CreateRetry(terminal), CreateBackfill(terminal),
        };

    private static Command CreateRun(Terminal terminal)
    {
        var workflow = new ObjectArgument<string>("workflow", "workflows")
        {
            Description = "The Workflow's name",
            HelpName = "WORKFLOW",
        };
        var name = new Option<string?>("--name")
        {
            Description = "The run's name (default: the Workflow's, with a random suffix)",
            HelpName = "NAME",
        };
        var parameters = ParameterOption();
        var command = new CommandWithExamples("run", "Start a run now, regardless of the schedule.", """
            controlplane workflow run nightly --follow
            controlplane workflow run nightly --name release-7    # fails if that run exists
            controlplane workflow run nightly -p region=eu
            """)
        {
            workflow, name, parameters,
        };
        return WithAction(command, terminal, "created", async (cluster, parsed, cancellationToken) =>
        {
            var found = await cluster.Client.GetAsync(
                KeyOf(cluster, Workflow.Resource, parsed.GetValue(workflow)!), cancellationToken);
            var run = WithParameters(found.As<Workflow>(), parsed.GetValue(parameters))
                .ToRunDocument(parsed.GetValue(name), scheduledTime: null);
            return await cluster.Client.CreateAsync(
                WorkflowRun.Resource, cluster.Namespace, Encode(run), WriteQuery.Default, cancellationToken);
        });
    }

    private static Command CreateRetry(Terminal terminal)
    {
        var name = new ObjectArgument<string>("run", "workflowruns")
        {
            Description = "The name of a failed WorkflowRun",
            HelpName = "RUN",
        };
        var command = new CommandWithExamples("retry", "Repeat the failed steps and items, and all later steps.", """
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
            if (run is not { IsFinished: true, Status.Phase: WorkflowPhase.Failed })
            {
                throw new UserException(run.IsFinished
                    ? $"run {key.Name} has no failed step; start a new run with: controlplane workflow run"
                    : $"run {key.Name} has not finished; retry it once it has failed");
            }

            var patch = new JsonObject { ["spec"] = new JsonObject { ["attempt"] = run.Spec.Attempt + 1 } };
            return await cluster.Client.MergePatchAsync(key, patch, cancellationToken);
        });
    }

    private static Command CreateStop(Terminal terminal)
    {
        var name = new ObjectArgument<string>("run", "workflowruns")
        {
            Description = "The name of a WorkflowRun",
            HelpName = "RUN",
        };
        var command = new CommandWithExamples("stop", "Stop a run, and keep its results and logs.", """
            controlplane workflow stop nightly-1767232800
            controlplane workflow retry nightly-1767232800    # resumes it
            """)
        {
            name,
        };
        return WithAction(command, terminal, "stopped", async (cluster, parsed, cancellationToken) =>
        {
            var key = KeyOf(cluster, WorkflowRun.Resource, parsed.GetValue(name)!);
            var run = (await cluster.Client.GetAsync(key, cancellationToken)).As<WorkflowRun>();
            if (run is { IsFinished: true, IsStopped: false })
            {
                throw new UserException($"run {key.Name} has already finished; see: controlplane get workflowruns");
            }

            var patch = new JsonObject { ["spec"] = new JsonObject { ["stoppedAttempt"] = run.Spec.Attempt } };
            // Strict, because a server that does not know the field would drop it and report success.
            return await cluster.Client.MergePatchAsync(
                key, patch, cancellationToken, query: WriteQuery.Default with { IsStrict = true });
        });
    }

    private static Command CreateBackfill(Terminal terminal)
    {
        var name = new ObjectArgument<string>("workflow", "workflows")
        {
            Description = "The Workflow's name",
            HelpName = "WORKFLOW",
        };
        var from = Bound("--from", "first");
        var to = Bound("--to", "last");
        var parameters = ParameterOption();
        var parallelism = new Option<int>("--parallelism")
        {
            Description = "The maximum number of runs at once",
            HelpName = "COUNT",
            DefaultValueFactory = _ => 3,
        };
        var command = new CommandWithExamples("backfill", "Run the past slots of a schedule that have no run.", """
            controlplane workflow backfill nightly --from 2026-01-01 --to 2026-01-31
            controlplane workflow backfill hourly --from 2026-01-01T06:00:00Z --to 2026-01-01 --parallelism 1
            """)
        {
            name, from, to, parallelism, parameters,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var width = parsed.GetValue(parallelism);
            if (width is < 1 or > 50) throw new InputException($"--parallelism is {width}; use 1 to 50");
            using var cluster = options.Connect(parsed, terminal);
            var found = await cluster.Client.GetAsync(
                KeyOf(cluster, Workflow.Resource, parsed.GetValue(name)!), cancellationToken);
            var workflow = WithParameters(found.As<Workflow>(), parsed.GetValue(parameters));
            var slots = await Backfill.SlotsAsync(
                cluster.Connection, workflow, parsed.GetValue(from)!, parsed.GetValue(to)!, cancellationToken);
            await new Backfill(cluster.Client, workflow, terminal).RunAsync(slots, width, cancellationToken);
            return ExitCode.Success;
        });
        return command;

        static Option<string> Bound(string flag, string which) => new(flag)
        {
            Description = $"The {which} day, in the Workflow's time zone, or an RFC 3339 time",
            HelpName = "DATE",
            Required = true,
        };
    }

    private static Option<string[]> ParameterOption() => new("--parameter", "-p")
    {
        Description = "Override a parameter's default (repeatable)",
        HelpName = "NAME=VALUE",
    };

    private static Workflow WithParameters(Workflow workflow, string[]? assignments)
    {
        var values = workflow.Spec.Parameters;
        foreach (var assignment in assignments ?? [])
        {
            if (assignment.Split('=', 2) is not [var name, var value])
            {
                throw new InputException($"--parameter \"{assignment}\" has no value; write NAME=VALUE");
            }

            if (values?.ContainsKey(name) != true)
            {
                throw new UserException($"workflow {workflow.Metadata.Name} has no parameter \"{name}\"; "
                    + (values is null ? "set spec.parameters" : $"use: {string.Join(", ", values.Keys.Order())}"));
            }

            values = values.SetItem(name, value);
        }

        return workflow with { Spec = workflow.Spec with { Parameters = values } };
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
            : throw new InputException($"the name is empty; list the names with: controlplane get {resource.Plural}");

    private static byte[] Encode(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());
}
