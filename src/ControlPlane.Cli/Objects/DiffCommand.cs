using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane diff</c>.</summary>
internal static class DiffCommand
{
    // The exit codes of diff(1) and kubectl diff.
    private const int Differs = 1, Trouble = 2;

    public static Command Create(Terminal terminal)
    {
        var files = new ManifestOptions();
        var shared = new ApplyOptions();
        var command = new CommandWithExamples(
            "diff", "Show what apply would change. Exits with 1 if there are changes, and with 2 after an error.", """
            controlplane diff -f manifests/
            controlplane diff -f manifests/ --prune --applyset shop   # and what it would delete
            """)
        {
            files.Plain, files.Named, files.Recursive,
        };
        shared.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var settings = shared.Read(parsed);
            try
            {
                var manifests = await files.ReadAsync(parsed, terminal, cancellationToken);
                using var cluster = options.Connect(parsed, terminal);
                return await RunAsync(cluster, terminal, settings, manifests, cancellationToken);
            }
            catch (ApiException rejection)
            {
                terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                return Trouble;
            }
            catch (Exception failure) when (failure is UserException or KubeConfigException or ManifestException
                or IOException or UnauthorizedAccessException or HttpRequestException)
            {
                terminal.Error.WriteLine(ErrorFormatter.Of(failure));
                return Trouble;
            }
        });
        return command;
    }

    private static async Task<int> RunAsync(Cluster cluster, Terminal terminal, ApplySettings settings,
        IReadOnlyList<ManifestItem> manifests, CancellationToken cancellationToken)
    {
        var differs = false;
        var run = new ApplyRun(cluster, terminal, settings, isDryRun: true)
        {
            OnApplied = Compare,
            OnPruned = item => Print($"{ObjectLabel.Of(item)} would be pruned", []),
        };
        var (_, failures) = await run.RunAsync(manifests, cancellationToken);
        if (failures > 0) return Trouble;
        return differs ? Differs : ExitCode.Success;

        void Compare(ManifestItem manifest, Applied? applied)
        {
            if (applied is null)
            {
                var body = (JsonObject)manifest.Body.DeepClone();
                Print($"{manifest.Label} would be applied; {DryRun.NotValidated}", ObjectDiff.Between(null, body));
                return;
            }

            var lines = ObjectDiff.Between(applied.Before?.ToDocument(), applied.Object.ToDocument());
            var outcome = applied.Before is null ? "created" : "configured";
            if (lines.Length > 0) Print($"{ObjectLabel.Of(applied.Object)} would be {outcome}", lines);
        }

        void Print(string heading, string[] lines)
        {
            differs = true;
            terminal.Out.WriteLine(heading);
            terminal.Out.WriteLines(lines);
        }
    }
}
