using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Api.Kinds.ConfigMaps;

/// <summary>
/// The feature switches and network settings in the ConfigMap <see cref="ClusterFeature.Key"/>. No other type reads its
/// data. Immutable.
/// </summary>
internal sealed class ClusterSettings
{
    public const string FloatingAddressKey = "floating-address";
    public const string ExternalIpRangesKey = "external-ip-ranges";

    // Caches keep one view for each revision of an object, so each revision is parsed once.
    private static readonly ConditionalWeakTable<ConfigMap, ClusterSettings> Parsed = [];

    private readonly Dictionary<string, bool> _switches = [];

    /// <param name="data">Unknown keys are ignored, because a later release may have written them.</param>
    public ClusterSettings(IReadOnlyDictionary<string, string>? data)
    {
        data ??= ImmutableDictionary<string, string>.Empty;
        foreach (var (key, value) in data) _switches[key] = value == "true";
        foreach (var feature in ClusterFeature.All)
        {
            if (!feature.IsVersionLevel || !_switches.GetValueOrDefault(feature.Name)) continue;
            HighestVersionLevel = Math.Max(HighestVersionLevel, feature.Release.VersionLevel);
        }

        var floating = data.GetValueOrDefault(FloatingAddressKey);
        FloatingAddress = floating is "" or "none" ? null : floating;
        PodEncryptionMode = data.GetValueOrDefault(PodEncryption.Setting);
        ExternalIpCidrs = data.GetValueOrDefault(ExternalIpRangesKey) ?? "";
    }

    /// <summary>The settings of a cluster without the ConfigMap, in which everything is off.</summary>
    public static ClusterSettings Absent { get; } = new(null);

    public bool Exists => this != Absent;

    /// <summary>The highest version level whose switch is on, or 0.</summary>
    public int HighestVersionLevel { get; }

    /// <summary>Null if there is none. It is not validated, and may be any string.</summary>
    public string? FloatingAddress { get; }

    /// <summary>Null if no administrator has chosen one.</summary>
    public string? PodEncryptionMode { get; }

    /// <summary>An unknown mode counts as on, so that a typo never sends plain text.</summary>
    public bool EncryptsPodTraffic => PodEncryptionMode is not (null or "" or PodEncryption.None);

    /// <summary>The ranges in which external IPs are routed, separated by commas.</summary>
    public string ExternalIpCidrs { get; }

    /// <param name="stored">Null if it does not exist. Its data must not change afterward.</param>
    public static ClusterSettings Of(ConfigMap? stored) =>
        stored is null ? Absent : Parsed.GetValue(stored, static view => new(view.Data));

    /// <summary>Returns whether a feature is on. The switch of a version level includes the lower levels.</summary>
    public bool IsEnabled(ClusterFeature feature) => feature.IsVersionLevel
        ? HighestVersionLevel >= feature.Release.VersionLevel
        : _switches.GetValueOrDefault(feature.Name);

    /// <summary>Returns whether a switch was ever turned on or off. An upgrade sets none.</summary>
    public bool IsSet(ClusterFeature feature) => _switches.ContainsKey(feature.Name);
}
