using System.CommandLine;
using ControlPlane.Api.Errors;
using ControlPlane.Applying;
using ControlPlane.Cli;
using ControlPlane.Cli.Follow;
using ControlPlane.Platform;

namespace ControlPlane.Commands.Objects;

/// <summary><c>controlplane apply</c>.</summary>
internal static class ApplyCommand
{
    public static Command Create(Terminal terminal)
    {
        var files = FilesOption();
        var plain = new Argument<string[]>("files")
        {
            Description = "Files or directories, as with -f",
            HelpName = "FILE|DIR",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var dryRun = new Option<bool>("--dry-run")
        {
            Description = "Validate on the server without persisting anything",
        };
        var follow = new Option<bool>("--follow")
        {
            Description = "Stream the progress of the applied objects until every Job has completed or failed",
        };
        var serverSide = new Option<bool>("--server-side")
        {
            Description = "Merge on the server, which tracks the owner of each field and reports conflicts",
        };
        var force = new Option<bool>("--force-conflicts")
        {
            Description = "With --server-side, take over fields that other managers own",
        };
        var manager = FieldManagerOption();
        var command =
            new CommandWithExamples("apply", "Create or update objects from manifest files.", """
            controlplane apply pi.yaml                    # one file
            controlplane apply -f manifests/              # every .yaml, .yml and .json in a directory
            controlplane apply -f pi.yaml --follow        # and watch the job run
            controlplane apply -f pi.yaml --server-side   # fail if another manager owns a changed field
            cat pi.yaml | controlplane apply -n demo -f -
            """)
        {
            plain, files, dryRun, follow, serverSide, force, manager,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            // Read the files first, so that their errors are reported even without a server.
            string[] paths = [.. parsed.GetValue(files)!, .. parsed.GetValue(plain)!];
            if (paths.Length == 0)
            {
                throw new InputException("nothing to apply: specify a file, a directory, or - for standard input");
            }

            var mode = new ApplyMode(parsed.GetValue(serverSide), parsed.GetValue(force), parsed.GetValue(manager));
            if (mode is { ForceConflicts: true, IsServerSide: false })
            {
                throw new InputException("--force-conflicts applies only to server-side apply: add --server-side");
            }

            var manifests = await Manifests.ReadAsync(paths, terminal.In, cancellationToken);
            using var cluster = options.Connect(parsed, terminal);
            var (applied, failures) =
                await RunAsync(cluster, manifests, parsed.GetValue(dryRun), terminal, cancellationToken, mode);
            if (failures > 0) return ExitCode.Failed;
            if (!parsed.GetValue(follow) || parsed.GetValue(dryRun)) return ExitCode.Success;
            return await JobFollower.RunAsync(cluster.Client,
                cluster.Logs, applied.Select(one => one.Object), terminal, untilComplete: true, cancellationToken);
        });
        return command;
    }

    private static Option<string[]> FilesOption() => new("--filename", "-f")
    {
        Description = "File, directory, or - for standard input; can be repeated",
        HelpName = "FILE|DIR|-",
        AllowMultipleArgumentsPerToken = false,
        DefaultValueFactory = _ => [],
    };

    private static Option<string?> FieldManagerOption() => new("--field-manager")
    {
        Description = "The name under which the applied fields are owned; by default the name that kubectl uses",
        HelpName = "NAME",
    };

    /// <summary>Applies all manifests and prints one line for each. A failure does not stop the others.</summary>
    public static async Task<(IReadOnlyList<Applied> Applied, int Failures)> RunAsync(
        Cluster cluster, IReadOnlyList<ManifestItem> manifests,
            bool isDryRun, Terminal terminal, CancellationToken cancellationToken, ApplyMode? mode = null)
    {
        var applier = new Applier(cluster.Client, cluster.Discovery.ServedAsync, cluster.Namespace, isDryRun)
        {
            IsNamespaceFixed = cluster.HasExplicitNamespace,
            Mode = mode ?? new(),
        };
        var done = new List<Applied>();
        var failures = 0;
        foreach (var manifest in Manifests.Ordered(manifests))
        {
            try
            {
                var applied = await ProgressIndicator.ShowAsync(
                    terminal, $"applying {manifest.Location}", applier.ApplyAsync(manifest, cancellationToken));
                terminal.Out.WriteLine(isDryRun ? $"{applied} (server dry run)" : applied.ToString());
                done.Add(applied);
            }
            catch (ApiException rejection)
            {
                terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                failures++;
            }
            catch (Client.Yaml.ManifestException broken)
            {
                terminal.Error.WriteLine($"error: {broken.Message}");
                failures++;
            }
        }

        return (done, failures);
    }
}
