using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Backups.Volumes;
using ControlPlane.Server.Migrations.Apps;

namespace ControlPlane.Server.Migrations;

/// <summary>The migrations, in the order in which the leader runs them once the floor has risen (ADR 261).</summary>
internal static class MigrationList
{
    /// <summary>Only append, because the cluster stores how many have finished.</summary>
    public static ImmutableArray<Migration> All { get; } =
    [
        new("secret-encryption", EncryptSecretsAsync),
        new("conditions", ConditionMigration.RunAsync),
        new("app-defaults", (context, stop) => AppDefaultsMigration.RunAsync(context.Client, stop)),
        new("binding-levels", BindingLevelMigration.RunAsync),
        new("last-copies", (context, stop) => VolumeMarks.MigrateLastCopiesAsync(context.Client, stop)),
        new("apps", (context, stop) => AppAdoption.RunAllAsync(context.Client, TimeProvider.System, stop)),
    ];

    /// <summary>Returns the settings with which a cluster has nothing to migrate.</summary>
    public static Dictionary<string, string> SettingsOfNewCluster()
    {
        var settings = RetiredSwitches.Names.ToDictionary(name => name, _ => "true");
        settings[ClusterSettings.MigrationsKey] = $"{All.Length}";
        return settings;
    }

    // A cluster from 0.1 has no key. Once it has one, each server rewrites its own files.
    private static Task EncryptSecretsAsync(MigrationContext context, CancellationToken stop) =>
        context.Keys?.EnsureEncryptionAsync(stop) ?? Task.CompletedTask;
}
