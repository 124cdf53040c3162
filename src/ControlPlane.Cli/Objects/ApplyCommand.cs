using System.CommandLine;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane apply</c>.</summary>
internal static class ApplyCommand
{
    public static Command Create(Terminal terminal)
    {
        var files = new ManifestOptions();
        var dryRun = new Option<bool>("--dry-run")
        {
            Description = "Validate on the server without persisting anything",
        };
        var follow = new Option<bool>("--follow")
        {
            Description = "Stream the progress of the applied objects until every Job has completed or failed",
        };
        var wait = new Option<bool>("--wait")
        {
            Description = "Wait until the applied objects are ready, or exit with 1 and the cause",
        };
        var timeout = new DurationOption("--timeout", "Time limit for --wait; 0s is none (default: 5m)");
        var shared = new ApplyOptions();
        var command =
            new CommandWithExamples("apply", "Create or update objects from manifest files.", """
            controlplane apply pi.yaml                    # one file
            controlplane apply -f manifests/              # every .yaml, .yml and .json in a directory
            controlplane apply -f pi.yaml --follow        # and watch the job run
            controlplane apply -f web.yaml --wait         # until it is ready
            controlplane apply -f pi.yaml --server-side   # fail if another manager owns a changed field
            controlplane apply -f manifests/ --prune --applyset shop   # and delete what the files no longer have
            cat pi.yaml | controlplane apply -n demo -f -
            """)
        {
            files.Plain, files.Named, files.Recursive, dryRun, follow, wait, timeout,
        };
        shared.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var settings = shared.Read(parsed);
            var waitTime = WaitTimeOf(parsed.GetValue(wait), parsed.GetValue(follow), timeout.Find(parsed));

            // Read the files first, so that their errors are reported even without a server.
            var manifests = await files.ReadAsync(parsed, terminal, cancellationToken);
            using var cluster = options.Connect(parsed, terminal);
            var (applied, failures) =
                await RunAsync(cluster, manifests, parsed.GetValue(dryRun), terminal, cancellationToken, settings);
            if (failures > 0) return ExitCode.Failed;
            if (parsed.GetValue(dryRun)) return ExitCode.Success;
            var objects = applied.Select(one => one.Object);
            if (waitTime is { } limit)
            {
                return await ApplyWaiter.RunAsync(cluster, terminal, objects, limit, cancellationToken);
            }

            if (!parsed.GetValue(follow)) return ExitCode.Success;
            return await JobFollower.RunAsync(
                cluster.Client, cluster.Logs, objects, terminal, untilComplete: true, cancellationToken);
        });
        return command;
    }

    // Returns null without --wait.
    private static TimeSpan? WaitTimeOf(bool waits, bool follows, TimeSpan? timeout)
    {
        if (waits && follows) throw new InputException("--wait also waits for Jobs, without their logs: drop --follow");
        if (!waits) return timeout is null ? null : throw new InputException("--timeout requires --wait");
        return timeout == TimeSpan.Zero ? Timeout.InfiniteTimeSpan : timeout ?? TimeSpan.FromMinutes(5);
    }

    /// <summary>Applies all manifests and prints one line for each. A failure does not stop the others.</summary>
    public static Task<(IReadOnlyList<Applied> Applied, int Failures)> RunAsync(
        Cluster cluster, IReadOnlyList<ManifestItem> manifests, bool isDryRun, Terminal terminal,
        CancellationToken cancellationToken, ApplySettings? settings = null)
    {
        var suffix = isDryRun ? " (server dry run)" : "";
        var run = new ApplyRun(cluster, terminal, settings ?? new(new ApplyMode()), isDryRun)
        {
            OnApplied = (manifest, applied) => terminal.Out.WriteLine(
                applied is null ? $"{manifest.Label} not checked: {DryRun.NotValidated}" : $"{applied}{suffix}"),
            OnPruned = item => terminal.Out.WriteLine($"{ObjectLabel.Of(item)} pruned{suffix}"),
        };
        return run.RunAsync(manifests, cancellationToken);
    }
}
