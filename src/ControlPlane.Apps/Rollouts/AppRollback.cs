using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Decides what a rollback releases. Call it with the app's lock held.</summary>
internal sealed class AppRollback(ReleaseContext context)
{
    private AppStore Store => context.Store;

    /// <summary>See <see cref="AppReleaser.RollBackAsync"/>.</summary>
    public async Task<ReleaseRequest> PrepareAsync(int? number, bool? keepsConfig, CancellationToken stop)
    {
        var current = await Store.CurrentAsync(stop);
        var wanted = number ?? current.Number - 1;
        if (number is null && wanted == 0) throw new UserException($"{Store.Name} has no release before v1");
        var target = (await Store.ReleaseAsync(wanted, stop)).Version;
        var present = await Store.ConfigAsync(null, stop);

        // A variable may have been replaced or removed because its value had leaked. Its snapshot may be deleted too.
        var isKept = keepsConfig ?? target.Image != current.Version.Image;
        var isGone = isKept && target.ConfigSecret is { } snapshot
            && await Store.Client.FindAsync(Store.KeyOf(Secret.Resource, snapshot), stop) is null;
        var earlier = isGone ? present : await Store.ConfigAsync(target.ConfigSecret, stop);
        var version = BuiltInConfig.Mark(target, earlier, isKept ? present : earlier);

        // The release process is skipped, because what a later one did to the data is never undone.
        var whole = new ReleaseRequest(version, earlier, $"Roll back to v{wanted}", Migrates: false);
        whole = DatabaseCarryOver.ForRollback(whole, current.Version, present);
        Report(wanted, isKept, whole.Config, present);
        context.Error.WriteLines(BuiltInConfig.WarningsOf(version));
        return isKept ? whole with { Config = present } : whole;
    }

    private void Report(int wanted, bool isKept, JsonObject earlier, JsonObject present)
    {
        var compared = isKept ? earlier.Concat(present) : earlier;
        var names = string.Join(", ", compared.Select(pair => pair.Key).Distinct()
            .Where(name => earlier.TextOrNull(name) != present.TextOrNull(name)).Order(StringComparer.Ordinal));
        if (names == "") return;
        context.Error.WriteLine(isKept
            ? $"Keeping the current config, which differs from v{wanted} in {names}; "
                + "`controlplane app rollback --restore-config` brings back the earlier one"
            : $"warning: this brings back the earlier value of {names}; "
                + "`controlplane app rollback --keep-config` keeps the current config");
    }
}
