using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Resources;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Commands.Membership;

/// <summary>
/// <c>controlplane feature enable RELEASE</c>: enables the features of a release, except its version level and those
/// that an administrator has disabled.
/// </summary>
internal sealed class ReleaseSwitch(ProductRelease release, IReadOnlyList<ClusterFeature> features)
{
    /// <summary>The switch of each release, oldest first.</summary>
    public static IReadOnlyList<ReleaseSwitch> All { get; } =
    [
        .. ClusterFeature.All.GroupBy(feature => feature.Release)
            .OrderBy(group => group.Key.VersionLevel)
            .Select(group => new ReleaseSwitch(group.Key, [.. group.Where(feature => !feature.IsVersionLevel)])),
    ];

    public ProductRelease Release => release;

    /// <summary>Enables the features in one write, and prints the outcome and the check of each.</summary>
    public async Task EnableAsync(
        IResourceClient client, bool isDryRun, TerminalWriter output, CancellationToken cancellationToken)
    {
        var before = await client.RetryOnConflictAsync(ClusterFeature.Key, async stored =>
        {
            if (!isDryRun) await WriteAsync(client, stored, cancellationToken);
            return ClusterSettings.Of(stored?.As<ConfigMap>());
        }, cancellationToken);
        PrintFeatures(before, isDryRun, output);
        PrintNextSteps(before, output);
    }

    // An upgrade adds no keys, so a key that is not "true" is an administrator's opt-out.
    private IEnumerable<ClusterFeature> UnsetIn(ClusterSettings switches) =>
        features.Where(feature => !switches.IsSet(feature));

    private async Task WriteAsync(IResourceClient client, ResourceObject? stored, CancellationToken cancellationToken)
    {
        var switches = stored?.As<ConfigMap>();
        var data = new JsonObject();
        foreach (var feature in UnsetIn(ClusterSettings.Of(switches))) data[feature.Name] = "true";
        if (data.Count == 0) return;

        var key = ClusterFeature.Key;
        var metadata = new JsonObject { ["name"] = key.Name };
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = metadata,
            ["data"] = data,
        };
        if (switches is null)
        {
            await client.CreateAsync(
                key.Resource, key.Namespace, JsonBytes.Of(document), WriteQuery.Default, cancellationToken);
            return;
        }

        // The precondition protects an opt-out that was written after the read.
        metadata["resourceVersion"] = switches.Metadata.ResourceVersion;
        await client.MergePatchAsync(key, document, cancellationToken);
    }

    private void PrintFeatures(ClusterSettings before, bool isDryRun, TerminalWriter output)
    {
        var unset = UnsetIn(before).ToList();
        if (unset.Count > 0) output.WriteLine($"check: all agents run {release.Name} or later (kubectl get nodes)");
        foreach (var feature in features)
        {
            if (unset.Contains(feature))
            {
                PrintEnabled(feature, isDryRun, output);
            }
            else if (before.IsEnabled(feature))
            {
                output.WriteLine($"feature {feature.Name} is already enabled");
            }
            else
            {
                output.WriteLine($"feature {feature.Name} stays disabled, because an administrator disabled it; "
                    + $"to enable it, run: controlplane feature enable {feature.Name}");
            }
        }
    }

    /// <summary>Prints that a feature was or would be enabled, and what to check.</summary>
    public static void PrintEnabled(ClusterFeature feature, bool isDryRun, TerminalWriter output)
    {
        output.WriteLine($"feature {feature.Name} {(isDryRun ? "would be enabled" : "enabled")}");
        output.WriteLine($"  check: {feature.Check}");
    }

    private void PrintNextSteps(ClusterSettings switches, TerminalWriter output)
    {
        foreach (var earlier in All.TakeWhile(other => other != this).Where(other => other.UnsetIn(switches).Any()))
        {
            var name = earlier.Release.Name;
            output.WriteLine(
                $"features of {name} are still off; to enable them, run: controlplane feature enable {name}");
        }

        var level = ClusterFeature.All.FirstOrDefault(feature => feature.IsVersionLevel && feature.Release == release);
        if (level is null || switches.IsEnabled(level)) return;
        output.WriteLine("the version floor is unchanged; once you no longer need to roll back, run: "
            + $"controlplane feature enable {level.Name}");
    }
}
