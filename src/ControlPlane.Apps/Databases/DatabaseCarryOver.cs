using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Databases;

/// <summary>Databases belong to an environment, so a release that is made from another keeps the target's.</summary>
internal static class DatabaseCarryOver
{
    /// <summary>Returns a rollback that has the databases and their URLs of the current release.</summary>
    /// <param name="currentConfig">Base64 values by name.</param>
    public static ReleaseRequest ForRollback(ReleaseRequest earlier, AppVersion current, JsonObject currentConfig)
    {
        var config = earlier.Config.DeepClone().AsObject();
        var databases = AppDatabase.AllOf(current);
        var variables = databases.Concat(AppDatabase.AllOf(earlier.Version))
            .SelectMany(one => one.Objects.Extra.Select(AppDatabase.VariableOf).Append(one.Variable));
        foreach (var variable in variables)
        {
            if (currentConfig.TextOrNull(variable) is { } url) config[variable] = url;
        }

        return earlier with { Version = With(earlier.Version, databases), Config = config };
    }

    /// <summary>Returns the promoted version with the target's databases, and those that only the source has.</summary>
    /// <param name="target">The target's current version, or null.</param>
    /// <param name="config">The target's config.</param>
    /// <param name="copiesAll">Whether a database that both have gets all settings, not only those for code.</param>
    public static AppVersion ForPromotion(AppVersion promoted, AppVersion source, AppVersion? target,
        JsonObject config, TerminalWriter output, bool copiesAll = false)
    {
        var databases = AppDatabase.AllOf(target);
        foreach (var offered in AppDatabase.AllOf(source).Select(one => MovedTo(promoted.Namespace, one)))
        {
            var engine = offered.Engine.Name;
            var own = AppDatabase.Find(target, offered.Engine);
            if (own is not null && copiesAll)
            {
                databases.RemoveAll(one => one.Engine == offered.Engine);
                databases.Add(offered);
            }
            else if (own is not null)
            {
                var merged = own.Settings.WithNeedsOf(offered.Settings);
                databases[databases.FindIndex(one => one.Engine == own.Engine)] = own with { Settings = merged };
                if (JsonNode.DeepEquals(merged.Document, offered.Settings.Document)) continue;
                output.WriteLine($"{engine}: {promoted.Namespace} keeps {Fields.Show(merged.Document)}; "
                    + $"{source.Namespace} has {Fields.Show(offered.Settings.Document)}");
            }
            else if (config.ContainsKey(offered.Variable))
            {
                output.WriteLine($"{engine}: {promoted.Namespace} keeps its own {offered.Variable}");
            }
            else
            {
                databases.Add(offered);
            }
        }

        return With(promoted, databases);
    }

    // A pod can pull only its own namespace's images from the cluster's registry.
    private static AppDatabase MovedTo(string @namespace, AppDatabase database)
    {
        var settings = database.Settings;
        if (settings.Image.Split('/', 3) is [ImageTag.RegistryHost, _, var name])
        {
            settings = settings.WithImage($"{ImageTag.RegistryHost}/{@namespace}/{name}");
        }

        return database with { Namespace = @namespace, Settings = settings };
    }

    private static AppVersion With(AppVersion version, List<AppDatabase> databases) =>
        version with { Settings = version.Settings.WithDatabases(databases.Select(one => one.Settings)) };
}
