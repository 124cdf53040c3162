using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Replica;

namespace ControlPlane.Server.Migrations;

/// <summary>What one server knows at the start of a round.</summary>
/// <param name="Settings">Its local copy, which may be behind.</param>
/// <param name="Leader">Null unless it is the leader.</param>
internal sealed record UpgradeWorld(
    ClusterSettings Settings, int VersionFloor, IReadOnlyList<MemberStatus> Members, MigrationContext? Leader);

/// <summary>
/// Takes a cluster to this release (ADR 261). Every server runs it, because the leader may be of the previous release.
/// Its progress is in the store, so it continues after a crash, a restore or a change of leader.
/// </summary>
/// <remarks>Rounds must not overlap. The properties can be read from any thread.</remarks>
internal sealed class UpgradeRunner(IResourceClient client, IReadOnlyList<Migration> migrations, TimeProvider time)
{
    /// <summary>Longer than an election, or the delivery of a key to the other servers.</summary>
    public static readonly TimeSpan StuckAfter = TimeSpan.FromSeconds(30);

    // For what takes long without failing, such as a write to each of many objects.
    private static readonly TimeSpan HungAfter = TimeSpan.FromMinutes(10);

    private volatile IReadOnlyList<string> _holders = [];
    private volatile Attempt? _attempt;

    /// <inheritdoc cref="FloorHolders.FindAsync"/>
    public IReadOnlyList<string> Holders => _holders;

    /// <summary>The name of the step that keeps failing or does not end, or null.</summary>
    public string? StuckStep => _attempt is { } attempt
        && time.GetElapsedTime(attempt.StartedAt) >= (attempt.HasFailed ? StuckAfter : HungAfter) ? attempt.Name : null;

    /// <summary>Does all that is possible now. In a cluster that is up to date, it sends no request.</summary>
    public async Task RunRoundAsync(UpgradeWorld world, CancellationToken stop)
    {
        if (RetiredSwitches.ChangesTo(world.Settings).Count > 0)
        {
            await AttemptAsync("switches", () => UpdateAsync(client, RetiredSwitches.ChangesTo, stop));
        }

        if (world.Settings.VersionLevel < VersionLevel.Current)
        {
            await RaiseLevelAsync(world, stop);
        }
        else if (world.VersionFloor < VersionLevel.Current && world.Settings.MigrationCount < migrations.Count)
        {
            // A server has gone down since the level was recorded.
            _holders = await FloorHolders.FindAsync(world.Members, client, stop);
        }
        else
        {
            _holders = [];
            if (world.Leader is { } leader) await MigrateAsync(world.Settings.MigrationCount, leader, stop);
        }

        _attempt = null;
    }

    private async Task RaiseLevelAsync(UpgradeWorld world, CancellationToken stop)
    {
        _holders = await FloorHolders.FindAsync(world.Members, client, stop);
        if (_holders.Count > 0 || world.Leader is not { } leader) return;
        await AttemptAsync("version-level", () => UpdateAsync(leader.Client,
            now => Raise(ClusterSettings.VersionLevelKey, now.VersionLevel, VersionLevel.Current), stop));
    }

    private async Task MigrateAsync(int finishedCount, MigrationContext leader, CancellationToken stop)
    {
        for (var index = finishedCount; index < migrations.Count; index++)
        {
            var migration = migrations[index];
            var count = index + 1;
            await AttemptAsync(migration.Name, async () =>
            {
                await migration.RunAsync(leader, stop);
                await UpdateAsync(
                    leader.Client, now => Raise(ClusterSettings.MigrationsKey, now.MigrationCount, count), stop);
            });
        }
    }

    private async Task AttemptAsync(string name, Func<Task> run)
    {
        var attempt = _attempt?.Name == name ? _attempt : new Attempt(name, time.GetTimestamp(), HasFailed: false);
        _attempt = attempt;
        try
        {
            await run();
        }
        catch
        {
            _attempt = attempt with { HasFailed = true };
            throw;
        }
    }

    private static JsonObject Raise(string key, int stored, int wanted) =>
        stored < wanted ? new JsonObject { [key] = $"{wanted}" } : [];

    // The precondition protects what an administrator has written since the read.
    private static Task UpdateAsync(
        IResourceClient writer, Func<ClusterSettings, JsonObject> changesTo, CancellationToken stop)
    {
        var key = ClusterFeature.Key;
        return writer.RetryOnConflictAsync(key, async stored =>
        {
            var map = stored?.As<ConfigMap>();
            var data = changesTo(ClusterSettings.Of(map));
            if (data.Count == 0) return map;
            var metadata = new JsonObject { ["name"] = key.Name };
            var document = new JsonObject { ["metadata"] = metadata, ["data"] = data };
            if (map is null) return await writer.CreateAsync<ConfigMap>(key.Namespace, document, stop);
            metadata["resourceVersion"] = map.Metadata.ResourceVersion;
            return (await writer.MergePatchAsync(key, document, stop)).As<ConfigMap>();
        }, stop);
    }

    private sealed record Attempt(string Name, long StartedAt, bool HasFailed);
}
