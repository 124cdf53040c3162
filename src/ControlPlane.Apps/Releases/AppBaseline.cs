using System.Text.Json.Nodes;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>An app before a release: what the next version inherits, and what it is compared with.</summary>
/// <param name="Ingress">Null if the app has none.</param>
/// <param name="Config">The base64 values that the app runs with.</param>
/// <param name="Saved">Those of the editable Secret, which a user may have changed since.</param>
internal sealed record AppBaseline(
    JsonObject? Ingress, bool SpeaksHttp1, MissingDefaults Missing, JsonObject Config, JsonObject Saved)
{
    /// <summary>The claims that the current release mounts.</summary>
    public IReadOnlyList<string> Claims { get; init; } = [];

    /// <summary>Adds to a version what depends on the app's state.</summary>
    public AppVersion Complete(AppVersion version) => DefaultsMarkers.WithCurrent(version) with
    {
        Missing = Missing,
        CheckedHost = SpeaksHttp1 ? HostsAfter(version).FirstOrDefault("localhost") : null,
    };

    /// <summary>Describes how a release changes the hosts, variables and volumes. It never shows a value.</summary>
    public IEnumerable<string> ChangesTo(AppVersion version, JsonObject config)
    {
        var oldHosts = AppVersion.HostsOf(Ingress);
        var newHosts = HostsAfter(version);
        var oldNames = Config.Concat(Saved).Select(pair => pair.Key).ToList();
        var newNames = config.Select(pair => pair.Key).ToList();
        (string Change, IEnumerable<string> Names)[] changes =
        [
            ("Added host", Ingress is null ? [] : newHosts.Except(oldHosts)),
            ("Removed host", oldHosts.Except(newHosts)),
            ("Added variable", newNames.Where(name => !Config.ContainsKey(name))),
            ("Changed variable", newNames.Where(name => Config[name] is { } old && old.Text() != config.Text(name))),
            ("Removed variable", oldNames.Except(newNames)),
            ("Unmounted claim", Claims.Except(version.Claims)),
        ];
        return from change in changes
               from name in change.Names.Order(StringComparer.Ordinal)
               select $"{change.Change} {name}";
    }

    private List<string> HostsAfter(AppVersion version) =>
        version.HasWeb ? AppVersion.HostsOf(version.IngressOf(Ingress?.DeepClone().AsObject())) : [];
}
