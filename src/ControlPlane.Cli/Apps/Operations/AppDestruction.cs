using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Apps.Sessions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary><c>controlplane app destroy</c>: deletes an App, and all that its deletion keeps. Repeatable.</summary>
internal static class AppDestruction
{
    /// <summary>Starts the tags that keep the image of a printed manifest until that is applied.</summary>
    public const string ManifestTagPrefix = "git-";

    public static async Task RunAsync(AppSession app, CancellationToken stop)
    {
        var store = app.Store;
        var requests = app.NewRequests();
        var stored = await requests.WaitUntilIdleAsync(stop);
        if (await SavedAccessRules.SaveCurrentAsync(store, stop))
        {
            app.Terminal.Out.WriteLine($"Keeping the access rules for the next deploy of {store.Name}");
        }

        var keys = await PartsOfAsync(store, stop);
        await DatabaseDestruction.SelectDatabasesAsync(app, keys, stop);
        var volumes = new VolumeDestruction(app);
        await volumes.SelectAsync(keys, stop);
        if (keys.Count == 0 && stored is null)
        {
            throw new UserException($"there is no app \"{store.Name}\"; see `controlplane app list`");
        }

        // Unlabeled objects go first, so that an interrupted command can be repeated.
        keys.InsertRange(0, [store.KeyOf(Secret.Resource, store.EnvSecret), .. await TagsOfAsync(store, stop)]);

        // The databases must outlast the App for their last archive.
        await DatabaseDestruction.DetachAsync(app, keys, stop);
        if (stored is not null) await store.DeleteAsync(stored.Key, stop);
        await requests.WaitUntilIdleAsync(stop, isSilent: true);
        await DatabaseDestruction.FlushBeforeDestroyAsync(app, keys, stop);
        foreach (var key in keys)
        {
            if (!await volumes.TryBackUpAsync(key, stop)) continue;
            if (await store.FindAppAsync(stop) is not null)
            {
                throw new UserException($"{store.Name} was deployed again, so its destruction has stopped halfway; if "
                    + "it is in Git, remove it there; then repeat this command");
            }

            await store.DeleteAsync(key, stop);
        }

        await volumes.WaitForDeletionAsync(stop);
        app.Terminal.Out.WriteLine($"Destroyed {store.Name}");
        DatabaseDestruction.PrintKeptNotice(app, keys);
    }

    // Traffic stops first, and the releases go last.
    private static async Task<List<ResourceKey>> PartsOfAsync(AppStore store, CancellationToken stop)
    {
        var keys = await store.ServiceKeysAsync(stop);
        foreach (var resource in (ResourceDescriptor[])[IngressView.Resource, Service.Resource, Deployment.Resource,
            Job.Resource, Pod.Resource, PersistentVolumeClaim.Resource, Secret.Resource, ConfigMap.Resource])
        {
            keys.AddRange((await store.ListAsync(resource, stop)).Select(one => one.Key));
        }

        return keys;
    }

    private static async Task<List<ResourceKey>> TagsOfAsync(AppStore store, CancellationToken stop) =>
    [
        .. from tag in await store.Client.ListAsync<ImageTag>(new(store.Namespace), stop)
           where tag.Spec.Repository == store.Name
           let name = tag.Spec.Tag ?? ""
           where name == "latest" || name.StartsWith(ManifestTagPrefix, StringComparison.Ordinal)
           select tag.ToKey(),
    ];
}
