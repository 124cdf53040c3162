using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Apps.Settings;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Apps.Versions;

/// <summary>One database of an app. Pure.</summary>
/// <param name="Settings">Its entry in <c>Appfile.yaml</c>.</param>
internal sealed record AppDatabase(string App, string Namespace, DatabaseSettings Settings)
{
    public DatabaseEngine Engine => Settings.Engine;

    /// <summary>Whether the app only connects to it.</summary>
    public bool IsExternal => Settings.Server is not null;

    /// <summary>With the defaults of a database that has no claim yet.</summary>
    public DatabaseObjects Objects => new(DatabaseSyntax.StemOf(Name), Namespace, Settings.ToSpec());

    public string Name => Settings.Server ?? DatabaseObjects.NameOf(App, Engine);

    public long Version => Settings.Version;

    public string Claim => Objects.Claim;

    public string Variable => Settings.Variable;

    public static List<AppDatabase> AllOf(AppVersion? app) =>
        app is null ? [] : [.. app.Settings.Databases.Select(one => new AppDatabase(app.Name, app.Namespace, one))];

    public static AppDatabase? Find(AppVersion? app, DatabaseEngine engine) =>
        AllOf(app).Find(database => database.Engine == engine);

    /// <summary>The name under which Rails looks for the URL of a further database.</summary>
    public static string VariableOf(string extra) => $"{extra.ToUpperInvariant()}_DATABASE_URL";

    /// <param name="claim">The stored claim, which records how the database was created, or null.</param>
    public DatabaseObjects On(JsonObject? claim)
    {
        var objects = claim is null ? Objects : Objects.On(claim);
        var ignoresDetected = objects.PredatesRoles && Settings.Extra is null;
        return ignoresDetected ? objects with { Spec = objects.Spec with { Extra = [] } } : objects;
    }

    /// <summary>Returns the objects of a first deploy, without the Secret.</summary>
    public IEnumerable<JsonObject> NewObjects() => IsExternal ? [] : Objects.NewObjects();
}
