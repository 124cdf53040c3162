namespace ControlPlane.Apps.Versions;

/// <summary>What a release's flags record about its origin.</summary>
internal static class DeployFlags
{
    /// <summary><c>KEY@DIGEST</c> of the image without its source, if the packages have a layer of their own.</summary>
    public const string Dependencies = AppVersion.FlagAnnotationPrefix + "dependencies";

    /// <summary>The full ID of the commit that was pushed.</summary>
    public const string Commit = AppVersion.FlagAnnotationPrefix + "commit";

    /// <summary>The name of the base image, and after a space its runtime's version, if it states one.</summary>
    public const string Base = AppVersion.FlagAnnotationPrefix + "base";

    /// <summary>The variables of <c>build.config</c> that have changed since the build, separated by commas.</summary>
    public const string Unbuilt = AppVersion.FlagAnnotationPrefix + "unbuilt";

    /// <summary>Marks a deploy that has left out keys, dumps and what Git ignores. Absent before 0.8.</summary>
    public const string OmitsIgnored = AppVersion.FlagAnnotationPrefix + "omits-ignored";

    /// <summary>The repository's root commit and the app's subdirectory. It reveals a renamed app.</summary>
    public const string Origin = AppVersion.FlagAnnotationPrefix + "origin";

    /// <summary>Returns the target's flags, with those that describe the source's image.</summary>
    public static Dictionary<string, string> ForPromotion(AppVersion source, AppVersion target)
    {
        var ofImage = source.Flags.Where(flag => DescribesImage(flag.Key));
        var ofTarget = target.Flags.Where(flag => !DescribesImage(flag.Key));
        return ofTarget.Concat(ofImage).ToDictionary();
    }

    private static bool DescribesImage(string flag) =>
        flag is Commit or Base or Dependencies or Unbuilt or OmitsIgnored or AppVersion.JvmFlag;
}
