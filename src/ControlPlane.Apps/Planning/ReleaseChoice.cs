using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Apps.Planning;

/// <summary>Decides what an operation releases. Only a deploy reads the spec.</summary>
internal static class ReleaseChoice
{
    /// <exception cref="UserException">The request cannot be met.</exception>
    public static ReleaseRequest Of(AppWorld world)
    {
        var choice = world.Request.Action switch
        {
            AppAction.Deploy => new(FromSpec(world), world.SavedConfig, "Deploy"),
            AppAction.Rollback => RollBack(world),
            _ => Reconfigure(world),
        };
        return choice with
        {
            Version = world.Complete(WithDataVersion(world, choice.Version)),
            Description = world.Request.Description ?? choice.Description,
        };
    }

    public static AppRelease RequireCurrent(AppWorld world) => world.Current ?? throw new UserException(
        world.App.Status.Release is { } number
            ? $"configmap/{AppRelease.ObjectNameOf(world.Name, number)} was deleted or replaced; deploy the app again"
            : $"the app \"{world.Name}\" has no release; deploy it");

    // The hash of a process depends on the order of its keys, which a tool may have sorted.
    private static AppVersion FromSpec(AppWorld world)
    {
        var isRootless = world.Snapshot.All(Node.Resource).Any();
        var version = AppSpecs.ToVersion(world.Operation.Spec!, world.Name, world.Namespace, isRootless);
        var settings = version.Settings;
        foreach (var process in version.Processes.Keys)
        {
            if (world.Current?.Version.Settings.Of(process) is not { IsDeclared: true } old) continue;
            var isSame = JsonNode.DeepEquals(old.Document, settings.Of(process).Document);
            if (isSame) settings = settings.WithProcess(process, old);
        }

        return version with { Settings = settings };
    }

    private static ReleaseRequest Reconfigure(AppWorld world)
    {
        var current = RequireCurrent(world);
        RequireRunning(world, current);
        var request = world.Request;
        var config = world.SavedConfig;
        var values = request.Secret is null ? [] : world.DataOf(request.Secret)
            ?? throw new UserException($"the app has no secret/{request.Secret}; try again");
        foreach (var name in request.Variables) config.Restore(name, values);
        var released = world.ConfigOf(current.Version) ?? world.SavedConfig;
        return new(BuiltInConfig.Mark(current.Version, released, config), config, "Release the saved config");
    }

    // A release that only changes the config would silently bring the earlier image back.
    private static void RequireRunning(AppWorld world, AppRelease current)
    {
        var version = current.Version;
        foreach (var deployment in world.Own(Deployment.Resource))
        {
            // Compare digests, because admission may rewrite the registry.
            var name = deployment.Text("metadata", "name");
            var isReplaced = deployment.Items("spec", "template", "spec", "containers").Any(one =>
                version.NameOf(one.Text("name")) == name && EndOf(one.Text("image")) != EndOf(version.Image));
            if (!isReplaced) continue;
            throw new UserException($"deployment/{name} runs another image than the release v{current.Number}; "
                + $"first deploy the code that you want, or run `controlplane app rollback v{current.Number}`");
        }

        static string EndOf(string image) => image.Split('@')[^1].Split('/')[^1];
    }

    private static ReleaseRequest RollBack(AppWorld world)
    {
        var current = RequireCurrent(world);
        var wanted = world.Request.Release ?? current.Number - 1;
        if (wanted == 0) throw new UserException($"{world.Name} has no release before v1");
        var target = world.Releases.Find(release => release.Number == wanted)?.Version
            ?? throw new UserException($"{world.Name} has no release v{wanted}; see `controlplane app releases`");

        // A variable may have been replaced or removed because its value had leaked. Its snapshot may be deleted too.
        var present = world.SavedConfig;
        var isKept = world.Request.KeepConfig ?? target.Image != current.Version.Image;
        var earlier = world.ConfigOf(target) ?? (isKept ? present
            : throw new UserException($"the config of v{wanted} was deleted; add --keep-config"));
        var version = BuiltInConfig.Mark(target, earlier, isKept ? present : earlier);
        var whole = DatabaseCarryOver.ForRollback(
            new(version, earlier, $"Roll back to v{wanted}"), current.Version, present);
        return whole with
        {
            Config = isKept ? present : whole.Config,
            Warnings = [.. Compare(wanted, isKept, whole.Config, present), .. BuiltInConfig.WarningsOf(version)],
        };
    }

    private static IEnumerable<string> Compare(int wanted, bool isKept, JsonObject earlier, JsonObject present)
    {
        var compared = isKept ? earlier.Concat(present) : earlier;
        var names = string.Join(", ", compared.Select(pair => pair.Key).Distinct()
            .Where(name => earlier.TextOrNull(name) != present.TextOrNull(name)).Order(StringComparer.Ordinal));
        if (names == "") yield break;
        yield return isKept
            ? $"Keeping the current config, which differs from v{wanted} in {names}; "
                + "`controlplane app rollback --restore-config` brings back the earlier one"
            : $"warning: this brings back the earlier value of {names}; "
                + "`controlplane app rollback --keep-config` keeps the current config";
    }

    // An upgrade of PostgreSQL changes the DatabaseServer, and no release. A spec that lags behind is rejected instead.
    private static AppVersion WithDataVersion(AppWorld world, AppVersion version)
    {
        var wanted = AppDatabase.Find(version, DatabaseEngine.Postgres);
        if (world.IsDeploy || wanted is not { IsExternal: false }) return version;
        var status = world.Snapshot.Find<DatabaseServer>(wanted.Name)?.Status;
        if (status?.AppliedSpec is not { } applied) return version;
        if (applied.Version != status.Version || applied.Version == wanted.Version) return version;
        var databases = version.Settings.Databases.Select(
            one => one.Engine == wanted.Engine ? one.WithVersion(applied.Version, applied.Image) : one);
        return version with { Settings = version.Settings.WithDatabases(databases) };
    }
}
