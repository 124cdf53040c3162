using System.CommandLine;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Jobs;

/// <summary><c>controlplane job run</c>.</summary>
internal sealed class JobRunCommand
{
    private readonly Argument<string[]> _words = new("COMMAND")
    {
        Description = "The program and its arguments, after --, or one quoted shell command",
        Arity = ArgumentArity.OneOrMore,
    };

    private readonly Option<string?> _name = Flag<string?>("--name", "NAME",
        "Name of the job (default: the directory's, with a suffix)");

    private readonly Option<int?> _gpus = Flag<int?>("--gpus", "N",
        "GPUs for each task");

    private readonly Option<string?> _gpuModel = Flag<string?>("--gpu-model", "MODEL",
        "Use only such GPUs, such as NVIDIA-H200");

    private readonly Option<string?> _cpus = Flag<string?>("--cpus", "AMOUNT",
        "CPUs for each task (default: 1)");

    private readonly Option<string?> _memory = Flag<string?>("--memory", "SIZE",
        "Memory request and limit of each task (default: 256Mi, and no limit)");

    private readonly Option<string?> _array = Flag<string?>("--array", "INDEXES",
        "Run one task for each index, such as 0-199, as $JOB_COMPLETION_INDEX");

    private readonly Option<int?> _parallel = Flag<int?>("--parallel", "N",
        "Run at most this many tasks of --array at once");

    private readonly Option<int?> _nodes = Flag<int?>("--nodes", "N",
        "Start one task on each of N nodes, together");

    private readonly Option<string[]> _env = Flag<string[]>("--env", "NAME=VALUE",
        "Set a variable. Repeatable");

    private readonly Option<string[]> _secret = Flag<string[]>("--secret", "NAME",
        "Set a Secret's keys as variables. Repeatable");

    private readonly Option<string[]> _volume = Flag<string[]>("--volume", "CLAIM:PATH[:ro]",
        "Mount a PersistentVolumeClaim. Repeatable");

    private readonly Option<string[]> _input = Flag<string[]>("--input", "JOB:PATH",
        "Mount another job's results, once it has succeeded. Repeatable");

    private readonly Option<bool> _resume =
        new("--resume") { Description = "Start a task that runs again with the files of its last run" };

    private readonly Option<bool> _endWithRankZero =
        new("--end-with-rank-0") { Description = "With --nodes: succeed, and stop the others, once task 0 succeeds" };

    private readonly Option<string[]> _port = Flag<string[]>("--port", "[LOCAL:]PORT",
        "Forward a port of 127.0.0.1 to the first task. Repeatable");

    private readonly Option<string?> _image = Flag<string?>("--image", "IMAGE|FILE",
        "Run this image, or image archive, instead of the directory");

    private readonly Option<string?> _from = Flag<string?>("--from", "IMAGE|FILE",
        "Base image (default: the official image of the project's language)");

    private readonly Option<string?> _registries = Flag<string?>("--registries", "REGISTRY=URL,…",
        "Mirrors and plain HTTP addresses of registries, as for `agent`");

    private readonly DurationOption _time = new("--time", "Time limit of each task (default: the queue's, or none)");
    private readonly DurationOption _grace = new("--grace", "Time between SIGTERM and SIGKILL (default: 30s)");

    private readonly DurationOption _lostAfter = new("--lost-after",
        "Start a task again once its node is unreachable for this long, or `never` (default: 5m, unless it can "
        + "write to a volume or resumes)");

    private readonly DurationOption _keep = new("--keep", "How long the job and its results stay at its end", "168h");
    private readonly DurationOption _timeout = new("--timeout", "Time limit for the build", "30m");
    private readonly Option<bool> _detach = NewDetachOption();
    private readonly Option<bool> _rebuild = new("--rebuild") { Description = "Install the packages again" };

    private readonly Option<bool> _interactive =
        new("--interactive", "-i") { Description = "Connect standard input to the command" };

    private readonly Option<bool> _tty = new("--tty", "-t") { Description = "Like -i, but with a terminal" };

    private readonly OutputOption _output = new(formats: ["yaml", "json"])
    {
        Description = "Push the image, but only print the objects: yaml or json",
    };

    public static Command Create(Terminal terminal) => new JobRunCommand().Build(terminal);

    public static Option<bool> NewDetachOption() => new("--detach") { Description = "Print the job's name, and exit" };

    private CommandWithExamples Build(Terminal terminal)
    {
        var command = new CommandWithExamples("run",
            "Build this directory, run a command in it, and return its exit code.", """
            controlplane job run --gpus 2 --time 4h -- python train.py
            controlplane job run --name lr --array 0-199 --detach -- python sweep.py
            controlplane job run --nodes 2 --gpus 8 -- torchrun train.py
            controlplane job run --gpus 1 --time 2h --port 8888 -it -- bash
            """)
        {
            _words, _name, _gpus, _gpuModel, _cpus, _memory, _time, _array, _parallel, _nodes, _env, _secret, _volume,
            _port, _input, _resume, _grace, _lostAfter, _endWithRankZero,
            _interactive, _tty, _detach, _keep, _image, _from, _rebuild, _registries, _timeout, _output,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            var request = RequestOf(parsed);
            request.Validate();
            if (parsed.GetValue(_tty) && OperatingSystem.IsWindows())
            {
                terminal.Error.WriteLine("warning: --tty has no effect on Windows, so the command gets no terminal; "
                    + "for one, use the Linux client in WSL");
            }

            using var cluster = options.Connect(parsed, terminal);
            return await new JobLauncher(cluster, terminal).RunAsync(request, stop);
        });
        return command;
    }

    private JobRequest RequestOf(ParseResult parsed) => new(Environment.CurrentDirectory, parsed.GetValue(_words)!)
    {
        Name = parsed.GetValue(_name),
        Gpus = parsed.GetValue(_gpus) ?? 0,
        GpuModel = parsed.GetValue(_gpuModel),
        Cpus = parsed.GetValue(_cpus) ?? "1",
        Memory = parsed.GetValue(_memory),
        Time = _time.Find(parsed),
        Grace = _grace.Find(parsed),
        LostAfter = parsed.GetValue(_lostAfter) == "never" ? Timeout.InfiniteTimeSpan : _lostAfter.Find(parsed),
        Resumes = parsed.GetValue(_resume),
        EndsWithRankZero = parsed.GetValue(_endWithRankZero),
        Inputs = [.. (parsed.GetValue(_input) ?? []).Select(JobInput.Parse)],
        Array = parsed.GetValue(_array),
        Parallel = parsed.GetValue(_parallel),
        Nodes = parsed.GetValue(_nodes) ?? 1,
        Variables = parsed.GetValue(_env) ?? [],
        Secrets = parsed.GetValue(_secret) ?? [],
        Volumes = [.. (parsed.GetValue(_volume) ?? []).Select(JobVolume.Parse)],
        Ports = [.. (parsed.GetValue(_port) ?? []).Select(JobPort.Parse)],
        IsInteractive = parsed.GetValue(_interactive) || parsed.GetValue(_tty),
        HasTty = parsed.GetValue(_tty) && AppRun.HasTty,
        IsDetached = parsed.GetValue(_detach),
        Keep = _keep.Get(parsed),
        Image = parsed.GetValue(_image),
        From = parsed.GetValue(_from),
        Rebuilds = parsed.GetValue(_rebuild),
        Registries = parsed.GetValue(_registries),
        BuildTimeout = _timeout.Get(parsed),
        OutputFormat = parsed.GetValue(_output),
    };

    private static Option<T> Flag<T>(string name, string placeholder, string help) =>
        new(name) { HelpName = placeholder, Description = help };
}
