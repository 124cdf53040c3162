using System.ComponentModel;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>
/// The ranges in which <c>spec.externalIPs</c> are routed. There are none by default, because a Service could otherwise
/// take the traffic of all pods to any address (CVE-2020-8554).
/// </summary>
/// <param name="Setting">CIDRs separated by commas. Invalid ones allow nothing.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ExternalIpRanges(string Setting)
{
    /// <summary>The key in the ConfigMap <see cref="ClusterFeature.Key"/>, which agents watch.</summary>
    public const string Key = ClusterSettings.ExternalIpRangesKey;

    public static ExternalIpRanges Of(ConfigMap? switches) => Of(new ClusterSettings(switches?.Data));

    internal static ExternalIpRanges Of(ClusterSettings settings) => new(settings.ExternalIpCidrs);

    /// <summary>Returns the addresses that are in one of the ranges.</summary>
    public IEnumerable<string> Allowed(IEnumerable<string> addresses)
    {
        var ranges = Setting.Split(',', StringSplitOptions.TrimEntries).Select(Ipv4Range.TryParse).OfType<Ipv4Range>()
            .ToList();
        return addresses.Where(text => Ipv4Range.TryParse($"{text}/32") is { } own && ranges.Exists(own.Overlaps));
    }
}
