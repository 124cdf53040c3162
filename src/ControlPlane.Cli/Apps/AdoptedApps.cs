using ControlPlane.Apps.Settings;

namespace ControlPlane.Cli.Apps;

/// <summary>Guards the first build of an app whose files were deployed as they are, and run as root.</summary>
internal static class AdoptedApps
{
    /// <exception cref="UserException">The settings leave the user or the build to a default.</exception>
    public static void RequireChoices(AppSettings settings)
    {
        List<string> missing = [];
        if (settings.UserId is null)
        {
            missing.Add("  `user: 0` to stay root, or `user: 1000`, which may not write root's files in a volume");
        }

        if (!settings.RequestsBuild)
        {
            missing.Add("  `build: {command: \"\"}` to deploy the files as they are, or `build: {}` for a recipe");
        }

        if (missing.Count == 0) return;
        throw new UserException("this app runs as root and without a build, which are no longer the defaults; "
            + $"for this deploy, add to {Appfile.FileName}:", missing);
    }
}
