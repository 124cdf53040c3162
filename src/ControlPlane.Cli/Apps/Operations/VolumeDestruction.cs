using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Decides which claims the destruction of an app deletes, and takes their last backups.</summary>
internal sealed class VolumeDestruction(AppSession app)
{
    private static readonly TimeSpan DeletionTime = TimeSpan.FromSeconds(30);

    private readonly List<string> _backedUp = [];
    private List<AppVolume> _volumes = [];

    private AppStore Store => app.Store;

    /// <summary>Removes the claims that an app of the namespace names as existing ones.</summary>
    /// <param name="doomed">What the destruction deletes.</param>
    public async Task SelectAsync(List<ResourceKey> doomed, CancellationToken stop)
    {
        if (!doomed.Exists(key => key.Resource == PersistentVolumeClaim.Resource)) return;
        _volumes = AppVolume.AllOf(await Store.FindRecordedAsync(stop));
        var deployments = await Store.Client.ListAsync(Deployment.Resource, new(Store.Namespace, AppLabels.App), stop);
        var named = deployments.Items.SelectMany(one => AppVersion.AppliedSettingsOf(one.ToDocument()).Volumes)
            .Select(volume => volume.Claim).OfType<string>()
            .Union(await ExternalClaimsOfReleasesAsync(stop));
        foreach (var claim in named)
        {
            if (!doomed.Remove(Store.KeyOf(PersistentVolumeClaim.Resource, claim))) continue;
            WarnOfKept(claim, "an app names it as an existing claim");
        }
    }

    /// <summary>Backs an object up if it is a volume's claim. Call it once the app's workloads are deleted.</summary>
    /// <returns>False if it must stay, because backups work in this cluster and this one has not.</returns>
    public async Task<bool> TryBackUpAsync(ResourceKey key, CancellationToken stop)
    {
        if (key.Resource != PersistentVolumeClaim.Resource) return true;
        if (!key.Name.StartsWith(AppVolume.PrefixOf(Store.Name), StringComparison.Ordinal)) return true;
        if (_volumes.Exists(volume => volume.Claim == key.Name && volume.IsBackupDisabled)) return true;
        var claim = await Store.Client.FindAsync<PersistentVolumeClaim>(key.Namespace, key.Name, stop);
        if (claim is not { Status.Phase: ClaimPhase.Bound } || DisposableClaims.Includes(claim.Metadata)) return true;

        await Poll.UntilAsync(() => IsUnusedAsync(key.Name, stop), AppStore.PollInterval * 2, app.Timeout,
            TimeProvider.System, stop);
        var backups = new BackupRequests(Store, key.Name);
        var isLocal = await Store.IsLocalAsync(claim, stop);

        // Once the kind is known to exist, a 404 means that someone has canceled the backup by deleting it.
        var hasKind = false;
        try
        {
            var earlier = await backups.ListAsync(stop);
            hasKind = true;
            var hasWorked = earlier.Exists(one => one.Status.Phase == VolumeCopyPhase.Succeeded);
            return Judge(await backups.RunAsync(app.Timeout, stop), hasWorked, isLocal);
        }
        catch (ApiException rejected) when (rejected.Status.Code is 403 or 422
            || (rejected.Status.Code == 404 && !hasKind))
        {
            WarnOfNoBackup(key.Name, rejected.Message);
            return true;
        }
    }

    /// <summary>Waits until the backed-up claims are gone, because the next deploy needs their names.</summary>
    public Task WaitForDeletionAsync(CancellationToken stop) => Poll.UntilAsync(async () =>
    {
        var claims = await Store.ListAsync(PersistentVolumeClaim.Resource, stop);
        return !claims.Any(claim => _backedUp.Contains(claim.Name));
    }, AppStore.PollInterval * 2, DeletionTime, TimeProvider.System, stop);

    private bool Judge(VolumeBackup backup, bool hasWorked, bool isLocal)
    {
        var claim = backup.Spec.Claim;
        var name = backup.Metadata.Name;
        var status = backup.Status;
        var outcome = BackupOutcome.Of(status);
        if (status.Phase == VolumeCopyPhase.Succeeded && outcome == BackupOutcome.Stored)
        {
            if (status.Message is [_, ..] remark) Warn($"volumebackup/{name}: {remark}");
            app.Terminal.Out.WriteLine($"Backed up {claim}. To get it back, deploy the app, and run: "
                + $"controlplane volume restore -n {Store.Namespace} {claim} --replace --backup {name}");
            _backedUp.Add(claim);
            return true;
        }

        var isImpossible = !isLocal || outcome == BackupOutcome.NoStorage;
        if (status.Phase == VolumeCopyPhase.Failed && isImpossible && !hasWorked)
        {
            if (!isLocal) WarnOfNoBackup(claim, status.Message);
            return true;
        }

        WarnOfKept(claim, status.CompletionTime is null ? $"volumebackup/{name} has not finished yet"
            : $"its last backup did not work ({status.Message ?? "it is not known to be complete"})");
        return false;
    }

    // A write during the backup would be missing from it.
    private async Task<bool> IsUnusedAsync(string claim, CancellationToken stop)
    {
        var pods = (await Store.ListAsync(Pod.Resource, stop)).Select(one => one.As<Pod>());
        return pods.Where(pod => pod.Spec.Volumes.Any(volume => volume.PersistentVolumeClaim?.ClaimName == claim))
            .All(pod => pod.IsFinished || StopFirst.PresumedExitOf(pod) < TimeProvider.System.GetUtcNow());
    }

    // Schedules, `release` and `run` have no Deployment.
    private async Task<List<string>> ExternalClaimsOfReleasesAsync(CancellationToken stop)
    {
        var selector = $"{AppLabels.App},{AppRelease.Label}";
        var releases = await Store.Client.ListAsync(ConfigMap.Resource, new(Store.Namespace, selector), stop);
        var apps = releases.Items.Select(one => one.ToDocument().Text("metadata", "labels", AppLabels.App));
        var claims = new List<string>();
        foreach (var name in apps.Distinct())
        {
            var volumes = AppVolume.AllOf(await (Store with { Name = name }).FindRecordedAsync(stop));
            claims.AddRange(volumes.Where(volume => volume.IsExternal).Select(volume => volume.Claim));
        }

        return claims;
    }

    private void WarnOfNoBackup(string claim, string? problem) =>
        Warn($"{claim} is deleted without a last backup: {problem}");

    private void WarnOfKept(string claim, string reason) => Warn($"the claim {claim} stays, because {reason}. "
        + $"To delete it, run: controlplane delete pvc {claim} -n {Store.Namespace}");

    private void Warn(string text) => app.Terminal.Error.WriteLine($"warning: {text}");
}
