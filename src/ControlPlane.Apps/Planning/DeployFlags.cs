using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Planning;

/// <summary>What a release's flags record about its origin. Older clients keep flags that they do not know.</summary>
internal static class DeployFlags
{
    /// <summary>The full ID of the commit that was pushed.</summary>
    public const string Commit = AppVersion.FlagAnnotationPrefix + "commit";

    /// <summary>The name of the base image, and after a space its runtime's version, if it states one.</summary>
    public const string Base = AppVersion.FlagAnnotationPrefix + "base";

    /// <summary>The release whose defaults the app has. Absent if 0.4 or earlier first deployed it.</summary>
    public const string Defaults = AppVersion.FlagAnnotationPrefix + "defaults";

    public const string CurrentDefaults = "0.5";

    /// <param name="stored">The flags of the last deploy. Empty for a new app.</param>
    public static bool HasDefaultsOfV04(IReadOnlyDictionary<string, string> stored) =>
        stored.Count > 0 && !stored.ContainsKey(Defaults);

    /// <summary>Returns the target's flags, with those that describe the source's image.</summary>
    public static Dictionary<string, string> ForPromotion(AppVersion source, AppVersion target)
    {
        var ofImage = source.Flags.Where(flag => flag.Key is Commit or Base);
        return target.Flags.Where(flag => flag.Key is not (Commit or Base)).Concat(ofImage).ToDictionary();
    }
}
