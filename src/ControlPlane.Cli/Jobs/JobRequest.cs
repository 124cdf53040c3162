using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Cli.Jobs;

/// <summary>The command line of <c>job run</c>. Amounts are for one task.</summary>
/// <param name="Directory">An absolute path without a trailing separator.</param>
internal sealed record JobRequest(string Directory, IReadOnlyList<string> Command)
{
    // The skipped indexes of any retry then fit into an annotation.
    private const int TasksMax = 10_000;

    public string? Name { get; init; }

    public string? Image { get; init; }

    public string? From { get; init; }

    public string? Registries { get; init; }

    public bool Rebuilds { get; init; }

    public TimeSpan BuildTimeout { get; init; } = TimeSpan.FromMinutes(30);

    public int Gpus { get; init; }

    /// <summary>The name of a model, as <c>nvidia-smi</c> or the node's label has it. Null for any.</summary>
    public string? GpuModel { get; init; }

    public string Cpus { get; init; } = "1";

    public string? Memory { get; init; }

    public TimeSpan? Time { get; init; }

    public TimeSpan Keep { get; init; } = TimeSpan.FromDays(7);

    /// <summary>Between SIGTERM and SIGKILL. Null for the default of pods.</summary>
    public TimeSpan? Grace { get; init; }

    /// <summary>Null for the cluster's default, and infinite for never.</summary>
    public TimeSpan? LostAfter { get; init; }

    public bool Resumes { get; init; }

    public bool EndsWithRankZero { get; init; }

    public IReadOnlyList<JobInput> Inputs { get; init; } = [];

    public string? Array { get; init; }

    public int? Parallel { get; init; }

    public int Nodes { get; init; } = 1;

    /// <summary><c>NAME=VALUE</c>.</summary>
    public IReadOnlyList<string> Variables { get; init; } = [];

    public IReadOnlyList<string> Secrets { get; init; } = [];

    public IReadOnlyList<JobVolume> Volumes { get; init; } = [];

    public IReadOnlyList<JobPort> Ports { get; init; } = [];

    public bool IsInteractive { get; init; }

    public bool HasTty { get; init; }

    public bool IsDetached { get; init; }

    /// <summary><c>yaml</c> or <c>json</c> to print the objects instead of creating them.</summary>
    public string? OutputFormat { get; init; }

    public IndexSet Indexes => Array is null ? IndexSet.Below(Nodes) : ParseIndexes("--array", Array);

    public static IndexSet ParseIndexes(string flag, string text)
    {
        if (!IndexSet.TryParse(text, int.MaxValue, out var indexes) || indexes.Count is 0 or > TasksMax
            || indexes.Items.Last() >= SubmittedJob.IndexesMax || text.Contains($"{int.MaxValue}"))
        {
            throw new InputException($"{flag}: \"{text}\" is invalid; write up to {TasksMax} indexes below "
                + $"{SubmittedJob.IndexesMax}, such as 0-199 or 1,5-8");
        }

        return indexes;
    }

    public static void RequireName(string name) =>
        Require(AppName.IsValid(name), $"the job's name \"{name}\" must have {AppName.Rule}");

    public static void RequireLimits(TimeSpan? time, string? memory)
    {
        Require(memory is null || (Quantity.TryParse(memory, out var size) && size.Value >= 4 << 20),
            $"--memory: \"{memory}\" is invalid; write at least 4Mi, such as 16Gi");
        Require(time is null or { TotalSeconds: >= 1, TotalDays: <= 365 }, "--time must be from 1s to a year");
    }

    /// <exception cref="InputException">A flag is invalid, or excludes another.</exception>
    public void Validate()
    {
        if (Name is not null) RequireName(Name);
        var hasCommand = Command.Count > 0 && !string.IsNullOrWhiteSpace(Command[0]);
        Require(hasCommand, "the command is missing; write it after --, such as -- python train.py");
        Require(Image is null || (From is null && !Rebuilds), "--image builds nothing; remove --from and --rebuild");
        Require(Gpus >= 0, $"--gpus: {Gpus} is invalid; must be 0 or more");
        Require(GpuModel is null || Gpus > 0, "--gpu-model requires --gpus");
        Require(GpuModel is null || GpuUse.ProductOf(GpuModel).Length > 0,
            $"--gpu-model: \"{GpuModel}\" is invalid; write a name such as NVIDIA-H200");
        Require(Nodes is >= 1 and <= TasksMax, $"--nodes: {Nodes} is invalid; must be from 1 to {TasksMax}");
        Require(Parallel is null or > 0, $"--parallel: {Parallel} is invalid; must be 1 or more");
        Require(Parallel is null || Array is not null, "--parallel requires --array");
        Require(Array is null || Nodes == 1, "--array and --nodes exclude each other; run one job for each item");
        Require(Quantity.TryParse(Cpus, out var cpus) && cpus > Quantity.Zero,
            $"--cpus: \"{Cpus}\" is invalid; write an amount such as 4 or 500m");
        RequireLimits(Time, Memory);
        Require(Grace is null or { TotalSeconds: >= 0, TotalHours: <= 24 }, "--grace must be from 0s to 24h");
        Require(LostAfter is null or { TotalSeconds: >= 0, TotalDays: <= 365 } || LostAfter == Timeout.InfiniteTimeSpan,
            "--lost-after must be from 0s to a year, or never");
        Require(!EndsWithRankZero || Nodes > 1, "--end-with-rank-0 requires --nodes 2 or more");
        Require(Keep.TotalSeconds is >= 60 and <= JobMarkers.KeepSecondsMax, "--keep must be from 1m to 720h");
        Require(BuildTimeout > TimeSpan.Zero, "--timeout must be positive, such as 1h");
        foreach (var variable in Variables)
        {
            Require(variable.IndexOf('=') > 0, $"--env: \"{variable}\" is invalid; write NAME=VALUE");
        }

        var isSingle = Indexes.Count == 1;
        Require(isSingle || !IsInteractive, "--interactive needs a single task; remove --array and --nodes");
        Require(isSingle || Array is null || Ports.Count == 0, "--port cannot reach all of an --array; remove one");
        var needsClient = IsInteractive || Ports.Count > 0;
        Require(!needsClient || (!IsDetached && OutputFormat is null),
            "--interactive and --port need this command to keep running; remove --detach and --output");
    }

    private static void Require(bool holds, string problem)
    {
        if (!holds) throw new InputException(problem);
    }
}

internal sealed record JobVolume(string Claim, string Path, bool IsReadOnly)
{
    public static JobVolume Parse(string text) => text.Split(':') switch
    {
        [[_, ..] claim, ['/', _, ..] path] => new(claim, path, IsReadOnly: false),
        [[_, ..] claim, ['/', _, ..] path, "ro"] => new(claim, path, IsReadOnly: true),
        _ => throw new InputException($"--volume: \"{text}\" is invalid; write CLAIM:/PATH or CLAIM:/PATH:ro"),
    };
}

/// <summary>Another job, whose results a task finds under a path.</summary>
internal sealed record JobInput(string Job, string Path)
{
    public static JobInput Parse(string text) =>
        text.Split(':', 2) is [var job, ['/', _, ..] path] && AppName.IsValid(job) ? new(job, path)
            : throw new InputException($"--input: \"{text}\" is invalid; write JOB:/PATH, such as train:/model");
}

/// <summary>What <c>job retry</c> changes. Null keeps a value.</summary>
internal sealed record RetryLimits(TimeSpan? Time = null, string? Memory = null);

/// <param name="Local">0 for any free port.</param>
internal sealed record JobPort(int Local, int Remote)
{
    public static JobPort Parse(string text)
    {
        var parts = text.Split(':', 2);
        return ushort.TryParse(parts[0], out var local) && ushort.TryParse(parts[^1], out var remote) && remote > 0
            ? new(local, remote)
            : throw new InputException($"--port: \"{text}\" is invalid; write PORT or LOCAL:PORT, such as 8888");
    }
}
