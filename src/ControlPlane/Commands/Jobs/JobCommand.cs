using System.CommandLine;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Apps.Jobs;
using ControlPlane.Cli;

namespace ControlPlane.Commands.Jobs;

/// <summary><c>controlplane job</c>.</summary>
internal static class JobCommand
{
    private delegate Task<int> JobAction(ParseResult parsed, Cluster cluster, string name, CancellationToken stop);

    public static Command Create(Terminal terminal) => new CommandWithExamples(
        "job", "Run a directory as batch work, on CPUs or GPUs.", """
        controlplane job run --gpus 2 --time 4h -- python train.py
        controlplane job list
        """)
    {
        JobRunCommand.Create(terminal), List(terminal), Logs(terminal), Fetch(terminal), Retry(terminal),
        Named(terminal, "cancel", "Stop a job. Its logs and results stay.", "lr",
            (_, cluster, name, stop) => new JobLauncher(cluster, terminal).CancelAsync(name, stop)),
        Named(terminal, "delete", "Delete a finished job and its results.", "lr",
            (_, cluster, name, stop) => new JobLauncher(cluster, terminal).DeleteAsync(name, stop)),
    };

    private static CommandWithExamples List(Terminal terminal)
    {
        var command = new CommandWithExamples(
            "list", "List the namespace's jobs, why they wait, and what is free.", "controlplane job list");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            return await JobTable.PrintAsync(cluster, terminal, json.IsWanted(parsed), stop);
        });
        return command;
    }

    private static CommandWithExamples Logs(Terminal terminal)
    {
        var index = NewIndexOption();
        var output = new OutputOption();
        var follow = new Option<bool>("--follow", "-f") { Description = "Follow to the end, and return its exit code" };
        return Named(terminal, "logs", "Print the output of a job's tasks.", "lr --index 17 -f",
            (parsed, cluster, name, stop) =>
            {
                var watcher = new JobWatcher(cluster, terminal, name)
                {
                    Indexes = IndexesOf(parsed, index),
                    IsJson = parsed.GetValue(output) is not null,
                };
                return watcher.PrintLogsAsync(parsed.GetValue(follow), stop);
            }, index, follow, output);
    }

    private static CommandWithExamples Fetch(Terminal terminal)
    {
        var index = NewIndexOption();
        var directory = new Argument<string?>("DIR")
        {
            Description = "Gets a directory for each task (default: results/NAME)",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = Named(terminal, "fetch", "Download what a job's tasks wrote to $OUTPUT_DIR.", "lr results/",
            (parsed, cluster, name, stop) =>
            {
                var target = parsed.GetValue(directory) ?? Path.Combine("results", name);
                return new ResultFetcher(cluster, terminal).FetchAsync(name, target, IndexesOf(parsed, index), stop);
            }, index);
        command.Add(directory);
        return command;
    }

    private static CommandWithExamples Retry(Terminal terminal)
    {
        var detach = JobRunCommand.NewDetachOption();
        return Named(terminal, "retry", "Run the failed tasks of a job again, with the same image.", "lr",
            (parsed, cluster, name, stop) =>
                new JobLauncher(cluster, terminal).RetryAsync(name, parsed.GetValue(detach), stop), detach);
    }

    private static CommandWithExamples Named(
        Terminal terminal, string verb, string description, string example, JobAction action, params Option[] flags)
    {
        var name = new ObjectArgument<string>("NAME", "jobs") { Description = "The job's name" };
        var command = new CommandWithExamples(verb, description, $"controlplane job {verb} {example}") { name };
        foreach (var flag in flags) command.Add(flag);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            var job = parsed.GetValue(name)!;
            JobRequest.RequireName(job);
            using var cluster = options.Connect(parsed, terminal);
            return await action(parsed, cluster, job, stop);
        });
        return command;
    }

    private static Option<string?> NewIndexOption() =>
        new("--index") { HelpName = "INDEXES", Description = "Only these tasks, such as 17 or 0-9" };

    private static IndexSet? IndexesOf(ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) is { } text ? JobRequest.ParseIndexes(option.Name, text) : null;
}
