using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Makes the releases of one app, one at a time (ADR 137). Failures are UserExceptions.</summary>
internal sealed class AppReleaser(ReleaseContext context)
{
    private const int RetainedCount = 10;

    public AppStore Store => context.Store;

    /// <summary>Releases the image, processes and settings of an earlier release again.</summary>
    /// <param name="number">Null for the release before the current one.</param>
    /// <param name="keepsConfig">Whether the current config stays. By default it does if the image changes.</param>
    public Task<AppRelease> RollBackAsync(int? number, CancellationToken stop, bool? keepsConfig = null) =>
        ReleaseAsync(() => new AppRollback(context).PrepareAsync(number, keepsConfig, stop), stop);

    /// <param name="prepare">Called with the lock held, so that it sees the result of a concurrent release.</param>
    public async Task<AppRelease> ReleaseAsync(Func<Task<ReleaseRequest>> prepare, CancellationToken stop) =>
        await ReleaseAsync(await LockAsync(stop), prepare, stop);

    /// <param name="held">From <see cref="LockAsync"/>. This method unlocks it.</param>
    public async Task<AppRelease> ReleaseAsync(
        ReleaseLock held, Func<Task<ReleaseRequest>> prepare, CancellationToken stop)
    {
        AppRollout? rollout = null;
        FailedDeploys? failures = null;
        AppRelease release;
        VolumeProvisioner volumes;
        List<string> deleted;
        List<string> changes;
        try
        {
            // The dry runs find a missing permission or an invalid value before any pod changes.
            var request = await prepare();
            var current = (await Store.ReleasesAsync(stop)).LastOrDefault();
            var number = (current?.Number ?? 0) + 1;
            failures = new(Store, held.Uid, request.Description, context.User);
            await failures.BeginAsync(AppRelease.ObjectNameOf(Store.Name, number), stop);
            var baseline = await AppBaseline.ReadAsync(Store, current?.Version, stop);
            await RestoreEnvSecretAsync(baseline.Saved, stop);
            request = request with { Version = baseline.Complete(request.Version) };
            await AppRollout.ValidateAsync(Store, request.Version, stop);
            var databases = new DatabaseProvisioner(context, held);
            request = await databases.ProvideAsync(request, current?.Version, stop);
            var version = request.Version with { ConfigSecret = await SnapshotAsync(request.Config, stop) };
            var changesConfig = !JsonNode.DeepEquals(await Store.ConfigAsync(null, stop), request.Config);
            if (changesConfig) await SaveConfigAsync(request.Config, stop, isDryRun: true);
            changes = [.. baseline.ChangesTo(version, request.Config)];
            release = new(number, version, request.Description, context.User);
            await CreateAsync(release, isDryRun: true, stop);
            rollout = new(context, held, release, current is null, await Store.ListAsync(Deployment.Resource, stop));
            volumes = new(context, version);
            await volumes.ProvideAsync(current?.Version, appliesSettings: request.Migrates, stop);
            await rollout.RunAsync(request.Migrates, stop);
            deleted = await rollout.PrepareCommitAsync(changesConfig, stop);
            await ScheduleWriter.PrepareCommitAsync(Store, release, held, stop);
            await held.RenewAsync(stop);

            // The commit point: once the ConfigMap exists, the controller finishes the release instead of reverting it.
            release = await CommitAsync(release, stop);
        }
        catch (Exception failure) when (failure is UserException or ApiException)
        {
            if (failures is not null) await failures.RecordAsync(failure);
            throw await RevertAsync(failure, held, rollout, stop);
        }
        catch (Exception cut) when (cut is OperationCanceledException or IOException or HttpRequestException)
        {
            if (failures is not null && cut is OperationCanceledException) await failures.RecordAsync(cut);

            // The lock stays, so that the controller finds it abandoned.
            context.Error.WriteLine("Interrupted. The cluster reverts an unfinished release within a minute.");
            throw;
        }

        context.Out.WriteLine($"Released v{release.Number}");
        context.Out.WriteLines(changes);
        await held.ResolveAsync(stop);
        deleted.ForEach(label => context.Out.WriteLine($"Deleted {label}, whose process is not in the Procfile"));
        await ScheduleWriter.SyncAsync(Store, release.Version, context.Out, stop);
        await PruneAsync(RetainedCount, stop);
        await held.UnlockAsync(stop);
        await volumes.CheckBackupsAsync(stop);
        return release;
    }

    /// <summary>Replaces the pods of the current release, in the order and with the checks of a release.</summary>
    /// <param name="processes">Empty for all.</param>
    public async Task RestartAsync(IReadOnlyCollection<string> processes, CancellationToken stop)
    {
        await Store.CurrentAsync(stop);
        var held = await LockAsync(stop);
        AppRollout? rollout = null;
        try
        {
            // The undo records name a release that is never committed, so a lost client's restart is reverted.
            var current = await Store.CurrentAsync(stop);
            var uncommitted = current with { Number = current.Number + 1 };
            var deployments = await Store.ListAsync(Deployment.Resource, stop);
            rollout = new(context, held, uncommitted, isFirst: false, deployments);
            await rollout.RestartAsync([.. processes.Count > 0 ? processes : current.Version.LongRunning], stop);
            await held.UnlockAsync(stop);
        }
        catch (Exception failure) when (failure is UserException or ApiException)
        {
            throw await RevertAsync(failure, held, rollout, stop);
        }
    }

    /// <summary>Drops all but the newest releases, so that GC can delete their images.</summary>
    public async Task DropReleasesAsync(int keptCount, CancellationToken stop)
    {
        await Store.CurrentAsync(stop);
        var held = await LockAsync(stop);
        var dropped = await PruneAsync(keptCount, stop);
        await held.UnlockAsync(stop);
        context.Out.WriteLine(dropped.Count == 0 ? "Nothing to drop"
            : $"Dropped {string.Join(", ", dropped.Select(release => $"v{release.Number}"))}");
    }

    /// <summary>Stores the config for the next release.</summary>
    public Task SaveConfigAsync(JsonObject config, CancellationToken stop, bool isDryRun = false) =>
        Store.WriteAsync(Store.KeyOf(Secret.Resource, Store.EnvSecret), existing =>
        {
            var secret = Store.EditableConfigOf(existing);
            secret["data"] = config.DeepClone();
            return secret;
        }, stop, isDryRun);

    /// <summary>Waits for the app's lock. Recovers an abandoned one, because older servers do not.</summary>
    public async Task<ReleaseLock> LockAsync(CancellationToken stop)
    {
        var key = Store.KeyOf(Lease.Resource, $"{Store.Name}.release");
        var lease = Store.NewObject("coordination.k8s.io/v1", "Lease", key.Name);
        lease.Metadata().ObjectOrNew("labels")[ReleaseLock.Label] = "true";
        lease.Metadata().ObjectOrNew("annotations")[DatabaseAnnotations.Delegated] = "true";
        lease.ObjectOrNew("spec")["holderIdentity"] = context.User;
        var time = TimeProvider.System;
        var seen = 0L;
        var since = 0L;
        var interval = TimeSpan.FromSeconds(1);
        return await Poll.UntilAsync(AttemptAsync, held => held != null, interval, context.Timeout, time, stop)
            ?? throw new UserException($"another release of {Store.Name} is still running; try again later, "
                + $"or delete lease/{key.Name} if none is");

        async Task<ReleaseLock?> AttemptAsync()
        {
            var other = await Store.FindOwnAsync(key, stop);
            try
            {
                if (other is null) return new(Store.Client, await Store.CreateAsync(Lease.Resource, lease, stop));
                var holder = other.ToDocument().Text("spec", "holderIdentity");
                if (seen == 0) context.Error.WriteLine($"waiting for a release by {holder}");

                // Times how long the Lease has been unchanged on our own clock, because the clocks of clients differ.
                if (seen != other.ResourceVersion)
                {
                    seen = other.ResourceVersion;
                    since = time.GetTimestamp();
                }

                if (time.GetElapsedTime(since) < ReleaseLock.Duration) return null;
                await new ReleaseLock(Store.Client, other).RecoverAsync(stop);
            }
            catch (ApiException race) when (race.Status.Code == 409 || (race.IsNotFound && other is not null))
            {
                // Another client or the controller was first.
            }

            return null;
        }
    }

    // Before the rollout, which would create an empty Secret and leave that behind if it is reverted.
    private async Task RestoreEnvSecretAsync(JsonObject saved, CancellationToken stop)
    {
        if (saved.Count == 0 || await Store.FindEnvSecretAsync(stop) is not null) return;
        await SaveConfigAsync(saved, stop);
        context.Out.WriteLine($"Restored the missing Secret {Store.EnvSecret} from the current release");
    }

    /// <returns>The failure, with a sentence about the resulting state.</returns>
    private async Task<UserException> RevertAsync(
        Exception failure, ReleaseLock held, AppRollout? rollout, CancellationToken stop)
    {
        var outcome = "Nothing was rolled out.";
        try
        {
            await held.RenewAsync(stop);

            // The renewal has proved that the lock is still ours. Otherwise its new holder does the revert.
            if (rollout is not null) outcome = await rollout.RevertAsync(stop);
            await PruneAsync(RetainedCount, stop);
            await held.UnlockAsync(stop);
        }
        catch (Exception second) when (second is ApiException or UserException)
        {
            outcome = $"The cleanup failed too ({second.Message}); the cluster reverts this release.";
        }

        return failure is UserException known
            ? new UserException(known.Summary, [.. known.Details, outcome])
            : new UserException(failure.Message, outcome);
    }

    private async Task<AppRelease> CommitAsync(AppRelease release, CancellationToken stop)
    {
        try
        {
            return await CreateAsync(release, isDryRun: false, stop);
        }
        catch (ApiException unknown) when (unknown.Status.Code >= 500)
        {
            // During an election, a write can succeed although its request fails.
            var stored = await Store.Client.FindAsync(Store.KeyOf(ConfigMap.Resource, release.ObjectName), stop);
            if (stored is null) throw;
            return AppRelease.Of(stored);
        }
    }

    // A journal of failed deploys may have taken the last ConfigMap that a quota allows. The release has priority.
    private async Task<AppRelease> CreateAsync(AppRelease release, bool isDryRun, CancellationToken stop)
    {
        var document = release.ToConfigMap(Store);
        try
        {
            return AppRelease.Of(await Store.CreateAsync(ConfigMap.Resource, document, stop, isDryRun));
        }
        catch (ApiException rejected) when (ExceededQuota.Parse(rejected.Status) is not null)
        {
            if (await FailedDeploys.EvictJournalAsync(Store, stop) is not { } journal) throw;
            if (DeployJournal.FailuresIn(journal).Count > 0)
            {
                context.Error.WriteLine($"warning: deleted the failed deploys in configmap/{journal.Name}, because "
                    + "the namespace's quota of ConfigMaps is full; raise the quota, or run `controlplane app prune`");
            }

            return AppRelease.Of(await Store.CreateAsync(ConfigMap.Resource, document, stop, isDryRun));
        }
    }

    // The name is random: a hash would let those who can read pods guess the values.
    private async Task<string> SnapshotAsync(JsonObject config, CancellationToken stop)
    {
        var same = (await Store.ListAsync(Secret.Resource, stop)).FirstOrDefault(one =>
            IsSnapshot(one.Name) && JsonNode.DeepEquals(one.ToDocument().Object("data") ?? [], config));
        if (same is not null) return same.Name;
        var suffix = RandomNumberGenerator.GetHexString(8, lowercase: true);
        var secret = Store.NewObject("v1", "Secret", AppVersion.SnapshotPrefix(Store.Name) + suffix);
        secret["immutable"] = true;
        secret["data"] = config.DeepClone();
        return (await Store.CreateAsync(Secret.Resource, secret, stop)).Name;
    }

    private bool IsSnapshot(string secret) =>
        secret.StartsWith(AppVersion.SnapshotPrefix(Store.Name), StringComparison.Ordinal);

    // Deletes old releases, and the ReplicaSets and config of versions that are not a retained release.
    private async Task<List<AppRelease>> PruneAsync(int keptCount, CancellationToken stop)
    {
        var releases = await Store.ReleasesAsync(stop);
        var dropped = releases.SkipLast(keptCount).ToList();
        foreach (var old in dropped)
        {
            await Store.DeleteAsync(Store.KeyOf(ConfigMap.Resource, old.ObjectName), stop);
        }

        var retained = releases.TakeLast(keptCount).Select(release => release.Version).ToList();
        var versions = retained.SelectMany(version => version.LongRunning.Select(version.VersionOf)).ToHashSet();
        var used = retained.Select(version => version.ConfigSecret).ToHashSet();
        foreach (var set in await Store.ListAsync(ReplicaSet.Resource, stop))
        {
            var spec = set.ToDocument()["spec"];
            var snapshots = spec.Items("template", "spec", "containers").SelectMany(one => one.Items("envFrom"))
                .Select(source => source.Text("secretRef", "name")).Where(IsSnapshot).ToList();

            // One without a snapshot predates releases, and one with replicas is still running.
            var isKept = snapshots.Count == 0 || spec.Number("replicas") > 0
                || versions.Contains(spec.Text("template", "metadata", "annotations", AppVersion.VersionAnnotation));
            if (isKept) used.UnionWith(snapshots);
            else await Store.DeleteAsync(set.Key, stop);
        }

        var secrets = (await Store.ListAsync(Secret.Resource, stop)).Select(secret => secret.Name);
        var obsolete = secrets.Where(name => IsSnapshot(name) && !used.Contains(name)).ToList();
        foreach (var name in await SecretUsers.WithoutUsedAsync(Store, obsolete, stop))
        {
            await Store.DeleteAsync(Store.KeyOf(Secret.Resource, name), stop);
        }

        return dropped;
    }
}
