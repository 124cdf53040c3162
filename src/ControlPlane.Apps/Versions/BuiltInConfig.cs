using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Versions;

/// <summary>Tracks the variables of <c>build.config</c> that have changed since the image was built. Pure.</summary>
internal static class BuiltInConfig
{
    /// <summary>Returns the version for a release that changes only the config.</summary>
    public static AppVersion Mark(AppVersion version, JsonObject before, JsonObject after)
    {
        var names = string.Join(',', NamesIn(version).Union(ChangedIn(version, before, after)));
        if (names == "" || !version.Flags.ContainsKey(DeployFlags.Base)) return version;
        return version with { Flags = new Dictionary<string, string>(version.Flags) { [DeployFlags.Unbuilt] = names } };
    }

    /// <summary>Returns the variables whose change needs a build.</summary>
    public static IEnumerable<string> ChangedIn(AppVersion version, JsonObject before, JsonObject after) =>
        !version.Flags.ContainsKey(DeployFlags.Base) ? []
            : version.Settings.Build.Config.Where(name => before.TextOrNull(name) != after.TextOrNull(name));

    public static IEnumerable<string> WarningsOf(AppVersion? version) => NamesIn(version).Select(name =>
        $"warning: the image was built with an earlier value of {name}; to build it again, run `controlplane deploy`");

    private static string[] NamesIn(AppVersion? version) =>
        version?.Flags.GetValueOrDefault(DeployFlags.Unbuilt)?.Split(',') ?? [];
}
