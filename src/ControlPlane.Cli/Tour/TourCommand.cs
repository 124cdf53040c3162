using System.CommandLine;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Tour;

/// <summary><c>controlplane tour</c>: shows sharing and failover on a temporary cluster.</summary>
internal static class TourCommand
{
    public static Command Create(Terminal terminal)
    {
        var keep = new Option<bool>("--keep") { Description = "Keep the cluster, with its dashboard, until Ctrl-C" };
        var timeout = new DurationOption("--timeout", "Time limit for each step", byDefault: "3m");
        var command = new CommandWithExamples(
            "tour", "Start a temporary cluster, share it between teams, lose a node and kill the leader.", """
            controlplane tour
            controlplane tour --keep
            """) { keep, timeout };
        command.SetAction(async (parsed, stop) =>
        {
            var limit = timeout.Get(parsed);
            if (limit < TimeSpan.FromSeconds(1) || limit > TimeSpan.FromHours(24))
            {
                throw new InputException($"--timeout: \"{parsed.GetValue(timeout)}\" is invalid; write 1s to 24h");
            }

            var directory = Directory.CreateTempSubdirectory("controlplane-tour-").FullName;
            var hasFailed = false;
            try
            {
                await RunAsync(directory, terminal.Out, limit, parsed.GetValue(keep), stop);
                return ExitCode.Success;
            }
            catch (Exception) when (!stop.IsCancellationRequested)
            {
                hasFailed = true;
                terminal.Error.WriteLine($"The cluster is stopped. Its log and data are in {directory}");
                throw;
            }
            finally
            {
                if (!hasFailed) Directory.Delete(directory, recursive: true);
            }
        });
        return command;
    }

    private static async Task RunAsync(
        string directory, TerminalWriter output, TimeSpan timeout, bool isKept, CancellationToken stop)
    {
        await using var log = new StreamWriter(Path.Combine(directory, "cluster.log")) { AutoFlush = true };
        await using var cluster = new TourCluster(directory, TextWriter.Synchronized(log)) { HasDashboard = isKept };
        using var api = new TourApi(cluster.Config);
        var steps = new TourSteps(cluster, api, output, timeout);
        await steps.RunAsync(stop);
        if (!isKept)
        {
            output.WriteLine("The tour is complete. With --keep, its cluster and dashboard stay up.");
            output.WriteLine("For your own manifests and apps, start `controlplane dev`.");
            return;
        }

        await steps.HandOverAsync(stop);
        await Task.Delay(Timeout.InfiniteTimeSpan, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
