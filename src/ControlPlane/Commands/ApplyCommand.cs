using System.CommandLine;
using ControlPlane.Api.Errors;
using ControlPlane.Following;
using ControlPlane.Terminals;

namespace ControlPlane.Commands;

/// <summary><c>controlplane apply</c>.</summary>
internal static class ApplyCommand
{
    public static Command Create(Terminal terminal)
    {
        var files = new Option<string[]>("--filename", "-f")
        {
            Description = "File, folder, or - for standard input; may be repeated",
            HelpName = "FILE|DIR|-",
            AllowMultipleArgumentsPerToken = false,
            DefaultValueFactory = _ => [],
        };
        var plain = new Argument<string[]>("files")
        {
            Description = "The same without -f",
            HelpName = "FILE|DIR",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var dryRun = new Option<bool>("--dry-run")
        {
            Description = "Let the server check everything and store nothing",
        };
        var follow = new Option<bool>("--follow")
        {
            Description = "Stay and show what the applied objects do, until every Job is complete or failed",
        };
        var command =
            new TaughtCommand("apply", "Creates or changes objects so that the cluster holds what the files say.", """
            controlplane apply pi.yaml                    # one file
            controlplane apply -f manifests/              # every .yaml, .yml and .json in a folder
            controlplane apply -f pi.yaml --follow        # and watch the job run
            cat pi.yaml | controlplane apply -n demo -f -
            """)
        {
            plain, files, dryRun, follow,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            // The files come first: what is wrong with them can be said without a server.
            string[] paths = [.. parsed.GetValue(files)!, .. parsed.GetValue(plain)!];
            if (paths.Length == 0)
            {
                throw new UsageException("say what to apply: a file, a folder, or - for standard input");
            }

            var manifests = await Manifests.ReadAsync(paths, terminal.In, cancellationToken);
            using var cluster = options.Connect(parsed, terminal);
            var (applied, failures) =
                await RunAsync(cluster, manifests, parsed.GetValue(dryRun), terminal, cancellationToken);
            if (failures > 0) return ExitCode.Failed;
            if (!parsed.GetValue(follow) || parsed.GetValue(dryRun)) return ExitCode.Done;
            return await FollowApplied.RunAsync(cluster.Client,
                cluster.Logs, applied.Select(one => one.Object), terminal, untilComplete: true, cancellationToken);
        });
        return command;
    }

    /// <summary>The order in which to apply: what others refer to comes first, and the rest keeps its order.</summary>
    public static IEnumerable<ManifestItem> Ordered(IEnumerable<ManifestItem> manifests) =>
        manifests.OrderBy(manifest => manifest.Kind.Kind switch
        {
            "Namespace" or "CustomResourceDefinition" => 0,
            "PriorityClass" or "RuntimeClass" or "StorageClass" or "LimitRange" => 1,
            "ServiceAccount" or "Secret" or "ConfigMap" => 1,
            "Workload" => 2,
            "CompositePodGroup" => 3,
            "PodGroup" => 4,
            _ => 5,
        });

    /// <summary>Applies all, prints a line each; one refusal does not keep the others back.</summary>
    public static async Task<(IReadOnlyList<Applied> Applied, int Failures)> RunAsync(
        Cluster cluster, IReadOnlyList<ManifestItem> manifests,
            bool isDryRun, Terminal terminal, CancellationToken cancellationToken)
    {
        var applier = new Applier(cluster.Client, cluster.Discovery, cluster.Namespace, isDryRun)
        {
            IsNamespaceFixed = cluster.HasExplicitNamespace,
        };
        var done = new List<Applied>();
        var failures = 0;
        foreach (var manifest in Ordered(manifests))
        {
            try
            {
                var applied = await SlowWork.ShowAsync(
                    terminal, $"applying {manifest.Place}", applier.ApplyAsync(manifest, cancellationToken));
                terminal.Out.WriteLine(isDryRun ? $"{applied} (server dry run)" : applied.ToString());
                done.Add(applied);
            }
            catch (ApiException refusal)
            {
                terminal.Error.WriteLine(ErrorText.Of(refusal.Status));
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
