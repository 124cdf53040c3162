using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.Apps;

/// <summary>The optional parts of an app, each of which needs further rights of its writer.</summary>
internal static class AppParts
{
    public const string Volumes = "volumes", Schedules = "schedules", Databases = "databases";

    /// <summary>Returns those that the app owns. An existing claim or server is only mounted or read.</summary>
    /// <param name="settings">The content of an Appfile, or null.</param>
    public static IEnumerable<string> In(JsonObject? settings)
    {
        var volumes = (settings.Object("processes") ?? []).SelectMany(process => process.Value.Object(Volumes) ?? []);
        if (volumes.Any(volume => volume.Value.Text("claim") == "")) yield return Volumes;
        if (settings.Count(Schedules) > 0) yield return Schedules;
        if ((settings.Object(Databases) ?? []).Any(entry => entry.Value.Text("server") == "")) yield return Databases;
    }
}
