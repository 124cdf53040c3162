using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Gives an app a database's new password. The leader and the rotating client may both try.</summary>
internal static class RotationRelease
{
    /// <summary>Returns the apps that may use a database.</summary>
    public static IEnumerable<string> AppsOf(string database, DatabaseServerSpec spec) =>
        spec.Clients.Select(one => one.App).OfType<string>().Prepend(DatabaseSyntax.StemOf(database)).Distinct();

    /// <returns>Null unless the current release has the replaced password.</returns>
    public static async Task<AppRelease?> RunAsync(ReleaseContext context, string database, CancellationToken stop)
    {
        var store = context.Store;
        if (await FindStaleAsync(store, database, stop) is null) return null;
        var releaser = new AppReleaser(context);
        var held = await releaser.LockAsync(stop);
        if (await FindStaleAsync(store, database, stop) is not { } stale)
        {
            await held.UnlockAsync(stop);
            return null;
        }

        // A release that does not migrate changes no database, and gets the current passwords.
        return await releaser.ReleaseAsync(held, async () =>
        {
            var version = await store.RunningAsync(stop);
            var config = await store.ConfigAsync(null, stop);
            return new(version, config, $"Rotate the password of {stale.Engine.Name}", Migrates: false);
        }, stop);
    }

    private static async Task<AppDatabase?> FindStaleAsync(AppStore store, string name, CancellationToken stop)
    {
        var version = (await store.ReleasesAsync(stop)).LastOrDefault()?.Version;
        if (AppDatabase.AllOf(version).Find(one => one.Name == name) is not { } database) return null;
        var config = await store.ConfigAsync(version!.ConfigSecret, stop);
        return await DatabaseProvisioner.HasOldPasswordAsync(store, database, config, stop) ? database : null;
    }
}
