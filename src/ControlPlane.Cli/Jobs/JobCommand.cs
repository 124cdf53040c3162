using System.CommandLine;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Jobs;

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
        Ending(terminal, "cancel", "Stop jobs. Their logs and results stay.",
            (launcher, name, stop) => launcher.CancelAsync(name, stop)),
        Ending(terminal, "delete", "Delete finished jobs and their results.",
            (launcher, name, stop) => launcher.DeleteAsync(name, stop)),
    };

    private static CommandWithExamples List(Terminal terminal)
    {
        var command = new CommandWithExamples(
            "list", "List the namespace's jobs, why they wait, and what is free.", "controlplane job list");
        var json = JsonOutput.AddTo(command);
        var wide = new Option<bool>("--wide") { Description = "Add each job's duration, nodes and command" };
        var last = new Option<int?>("--last") { HelpName = "N", Description = "Only the newest N jobs" };
        command.Add(wide);
        command.Add(last);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            var listing = new JobListing(json.IsWanted(parsed), parsed.GetValue(wide), parsed.GetValue(last));
            if (listing.LastCount < 1) throw new InputException($"--last: {listing.LastCount} must be 1 or more");
            using var cluster = options.Connect(parsed, terminal);
            return await JobTable.PrintAsync(cluster, terminal, listing, stop);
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
        var command = Named(terminal, "fetch", "Download the files that a job's tasks have written.", "lr results/",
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
        var time = new DurationOption("--time", "Another time limit for each task");
        var memory = new Option<string?>("--memory") { HelpName = "SIZE", Description = "Another limit of memory" };
        return Named(terminal, "retry", "Run the failed tasks of a job again, with the same image.", "lr",
            (parsed, cluster, name, stop) =>
            {
                var limits = new RetryLimits(time.Find(parsed), parsed.GetValue(memory));
                JobRequest.RequireLimits(limits.Time, limits.Memory);
                return new JobLauncher(cluster, terminal).RetryAsync(name, limits, parsed.GetValue(detach), stop);
            }, detach, time, memory);
    }

    private static CommandWithExamples Ending(
        Terminal terminal, string verb, string description, Func<JobLauncher, string, CancellationToken, Task> end)
    {
        var confirmation = new Confirmation(terminal);
        if (verb == "cancel") confirmation.Option.Description = "Do not ask on a terminal about another user's job";
        var others = new ObjectArgument<string[]>("MORE", "jobs")
        {
            Description = "Further jobs",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var command = Named(terminal, verb, description, "lr", async (parsed, cluster, name, stop) =>
        {
            var launcher = new JobLauncher(cluster, terminal)
            {
                ConfirmAsync = consequence => confirmation.AskAsync(parsed, consequence, stop),
            };
            string[] names = [name, .. parsed.GetValue(others) ?? []];
            foreach (var one in names) JobRequest.RequireName(one);
            foreach (var one in names.Distinct()) await end(launcher, one, stop);
            return ExitCode.Success;
        }, confirmation.Option);
        command.Add(others);
        return command;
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
