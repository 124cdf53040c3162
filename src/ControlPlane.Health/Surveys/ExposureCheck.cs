using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Client;

namespace ControlPlane.Health.Surveys;

/// <summary>
/// Lists what an upgraded cluster exposes until a feature is enabled. A feature that an administrator has disabled by
/// name draws no warning.
/// </summary>
internal static class ExposureCheck
{
    public static Task<List<Finding>> RunAsync(IResourceClient client, CancellationToken cancellationToken) =>
        ObjectReads.RunAsync(stop => ReadAsync(client, stop),
            error => [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Network)], cancellationToken);

    public static IEnumerable<Finding> OfPodNetwork(ClusterSettings settings)
    {
        if (!settings.IsSet(ClusterFeature.UnprivilegedPorts))
        {
            yield return Warn(ClusterFeature.UnprivilegedPorts, "check that no pod mounts NFS itself",
                "any pod can connect from its node's address and a port below 1024, which NFS exports trust");
        }
    }

    private static async Task<List<Finding>> ReadAsync(IResourceClient client, CancellationToken stop)
    {
        var settings = await client.GetSettingsAsync(stop);
        var findings = OfPodNetwork(settings).ToList();
        return findings;
    }

    private static Finding Warn(ClusterFeature feature, string preparation, string problem) => new(
        DoctorCheck.Network, IsError: false, problem,
        $"{preparation}; once all hosts run {feature.Release.Name}, run: controlplane feature enable {feature.Name}");
}
