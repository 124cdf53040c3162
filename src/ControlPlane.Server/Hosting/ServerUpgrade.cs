using ControlPlane.ApiServer.Hosting;
using ControlPlane.Health.Surveys;
using ControlPlane.Replica;
using ControlPlane.Server.Migrations;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Hosting;

/// <summary>Runs the <see cref="UpgradeRunner"/> of one server, and exports its state.</summary>
internal static class ServerUpgrade
{
    private const int NamedHoldersMax = 5;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>The server's readiness does not wait for it, because a dead member holds the floor down.</summary>
    public static void Start(
        ApiServerHost api, IReplicatedStore store, PkiDirectory identity, TaskSupervisor tasks, ILogger log)
    {
        var time = TimeProvider.System;
        var runner = new UpgradeRunner(api.Client, MigrationList.All, time);
        var keys = store is IMemberOperations ? new KeyAdministration(identity, store, time) : null;
        api.Metrics.Add(UpgradeRules.HolderCount, "How many parts hold the version floor down.",
            () => runner.Holders.Count);
        api.Metrics.Add(UpgradeRules.Holder, "1 for each of the first of them.", "holder",
            () => runner.Holders.Take(NamedHoldersMax).Select(holder => (holder, 1.0)));
        api.Metrics.Add(UpgradeRules.StuckMigration, "1 for a migration that does not finish.", "migration",
            () => runner.StuckStep is { } step ? [(step, 1)] : []);
        string? loggedError = null;
        tasks.Run("upgrade", async stop =>
        {
            await api.Ready.WaitAsync(stop);
            while (true)
            {
                await RunRoundAsync(stop);
                await time.WaitForRoundAsync(Interval, stop);
            }
        });

        async Task RunRoundAsync(CancellationToken stop)
        {
            var leadership = store.Leadership;
            var leader = leadership is { IsLeader: true, IsReady: true }
                ? new MigrationContext(api.Client.InTerm(leadership.Term), keys) : null;
            try
            {
                var world = new UpgradeWorld(api.Settings, api.VersionFloor, store.Members, leader);
                await runner.RunRoundAsync(world, stop);
            }
            catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
            {
                // Expected during an election.
                if (runner.StuckStep is not { } step || failure.Message == loggedError) return;
                loggedError = failure.Message;
                log.LogError("the migration {Name} is stuck, and is retried: {Reason}", step, failure.Message);
            }
        }
    }
}
