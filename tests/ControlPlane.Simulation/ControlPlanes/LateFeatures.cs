using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>The features that are off at first, as after an upgrade, and are enabled during the faults.</summary>
internal sealed record LateFeatures(IReadOnlyList<ClusterFeature> Features, TimeSpan Delay)
{
    public static LateFeatures None { get; } = new([], TimeSpan.Zero);

    /// <summary>Half of the seeds are new clusters. The others lack the newest releases' features, or any.</summary>
    public static LateFeatures Generate(ulong seed, TimeSpan faultDuration)
    {
        // A sequence of its own, so that a new feature does not change the seed's plan.
        var random = new SeededRandom(~seed);
        if (random.NextBool(0.5)) return None;
        var delay = faultDuration * (0.2 + 0.6 * random.Fraction());
        var firstLevel = random.Pick(ClusterFeature.All).Release.VersionLevel;
        var features = random.NextBool(0.5)
            ? ClusterFeature.All.Where(feature => feature.Release.VersionLevel >= firstLevel)
            : ClusterFeature.All.Where(_ => random.NextBool(0.5));
        return new([.. features], delay);
    }

    /// <summary>Removes the switches, which an upgrade does not add. Call it before the controllers start.</summary>
    public Task RemoveAsync(IResourceClient api) => Features.Count == 0 ? Task.CompletedTask : SetAsync(api, null);

    public async Task EnableLaterAsync(IResourceClient api, SimulatedTime time, Action<string> log)
    {
        if (Features.Count == 0) return;
        await time.PauseAsync(Delay, CancellationToken.None);
        var pods = await api.ListAsync<Pod>(ListQuery.All, default);
        var nodes = await api.ListAsync<Node>(ListQuery.All, default);
        RequireNoEffect(ClusterFeature.Reclaim, pods.Exists(pod => Reclaiming.IsRevocable(pod)));
        RequireNoEffect(ClusterFeature.JobReclaim, pods.Exists(pod => Reclaiming.WasReclaimed(pod)));
        RequireNoEffect(
            ClusterFeature.EarlyReplacement, nodes.Exists(node => EarlyReplacement.SilenceOf(node) is not null));
        log("the remaining features are enabled");
        await SetAsync(api, "true");
    }

    public override string ToString() =>
        $"off for {Delay.TotalSeconds:F0} s: {string.Join(' ', Features.Select(feature => feature.Name))}";

    private void RequireNoEffect(ClusterFeature feature, bool hasEffect) => Guarantee.That(
        !hasEffect || !Features.Contains(feature), feature, static off => $"{off.Name} acts although it is off");

    private async Task SetAsync(IResourceClient api, string? value)
    {
        var data = new JsonObject();
        foreach (var feature in Features) data[feature.Name] = value;
        await api.MergePatchAsync(ClusterFeature.Key, new JsonObject { ["data"] = data }, default);
    }
}
