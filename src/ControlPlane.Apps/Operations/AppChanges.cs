using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Rollouts;
using ControlPlane.Apps.Sessions;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Operations;

/// <summary>The <c>app</c> commands that change an app.</summary>
internal static partial class AppChanges
{
    /// <param name="changes">A null value removes the variable.</param>
    public static async Task ConfigureAsync(
        AppSession app, (string Name, string? Value)[] changes, CancellationToken stop)
    {
        app.NameTarget();
        var release = await ConfigureAsync(await app.ReleaserAsync(stop), changes, stop);
        var name = app.Store.Name;
        app.Terminal.Error.WriteLines(BuiltInConfig.WarningsOf(release?.Version));
        if (release is not null) await app.AnnounceAsync(release, stop);
        else app.Terminal.Out.WriteLine($"Saved. {name} has no release yet; its next deploy uses this config.");
    }

    /// <returns>Null if the app has no release yet, so that the config was only saved.</returns>
    public static async Task<AppRelease?> ConfigureAsync(
        AppReleaser releaser, (string Name, string? Value)[] changes, CancellationToken stop)
    {
        foreach (var (name, value) in changes)
        {
            if (value is null || (VariableName().IsMatch(name) && name != "PORT")) continue;
            throw new InputException(name == "PORT" ? "PORT is reserved; use `controlplane deploy --port`"
                : $"\"{name}\" is not a variable name: use letters, digits and _, and start with a letter or _");
        }

        var store = releaser.Store;
        if ((await store.ReleasesAsync(stop)).Count == 0)
        {
            await releaser.SaveConfigAsync(await ChangedAsync(), stop);
            return null;
        }

        var names = string.Join(", ", changes.Select(one => one.Name).Distinct());
        var description = $"{(changes[0].Value is null ? "Unset" : "Set")} {names}";

        // The config is read with the lock held, so that concurrent changes do not overwrite each other.
        return await releaser.ReleaseAsync(async () =>
        {
            var version = await store.RunningAsync(stop);
            var config = await ChangedAsync();
            var snapshot = version.Settings.Build.Config.Count == 0 ? null : version.ConfigSecret;
            var released = await store.ConfigAsync(snapshot, stop);
            var unbuilt = BuiltInConfig.ChangedIn(version, released, config).Intersect(changes.Select(one => one.Name));
            if (string.Join(", ", unbuilt) is not [_, ..] builtIn)
            {
                return new(BuiltInConfig.Mark(version, released, config), config, description);
            }

            await releaser.SaveConfigAsync(config, stop);
            throw new UserException("the config is saved, but not released, because the image was built with an "
                + $"earlier value of {builtIn}; to build and release it, run `controlplane deploy`");
        }, stop);

        async Task<JsonObject> ChangedAsync()
        {
            var config = await store.ConfigAsync(null, stop);

            // The last value of a name counts.
            foreach (var (name, value) in Enumerable.Reverse(changes).DistinctBy(one => one.Name))
            {
                if (value is not null) config[name] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value));
                else if (!config.Remove(name)) throw AppReports.NotSet(name);
            }

            return config;
        }
    }

    public static async Task RestartAsync(AppSession app, string[] processes, CancellationToken stop)
    {
        await RestartAsync(await app.ReleaserAsync(stop), processes, stop);
        app.Terminal.Out.WriteLine($"Restarted {app.Store.Name}");
    }

    public static async Task RestartAsync(AppReleaser releaser, string[] processes, CancellationToken stop)
    {
        var known = (await releaser.Store.CurrentAsync(stop)).Version.LongRunning.ToList();
        if (processes.Except(known).FirstOrDefault() is { } unknown) throw AppReports.NoProcess(unknown, known);
        await releaser.RestartAsync([.. processes.Distinct()], stop);
    }

    /// <summary>The setting is not part of a release, so it takes effect at once and outlasts a rollback.</summary>
    public static async Task SetRequestLogAsync(AppSession app, bool isOn, CancellationToken stop)
    {
        var store = app.Store;
        await store.WriteAsync(store.KeyOf(Service.Resource), service =>
        {
            if (service is null) throw new UserException($"{store.Name} has no web process; deploy one first");
            var annotations = service.Metadata().ObjectOrNew("annotations");
            if (isOn) annotations[ServiceTraffic.RequestLogAnnotation] = "true";
            else annotations.Remove(ServiceTraffic.RequestLogAnnotation);
            return service;
        }, stop);
        app.Terminal.Out.WriteLine(isOn ? $"The log of {store.Name} gets every request, if the cluster retains logs"
            : $"The log of {store.Name} gets only the requests that the proxy fails");
    }

    public static async Task ScaleAsync(
        AppSession app, (string Process, string? Count)[] changes, CancellationToken stop)
    {
        var version = (await app.Store.CurrentAsync(stop)).Version;

        // Check all arguments first, so that a typo changes nothing.
        var counts = changes.Select(change => CountOf(version, change.Process, change.Count)).ToList();
        foreach (var ((process, _), count) in changes.Zip(counts))
        {
            if (version.Settings.FindSchedule(process) is not null)
            {
                await ScheduleWriter.SuspendAsync(app.Store, version, process, count == 0, app.Terminal.Out, stop);
                continue;
            }

            var key = app.Store.KeyOf(Deployment.Resource, version.NameOf(process));
            await app.Store.WriteAsync(key, old => AppVersion.Scale(old, key.Name, count), stop);
            app.Terminal.Out.WriteLine($"{process}: scaling to {count}");
        }
    }

    /// <summary>Releases the image and what its code needs. The target keeps its config, hosts and sizes.</summary>
    /// <param name="number">Null for the current release.</param>
    /// <param name="copiesAll">Whether the target gets the source's settings instead of keeping any.</param>
    public static async Task PromoteAsync(
        AppSession app, int? number, string @namespace, string[] hosts, bool copiesAll, CancellationToken stop)
    {
        if (@namespace == app.Store.Namespace || !NamespaceName().IsMatch(@namespace))
        {
            throw new InputException($"--to: \"{@namespace}\" must be the name of another namespace");
        }

        var source = await app.Store.ReleaseAsync(number, stop);
        var target = app with { Store = app.Store with { Namespace = @namespace } };

        // The target gets its own copy, which must outlast the source's releases.
        var image = await target.CopyImageAsync(source.Version, null, stop);
        target.NameTarget();
        var release = await (await target.ReleaserAsync(stop)).ReleaseAsync(async () =>
        {
            var current = (await target.Store.ReleasesAsync(stop)).LastOrDefault()?.Version ?? await FirstAsync();
            var version = current with
            {
                Namespace = @namespace,
                Image = image,
                Flags = DeployFlags.ForPromotion(source.Version, current),
                Processes = source.Version.Processes,
                Port = Promotion.PortOf(source.Version, current),
                Settings = copiesAll ? source.Version.Settings : Promotion.Merge(source.Version, current),
                UserId = source.Version.UserId,
                IsAdopted = source.Version.IsAdopted,
            };
            var config = await target.Store.ConfigAsync(null, stop);
            version = AppSchedules.ForPromotion(version, source.Version);
            var replaced = (await target.Store.ReleasesAsync(stop)).LastOrDefault()?.Version;
            version = DatabaseCarryOver.ForPromotion(
                version, source.Version, replaced, config, app.Terminal.Out, copiesAll);
            return new(version.WithHosts(hosts), config, $"Promote v{source.Number} of {app.Store.Namespace}");
        }, stop);
        await PrintDifferencesAsync(app, source.Version, target.Store, release.Version, stop);
        await target.AnnounceAsync(release, stop);

        // The settings of an app that predates releases are the edits of its Deployments.
        async Task<AppVersion> FirstAsync()
        {
            var existing = await target.Store.ListAsync(Deployment.Resource, stop);
            var hasOwnSettings = existing.Any(old => DefaultsMarkers.PredatesReleases(old.ToDocument()));
            return hasOwnSettings ? source.Version with { Settings = AppSettings.Empty } : source.Version;
        }
    }

    public static async Task DestroyAsync(AppSession app, CancellationToken stop)
    {
        var store = app.Store;

        // The lock keeps a concurrent release from recreating objects. Traffic stops first, and the releases go last.
        var context = await app.ContextAsync(stop);
        var held = await new AppReleaser(context).LockAsync(stop);
        await held.PauseDatabaseControllerAsync(stop);
        if (await SavedAccessRules.SaveCurrentAsync(store, stop))
        {
            app.Terminal.Out.WriteLine($"Keeping the access rules for the next deploy of {store.Name}");
        }

        var keys = await store.ServiceKeysAsync(stop);
        foreach (var resource in (ResourceDescriptor[])[IngressView.Resource, Service.Resource, Deployment.Resource,
            Job.Resource, Pod.Resource, PersistentVolumeClaim.Resource, Secret.Resource, ConfigMap.Resource])
        {
            keys.AddRange((await store.ListAsync(resource, stop)).Select(one => one.Key));
        }

        await DatabaseDestruction.SelectDatabasesAsync(app, keys, stop);
        var volumes = new VolumeDestruction(context, held);
        await volumes.SelectAsync(keys, stop);
        if (keys.Count > 0)
        {
            // Unlabeled objects go first, so that an interrupted command can be repeated.
            var tags = (await store.Client.ListAsync(ImageTag.Resource, new(store.Namespace), stop)).Items
                .Where(tag => tag.As<ImageTag>().Spec is { Tag: "latest" } spec && spec.Repository == store.Name);
            keys.InsertRange(0, [store.KeyOf(Secret.Resource, store.EnvSecret), .. tags.Select(tag => tag.Key)]);
        }

        await DatabaseDestruction.FlushBeforeDestroyAsync(app, held, keys, stop);
        foreach (var key in keys)
        {
            await held.RenewAsync(stop);
            if (await volumes.TryBackUpAsync(key, stop)) await DatabaseDestruction.DeletePartAsync(store, key, stop);
        }

        await held.UnlockAsync(stop);
        await volumes.WaitForDeletionAsync(stop);
        app.Terminal.Out.WriteLine(keys.Count > 0 ? $"Destroyed {store.Name}"
            : throw new UserException($"there is no app \"{store.Name}\"; see `controlplane app list`"));
        DatabaseDestruction.PrintKeptNotice(app, keys);
    }

    private static async Task PrintDifferencesAsync(
        AppSession app, AppVersion source, AppStore target, AppVersion promoted, CancellationToken stop)
    {
        var output = app.Terminal.Out;
        var settings = Promotion.Differences(source, promoted).ToList();
        output.WriteLines(settings);
        if (settings.Count > 0) output.WriteLine($"To use the settings of {source.Namespace}, add --all-settings.");
        try
        {
            var own = await target.ConfigAsync(promoted.ConfigSecret, stop);
            var theirs = await app.Store.ConfigAsync(source.ConfigSecret, stop);
            output.WriteLines(theirs.Where(pair => !own.ContainsKey(pair.Key))
                .Select(pair => $"{pair.Key} is set in {source.Namespace}, but not in {promoted.Namespace}"));
        }
        catch (ApiException unreadable) when (unreadable.Status.Code is 403 or 404)
        {
            // A promotion does not need the permission to read the source's Secrets.
            output.WriteLine($"The variables were not compared: {unreadable.Message}");
        }
    }

    private static int CountOf(AppVersion version, string process, string? given)
    {
        var known = version.LongRunning.Concat(version.Settings.Schedules.Select(one => one.Name)).ToList();
        if (!known.Contains(process)) throw AppReports.NoProcess(process, known);
        if (version.Settings.FindSchedule(process) is not null && given is not ("0" or "1"))
        {
            throw new InputException($"{process}: a schedule cannot have \"{given}\"; use 0 to suspend it, or 1");
        }

        if (int.TryParse(given, out var count) && count >= 0) return count;
        throw new InputException($"{process}: \"{given}\" is not a count of 0 or more");
    }

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex VariableName();

    [GeneratedRegex(@"^[a-z0-9-]{1,63}\z")]
    private static partial Regex NamespaceName();
}
