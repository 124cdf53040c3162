using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Apps;
using ControlPlane.Platform;
using ControlPlane.Server.Applying;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Apps;

/// <summary>Replaces an app's running version with a new one, under the app's lock.</summary>
/// <param name="isFirst">Whether the app has no release yet.</param>
/// <param name="previous">The app's Deployments before this release.</param>
internal sealed class AppRollout(AppReleaser releaser, ReleaseLock held, AppRelease release, bool isFirst,
    IReadOnlyList<ResourceObject> previous)
{
    private readonly ProcessFollower _follower = new(releaser, release.Version, held);
    private readonly Dictionary<ResourceKey, ResourceObject> _written = [];

    private AppStore Store => releaser.Store;

    private AppVersion App => release.Version;

    private List<ResourceKey> Obsolete => [.. previous.Select(old => old.Key).Except(App.LongRunning.Select(KeyOf))];

    /// <summary>Finds name clashes, invalid values and missing permissions before anything changes.</summary>
    public static async Task ValidateAsync(AppStore store, AppVersion app, CancellationToken stop)
    {
        foreach (var process in app.LongRunning)
        {
            await store.WriteAsync(store.KeyOf(Deployment.Resource, app.NameOf(process)),
                existing => app.DeploymentOf(process, existing), stop, isDryRun: true);
        }

        foreach (var (name, size) in app.Claims) await store.ClaimAsync(name, size, stop, isDryRun: true);
        if (!app.HasWeb) return;
        await store.WriteAsync(store.KeyOf(Service.Resource), app.ServiceOf, stop, isDryRun: true);
        var own = await store.WriteAsync(store.KeyOf(IngressView.Resource), app.IngressOf, stop, isDryRun: true);
        foreach (var other in (await store.Client.ListAsync(IngressView.Resource, new(store.Namespace), stop)).Items)
        {
            if (other.Name != own.Name && RoutesOf(other).Intersect(RoutesOf(own)).FirstOrDefault() is { } route)
            {
                throw new CommandException($"ingress/{other.Name} already serves {route}; choose another --host");
            }
        }

        static IEnumerable<string> RoutesOf(ResourceObject ingress) => ingress.ToDocument().Items("spec", "rules")
            .SelectMany(rule => rule.Items("http", "paths"), (rule, path) => rule.Text("host") + path.Text("path"));
    }

    /// <exception cref="CommandException">The release process or the rollout failed.</exception>
    public async Task RunAsync(bool migrates, CancellationToken stop)
    {
        foreach (var (name, size) in App.Claims) await Store.ClaimAsync(name, size, stop);
        if (migrates && App.Processes.ContainsKey(Procfile.Release)) await MigrateAsync(stop);
        if (App.HasWeb)
        {
            // Create these early, so that the proxy starts meanwhile. An existing host changes only on success.
            await Store.WriteAsync(Store.KeyOf(Service.Resource), App.ServiceOf, stop);
            await Store.WriteAsync(Store.KeyOf(IngressView.Resource), old => old ?? App.IngressOf(null), stop);
        }

        // Web is last, so that no visitor sees a version whose workers then fail.
        await RollOutAsync([.. App.LongRunning.Where(process => process != Procfile.Web)], stop);
        if (App.HasWeb) await RollOutAsync([Procfile.Web], stop);

        // Unlike a deletion, this can be undone.
        foreach (var key in Obsolete) await ChangeAsync(key, old => AppVersion.Scale(old, key.Name, 0), stop);
    }

    /// <summary>Makes the changes that have no undo record, once the release is committed.</summary>
    public async Task FinishAsync(CancellationToken stop)
    {
        var (ingress, obsolete) = (Store.KeyOf(IngressView.Resource), Obsolete);
        if (App.HasWeb) await Store.WriteAsync(ingress, App.IngressOf, stop);
        if (obsolete.Contains(KeyOf(Procfile.Web))) obsolete.InsertRange(0, [ingress, Store.KeyOf(Service.Resource)]);
        foreach (var key in obsolete)
        {
            if (await Store.FindOwnAsync(key, stop) is not { } found) continue;
            await Store.DeleteAsync(key, stop);
            releaser.Out.WriteLine($"Deleted {ObjectLabel.Of(found)}, whose process is not in the Procfile");
        }
    }

    /// <returns>A sentence about the resulting state.</returns>
    public async Task<string> RevertAsync(CancellationToken stop)
    {
        if (_written.Count == 0) return "Nothing was rolled out.";
        if (isFirst && previous.All(old => old.As<Deployment>() is { Status.AvailableReplicas: 0 }))
        {
            return "No previous version was running, so this one stays for inspection. Fix it and deploy again.";
        }

        await held.RevertAsync(stop);
        var isDone = await Poll.UntilAsync(
            IsRevertedAsync, ProcessFollower.PollInterval, ReleaseLock.Duration, TimeProvider.System, stop);
        return isDone ? "Rolled back to the previous version." : "Rolling back; see `controlplane app status`.";

        async Task<bool> IsRevertedAsync()
        {
            await held.RenewAsync(stop);
            return (await Store.ListAsync(Deployment.Resource, stop)).Select(one => one.As<Deployment>()).All(one =>
                one.Status.ObservedGeneration >= one.Metadata.Generation
                && one.Status.Replicas == one.Status.UpdatedReplicas);
        }
    }

    private async Task MigrateAsync(CancellationToken stop)
    {
        // The Job has a fixed name, so that two migrations never run at once, even if a client is killed.
        var key = Store.KeyOf(Job.Resource, App.NameOf(Procfile.Release));
        if (await Store.FindOwnAsync(key, stop) is { } last)
        {
            if (last.As<Job>() is { IsFinished: false, Status.Failed: 0 })
            {
                throw new CommandException($"job/{last.Name} of another deploy is still running; wait, or delete it");
            }

            await Store.DeleteAsync(key, stop);
        }

        releaser.Out.WriteLine($"{Procfile.Release}: running job/{key.Name}");
        var job = await Store.CreateAsync(Job.Resource, App.ReleaseJob(releaser.Timeout), stop);
        try
        {
            await _follower.WaitAsync(Procfile.Release, job, stop);
        }
        catch (CommandException)
        {
            // Keep a failed pod for its log. Any other could still start, after the deploy has been abandoned.
            var pods = await Store.Client.ListAsync(
                Pod.Resource, new(App.Namespace, $"batch.kubernetes.io/controller-uid={job.Uid}"), stop);
            if (pods.Items.All(pod => !pod.As<Pod>().IsFinished)) await Store.DeleteAsync(key, stop);
            throw;
        }
    }

    private async Task RollOutAsync(List<string> processes, CancellationToken stop)
    {
        foreach (var process in processes)
        {
            releaser.Out.WriteLine($"{process}: rolling out deployment/{App.NameOf(process)}");
            await ChangeAsync(KeyOf(process), old => App.DeploymentOf(process, old), stop);
        }

        foreach (var process in processes) await _follower.WaitAsync(process, _written[KeyOf(process)], stop);
    }

    private async Task ChangeAsync(ResourceKey key, Func<JsonObject?, JsonObject> change, CancellationToken stop)
    {
        await held.RenewAsync(stop);
        _written[key] = await Store.WriteAsync(
            key, old => held.WithUndo(change(old?.DeepClone().AsObject()), old, release.ObjectName), stop);
    }

    private ResourceKey KeyOf(string process) => Store.KeyOf(Deployment.Resource, App.NameOf(process));
}
