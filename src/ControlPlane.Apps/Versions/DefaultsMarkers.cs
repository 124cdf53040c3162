using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Versions;

/// <summary>The defaults that an app's Deployments lack, because only a new Deployment gets them by itself.</summary>
internal readonly record struct MissingDefaults(bool Requests, bool NoServiceLinks, bool StopFirst, bool LongDrain);

/// <summary>Reads the markers with which releases before 0.8 stored an app's own set of defaults. Pure.</summary>
internal static class DefaultsMarkers
{
    /// <summary>The release of the app's defaults. Absent before 0.5.</summary>
    public const string Flag = AppVersion.FlagAnnotationPrefix + "defaults";

    /// <summary>The value of <see cref="Flag"/> that every release writes.</summary>
    public const string Current = "0.7";

    /// <summary>Stores <see cref="AppVersion.IsAdopted"/>, in a release and in a pod template's settings.</summary>
    public const string AdoptedKey = "adopted";

    /// <summary>Stores <see cref="AppVersion.HasLegacyDefaults"/> in a release. Absent means true.</summary>
    public const string LegacyKey = "legacyDefaults";

    private static readonly string[] DefaultImagesOfV03 =
    [
        "golang:1", "mcr.microsoft.com/dotnet/sdk:10.0", "python:3-slim", "node:lts-slim", "ruby:slim", "php:cli",
        "busybox",
    ];

    public static MissingDefaults OfRelease(AppVersion version) =>
        Decode(version.IsAdopted, version.HasLegacyDefaults, version.Flags.ContainsKey(Flag));

    /// <summary>For an app without a release.</summary>
    public static MissingDefaults OfDeployments(List<JsonObject> deployments)
    {
        var hasLinks = deployments.Exists(one => one.Flag("spec", "template", "spec", "enableServiceLinks") != false);
        var hasFlag = deployments.TrueForAll(one => one.At("metadata", "annotations", Flag) is not null);
        return Decode(deployments.Exists(PredatesReleases), hasLinks, hasFlag);
    }

    /// <summary>Returns the version with the markers of today's defaults.</summary>
    public static AppVersion WithCurrent(AppVersion version) => version with
    {
        HasLegacyDefaults = false,
        Flags = new Dictionary<string, string>(version.Flags) { [Flag] = Current },
    };

    /// <summary>Returns whether a Deployment is older than its app's first release.</summary>
    public static bool PredatesReleases(JsonObject deployment) =>
        AppVersion.AppliedSettingsOf(deployment).Document.Flag(AdoptedKey) ?? true;

    /// <summary>Guesses whether a deploy chose a base image itself, for a release that does not record it.</summary>
    public static bool LooksDetected(string? image) => DefaultImagesOfV03.Contains(image);

    private static MissingDefaults Decode(bool isAdopted, bool isLegacy, bool hasFlag) =>
        new(Requests: isAdopted && !hasFlag, NoServiceLinks: isLegacy, StopFirst: isLegacy, LongDrain: !hasFlag);
}
