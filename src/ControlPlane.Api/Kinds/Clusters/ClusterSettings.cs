using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Api.Kinds.Clusters;

/// <summary>
/// The features, network settings and upgrade state in the ConfigMap <see cref="ClusterFeature.Key"/>. No other type
/// reads its data. Immutable.
/// </summary>
internal sealed class ClusterSettings
{
    public const string FloatingAddressKey = "floating-address";
    public const string ExternalIpRangesKey = "external-ip-ranges";
    public const string VersionLevelKey = "version-level";
    public const string MigrationsKey = "migrations";

    /// <summary>The <see cref="MigrationCount"/> at which every app has its App.</summary>
    public const int AppsAdoptedAt = 6;

    // Caches keep one view for each revision of an object, so each revision is parsed once.
    private static readonly ConditionalWeakTable<ConfigMap, ClusterSettings> Parsed = [];

    private readonly Dictionary<string, bool> _switches = [];

    /// <param name="data">Unknown keys are ignored, because a later release may have written them.</param>
    public ClusterSettings(IReadOnlyDictionary<string, string>? data)
    {
        data ??= ImmutableDictionary<string, string>.Empty;
        foreach (var (key, value) in data) _switches[key] = value == "true";
        VersionLevel = NumberOf(VersionLevelKey);
        MigrationCount = NumberOf(MigrationsKey);
        var floating = data.GetValueOrDefault(FloatingAddressKey);
        FloatingAddress = floating is "" or "none" ? null : floating;
        PodEncryptionMode = data.GetValueOrDefault(PodEncryption.Setting);
        ExternalIpCidrs = data.GetValueOrDefault(ExternalIpRangesKey) ?? "";

        int NumberOf(string key) => int.TryParse(data.GetValueOrDefault(key), out var number) ? Math.Max(0, number) : 0;
    }

    /// <summary>The settings of a cluster without the ConfigMap, in which everything is off.</summary>
    public static ClusterSettings Absent { get; } = new(null);

    public bool Exists => this != Absent;

    /// <summary>The level that all servers, agents and proxies have reached, or 0 if none is recorded.</summary>
    public int VersionLevel { get; }

    /// <summary>How many of the migrations have finished.</summary>
    public int MigrationCount { get; }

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

    public bool IsEnabled(ClusterFeature feature) => IsEnabled(feature.Name);

    public bool IsEnabled(string name) => _switches.GetValueOrDefault(name);

    /// <summary>Returns whether a feature was ever turned on or off.</summary>
    public bool IsSet(ClusterFeature feature) => _switches.ContainsKey(feature.Name);
}
