using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>
/// Decodes and encodes the stored markers of an app's defaults. The two oldest rows of <see cref="DefaultsTable"/> have
/// a marker each, and all later ones share <see cref="Flag"/>. An older client drops only the markers that it does not
/// know, so each is decoded independently. Pure.
/// </summary>
internal static class DefaultsMarkers
{
    /// <summary>Names the app's newest row, unless that has a marker of its own.</summary>
    public const string Flag = AppVersion.FlagAnnotationPrefix + "defaults";

    /// <summary>True, in a release and in a pod template's settings, if the app lacks the first row.</summary>
    public const string FirstRowKey = "adopted";

    /// <summary>True or absent, in a release, if the app lacks the second row.</summary>
    public const string SecondRowKey = "legacyDefaults";

    private const int OwnMarkerCount = 2;

    private static readonly string[] DefaultImagesOfV03 =
    [
        "golang:1", "mcr.microsoft.com/dotnet/sdk:10.0", "python:3-slim", "node:lts-slim", "ruby:slim", "php:cli",
        "busybox",
    ];

    /// <param name="release">The content of <c>release.json</c>.</param>
    public static AppDefaults OfRelease(JsonNode? release) => Decode(
        lacksFirstRow: release.Flag(FirstRowKey) == true,
        lacksSecondRow: release.Flag(SecondRowKey) ?? true,
        release.TextOrNull("flags", Flag));

    /// <summary>Returns the defaults of an app without a release, or null if it has no Deployment either.</summary>
    public static AppDefaults? OfDeployments(IEnumerable<ResourceObject> stored)
    {
        var deployments = stored.Select(one => one.ToDocument()).ToList();
        if (deployments.Count == 0) return null;
        var hasLinks = deployments.Exists(one => one.Flag("spec", "template", "spec", "enableServiceLinks") != false);
        var flag = deployments[0].TextOrNull("metadata", "annotations", Flag);
        return Decode(lacksFirstRow: deployments.Exists(PredatesReleases), lacksSecondRow: hasLinks, flag);
    }

    /// <summary>Returns whether a Deployment is older than its app's first release.</summary>
    public static bool PredatesReleases(JsonObject deployment) =>
        AppVersion.AppliedSettingsOf(deployment).Document.Flag(FirstRowKey) ?? true;

    /// <summary>Guesses whether a deploy chose a base image itself, for a release that does not record it.</summary>
    public static bool LooksDetected(string? image) => DefaultImagesOfV03.Contains(image);

    public static bool LacksFirstRow(AppDefaults defaults) => !defaults.Rows.Contains(DefaultsTable.Rows[0]);

    public static bool LacksSecondRow(AppDefaults defaults) => !defaults.Rows.Contains(DefaultsTable.Rows[1]);

    /// <summary>Sets or removes <see cref="Flag"/>.</summary>
    public static void SetFlag(Dictionary<string, string> flags, AppDefaults defaults)
    {
        var newest = defaults.Rows.Except(DefaultsTable.Rows.Take(OwnMarkerCount)).LastOrDefault();
        if (newest is null) flags.Remove(Flag);
        else flags[Flag] = newest.Release;
    }

    private static AppDefaults Decode(bool lacksFirstRow, bool lacksSecondRow, string? flag)
    {
        var rows = new List<DefaultsRow>();
        if (!lacksFirstRow) rows.Add(DefaultsTable.Rows[0]);
        if (!lacksSecondRow) rows.Add(DefaultsTable.Rows[1]);
        if (flag is null) return DefaultsTable.Combine(rows);

        var named = DefaultsTable.Find(flag);
        rows.AddRange((named ?? DefaultsTable.Newest).Rows.Skip(OwnMarkerCount));

        // A later release's row changes nothing here, but this client must write its name back.
        if (named is null) rows.Add(new DefaultsRow(flag, same => same, []));
        return DefaultsTable.Combine(rows);
    }
}
