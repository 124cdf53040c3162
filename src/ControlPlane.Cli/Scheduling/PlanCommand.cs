using System.CommandLine;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Scheduling;

/// <summary><c>controlplane plan</c>.</summary>
internal static class PlanCommand
{
    public static Command Create(Terminal terminal)
    {
        var files = new ManifestOptions();
        var output = new OutputOption();
        var command = new CommandWithExamples("plan",
            "Preview a manifest: where its pods would run, what they would preempt, and which would stay pending.", """
            controlplane plan -f web.yaml
            controlplane plan -f manifests/ -o json
            """)
        {
            files.Plain, files.Named, files.Recursive, output,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var manifests = await files.ReadAsync(parsed, terminal, cancellationToken);
            using var cluster = options.Connect(parsed, terminal);
            var plans = await ProgressIndicator.ShowAsync(
                terminal, "running the scheduler", PlanAsync(cluster, manifests, cancellationToken));
            if (parsed.GetValue(output) == "json") terminal.Out.WriteJson(PlanFormatter.ToJson(plans));
            else terminal.Out.WriteLines(plans.SelectMany(PlanFormatter.LinesOf));
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task<List<ObjectPlan>> PlanAsync(
        Cluster cluster, IReadOnlyList<ManifestItem> manifests, CancellationToken cancellationToken)
    {
        await using var dryRun = new DryRun(cluster.Client, cluster.Discovery.ServedAsync, cluster.Namespace)
        {
            IsNamespaceFixed = cluster.HasExplicitNamespace,
        };
        var admitted = new List<ResourceObject>();
        var ordered = await ApplyOrder.OfAsync(cluster.Client, manifests, cluster.Namespace, cancellationToken);
        foreach (var manifest in ordered)
        {
            // Admission fills in the defaults.
            if (await dryRun.ApplyAsync(manifest, cancellationToken) is { } applied) admitted.Add(applied.Object);
        }

        // The pods would repeat the warnings for their templates.
        cluster.Warnings.IsMuted = true;
        return await ManifestPlanner.PlanAsync(cluster.Client, dryRun, admitted, cancellationToken);
    }
}
