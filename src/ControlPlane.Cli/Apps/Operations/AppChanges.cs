using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>The <c>app</c> commands that change an app.</summary>
internal static partial class AppChanges
{
    /// <param name="changes">A null value removes the variable.</param>
    public static async Task ConfigureAsync(
        AppSession app, (string Name, string? Value)[] changes, CancellationToken stop)
    {
        app.NameTarget();
        if (await new ConfigChange(app.NewRequests(), changes).RunAsync(stop) is not { } result)
        {
            var name = app.Store.Name;
            app.Terminal.Out.WriteLine($"Saved. {name} has no release yet; its next deploy uses this config.");
            return;
        }

        app.Terminal.Error.WriteLines(BuiltInConfig.WarningsOf((await app.Store.CurrentAsync(stop)).Version));
        await app.AnnounceAsync(result, stop);
    }

    public static async Task RestartAsync(AppSession app, string[] processes, CancellationToken stop)
    {
        ProcessSteps.RequireKnown((await app.Store.CurrentAsync(stop)).Version, processes);
        var request = new AppRequest { Action = AppAction.Restart, Processes = [.. processes.Distinct()] };
        await app.NewRequests().RunAsync(request, stop);
        app.Terminal.Out.WriteLine($"Restarted {app.Store.Name}");
    }

    public static async Task AbortAsync(AppSession app, CancellationToken stop)
    {
        var result = await app.NewRequests().AbortAsync(stop);
        if (result is { Failure: null } or { Release: not null })
        {
            throw new UserException("it was too late to stop the release; to go back, use `controlplane app rollback`");
        }

        app.Terminal.Out.WriteLine($"Aborted. {result.Outcome}".TrimEnd());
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
                await SuspendAsync(app, version, process, count == 0, stop);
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
        var release = new SpecRelease(target, stop);
        var description = $"Promote v{source.Number} of {app.Store.Namespace}";
        var (result, promoted) = await release.RunAsync(description, async () =>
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
                version, source.Version, replaced, config, app.Terminal.Out, copiesAll).WithHosts(hosts);
            await release.CheckAsync(version);
            return version;
        });
        await PrintDifferencesAsync(app, source.Version, target.Store, promoted, stop);
        await target.AnnounceAsync(result, stop);

        // The settings of an app that predates releases are the edits of its Deployments.
        async Task<AppVersion> FirstAsync()
        {
            var existing = await target.Store.ListAsync(Deployment.Resource, stop);
            var hasOwnSettings = existing.Any(old => DefaultsMarkers.PredatesReleases(old.ToDocument()));
            return hasOwnSettings ? source.Version with { Settings = AppSettings.Empty } : source.Version;
        }
    }

    // Like a process's count, this outlasts releases.
    private static async Task SuspendAsync(
        AppSession app, AppVersion version, string name, bool isSuspended, CancellationToken stop)
    {
        var key = app.Store.KeyOf(CronJob.Resource, version.NameOf(name));
        var written = (await app.Store.WriteAsync(key, job =>
        {
            if (job is null) throw new UserException($"cronjob/{key.Name} is missing; deploy again");
            job.ObjectOrNew("spec")["suspend"] = isSuspended;
            return job;
        }, stop)).ToDocument();
        app.Terminal.Out.WriteLine(CommitSteps.Describe(written));
        if (!isSuspended) return;
        app.Terminal.Out.WriteLines(written.Items("status", "active").Select(run =>
            $"{name}: job/{run.Text("name")} is still running; `controlplane app status` shows when it has ended"));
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
            var own = await target.ConfigAsync(null, stop);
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

    [GeneratedRegex(@"^[a-z0-9-]{1,63}\z")]
    private static partial Regex NamespaceName();
}
