using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>
/// A cluster's address ranges. Servers and agents read them from the ConfigMap <c>kube-system/cluster-network</c>, and
/// use <see cref="Default"/> if it does not exist.
/// </summary>
/// <param name="Pods">The ranges from which node CIDRs are allocated, in order.</param>
/// <param name="NodePrefixLength">The prefix length of each node's <c>spec.podCIDR</c>.</param>
/// <param name="Services">The primary range of cluster IPs. ServiceCIDR objects add more.</param>
public sealed record ClusterRanges(ImmutableArray<Ipv4Range> Pods, int NodePrefixLength, Ipv4Range Services)
{
    public const string ConfigMapNamespace = "kube-system";

    public const string ConfigMapName = "cluster-network";

    /// <summary>The warning and event message for a node that cannot be allocated a pod CIDR.</summary>
    internal const string NoRangeMessage = "no pod range is free, so the pods of this node wait: " + ExhaustedRemedy;

    internal const string ExhaustedRemedy = "delete nodes that are gone, or add a range to the servers' --cluster-cidr";

    /// <summary>The resource whose objects add ranges of cluster IPs.</summary>
    public static ResourceDescriptor ServiceCidrs => ResourceFacts.Of("networking.k8s.io", "v1", "servicecidrs");

    public static ClusterRanges Default { get; } = new(
        [Ipv4Range.TryParse(ClusterNetwork.Pods)!.Value], ClusterNetwork.NodePrefixLength,
        Ipv4Range.TryParse(ClusterNetwork.Services)!.Value);

    /// <summary>
    /// The cluster IP of the <c>kubernetes</c> Service, which is the first host address in <see cref="Services"/>.
    /// </summary>
    public string ApiAddress => Ipv4Range.AddressOf(Services.First + 1);

    /// <summary>Parses the ConfigMap's <c>data</c>. Missing keys use their defaults.</summary>
    /// <exception cref="FormatException">A setting is invalid. The message names it.</exception>
    public static ClusterRanges Read(JsonObject? data) => Default.With(
        data.Text("cluster-cidr"), data.Text("node-cidr-mask-size"), data.Text("service-cluster-ip-range"));

    /// <summary>
    /// Returns a copy with the given settings, in flag syntax. A null or empty value leaves a setting unchanged.
    /// </summary>
    /// <exception cref="FormatException">A setting is invalid. The message names it.</exception>
    public ClusterRanges With(string? clusterCidr, string? nodeMaskSize, string? serviceRange)
    {
        var size = NodePrefixLength;
        if (nodeMaskSize is { Length: > 0 }
            && !(int.TryParse(nodeMaskSize, CultureInfo.InvariantCulture, out size) && size is >= 20 and <= 28))
        {
            throw new FormatException($"node-cidr-mask-size {nodeMaskSize}: give a number from 20 to 28");
        }

        var ranges = new ClusterRanges(
            string.IsNullOrEmpty(clusterCidr) ? Pods
                : [.. clusterCidr.Split(',').Select(text => Parse("cluster-cidr", text, size)).Distinct()],
            size, string.IsNullOrEmpty(serviceRange) ? Services : Parse("service-cluster-ip-range", serviceRange, 28));
        foreach (var (index, range) in ranges.Pods.Index())
        {
            foreach (var other in ranges.Pods.Take(index).Append(ranges.Services).Where(range.Overlaps))
            {
                throw new FormatException($"cluster-cidr {range} overlaps {other}: give separate ranges to "
                    + "cluster-cidr and service-cluster-ip-range");
            }
        }

        return ranges;
    }

    /// <summary>Returns the ConfigMap's <c>data</c> for these ranges.</summary>
    public JsonObject ToData() => new()
    {
        ["cluster-cidr"] = string.Join(',', Pods),
        ["node-cidr-mask-size"] = NodePrefixLength.ToString(CultureInfo.InvariantCulture),
        ["service-cluster-ip-range"] = Services.ToString(),
    };

    /// <summary>Returns whether a CIDR could have been allocated to a node from these ranges.</summary>
    public bool IsNodeRange(string? podCidr) =>
        Ipv4Range.TryParse(podCidr) is { } range && range.PrefixLength == NodePrefixLength && Pods.Any(range.Overlaps);

    public bool Equals(ClusterRanges? other) => other is not null && Pods.SequenceEqual(other.Pods)
        && (NodePrefixLength, Services) == (other.NodePrefixLength, other.Services);

    public override int GetHashCode() => HashCode.Combine(NodePrefixLength, Services);

    private static Ipv4Range Parse(string setting, string text, int prefixLengthMax) =>
        Ipv4Range.TryParse(text.Trim()) is { PrefixLength: >= 8 } range && range.PrefixLength <= prefixLengthMax ? range
            : throw new FormatException($"{setting} {text}: give an IPv4 network with a prefix length from 8 to "
                + $"{prefixLengthMax}, such as 10.128.0.0/12");
}
