using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Replaces an app's running version with a new one, under the app's lock.</summary>
/// <param name="isFirst">Whether the app has no release yet.</param>
/// <param name="previous">The app's Deployments before this release.</param>
internal sealed class AppRollout(ReleaseContext context, ReleaseLock held, AppRelease release, bool isFirst,
    IReadOnlyList<ResourceObject> previous)
{
    private readonly ProcessFollower _follower = new(context, release.Version, held);
    private readonly Dictionary<ResourceKey, ResourceObject> _written = [];

    // Each Deployment before its first change, or null if it is new. Every undo record refers to this state.
    private readonly Dictionary<ResourceKey, JsonObject?> _original = [];
    private bool _isReady;

    private AppStore Store => context.Store;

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

        await VolumeProvisioner.ValidateAsync(store, app, stop);
        await ScheduleWriter.ValidateAsync(store, app, stop);
        if (!app.HasWeb) return;
        await store.WriteAsync(store.KeyOf(Service.Resource), app.ServiceOf, stop, isDryRun: true);
        var own = await store.WriteAsync(store.KeyOf(IngressView.Resource), existing =>
        {
            var ingress = app.IngressOf(existing);

            // Makes admission reject a host of another namespace, so that the deploy fails before anything changes.
            ingress.Metadata().ObjectOrNew("annotations")[HostAnnotations.Required] = "true";
            return ingress;
        }, stop, isDryRun: true);

        // That check does not cover a clash with another Ingress of the same namespace.
        foreach (var other in (await store.Client.ListAsync(IngressView.Resource, new(store.Namespace), stop)).Items)
        {
            if (other.Name != own.Name && RoutesOf(other).Intersect(RoutesOf(own)).FirstOrDefault() is { } route)
            {
                throw new UserException($"ingress/{other.Name} already serves {route}; choose another --host");
            }
        }

        static IEnumerable<string> RoutesOf(ResourceObject ingress) => ingress.ToDocument().Items("spec", "rules")
            .SelectMany(rule => rule.Items("http", "paths"), (rule, path) => rule.Text("host") + path.Text("path"));
    }

    /// <exception cref="UserException">The release process or the rollout failed.</exception>
    public async Task RunAsync(bool migrates, CancellationToken stop)
    {
        if (migrates && App.Processes.ContainsKey(Procfile.Release)) await MigrateAsync(stop);
        if (App.HasWeb)
        {
            // Create these early, so that the proxy starts meanwhile. An existing host changes only on success.
            await CreateAsync(Service.Resource, App.ServiceOf(null), stop);
            await CreateIngressAsync(stop);
        }

        await RollOutAsync([.. App.LongRunning], App.DeploymentOf, stop);
        _isReady = true;
    }

    /// <summary>Replaces the pods of processes, and changes nothing else.</summary>
    /// <exception cref="UserException">A process failed to start.</exception>
    public Task RestartAsync(List<string> processes, CancellationToken stop)
    {
        var now = TimeProvider.System.GetUtcNow().UtcDateTime.ToString("O");
        return RollOutAsync(processes, (process, deployment) =>
        {
            var template = deployment.Object("spec", "template") ?? throw AppVersion.NoDeployment(App.NameOf(process));
            template.Metadata().ObjectOrNew("annotations")[AppVersion.RestartAnnotation] = now;
            RolloutOrder.SetStrategy(deployment!, App.VolumeUseOf(process, deployment));
            return deployment!;
        }, stop);
    }

    /// <summary>Records what the commit changes, so that the controller can finish for a lost client.</summary>
    /// <param name="changesConfig">Whether the app's editable Secret gets the release's config.</param>
    /// <returns>The objects that the commit deletes.</returns>
    public async Task<List<string>> PrepareCommitAsync(bool changesConfig, CancellationToken stop)
    {
        await held.RenewAsync(stop);
        var ingress = Store.KeyOf(IngressView.Resource);
        var obsolete = Obsolete;
        var deleted = new List<string>();
        if (App.HasWeb) await Store.WriteAsync(ingress, WithNewHosts, stop);

        // Without a web process, the Ingress and the Service would lead nowhere.
        if (obsolete.Contains(KeyOf(Procfile.Web))) obsolete.InsertRange(0, [ingress, Store.KeyOf(Service.Resource)]);
        foreach (var key in obsolete)
        {
            if (await Store.FindOwnAsync(key, stop) is not { } stored) continue;

            // A rollback would create the Ingress again, without its rules.
            var policy = key == ingress ? IngressPolicy.Of(stored.As<IngressView>()) : null;
            if (policy is { RestrictsAccess: true } or { Routing.HostRedirects: not null }) continue;
            deleted.Add(ObjectLabel.Of(await RecordAsync(key, PendingAction.Obsolete)));
        }

        if (!changesConfig) return deleted;
        await RecordAsync(Store.KeyOf(Secret.Resource, App.ConfigSecret), PendingAction.ConfigSource);
        await Store.WriteAsync(Store.KeyOf(Secret.Resource, Store.EnvSecret),
            old => Pending(Store.EditableConfigOf(old), PendingAction.ConfigTarget), stop);
        return deleted;

        Task<ResourceObject> RecordAsync(ResourceKey key, PendingAction action) => Store.WriteAsync(key, old => Pending(
            old ?? throw new UserException($"{key.Name} was deleted during the release; try again"), action), stop);

        JsonObject WithNewHosts(JsonObject? old)
        {
            var wanted = App.IngressOf(old?.DeepClone().AsObject());
            return old is null || JsonNode.DeepEquals(old, wanted) ? wanted
                : Pending(old, SelectRules.Merge(old, wanted));
        }
    }

    /// <returns>A sentence about the resulting state.</returns>
    public async Task<string> RevertAsync(CancellationToken stop)
    {
        // Reverting a failed first deploy would delete the pods that show why it failed, and restore no service.
        var wasDown = isFirst && previous.All(old => old.As<Deployment>() is { Status.AvailableReplicas: 0 });
        if (wasDown && _written.Count > 0 && !_isReady)
        {
            return "No previous version was running, so this one stays for inspection. Fix it and deploy again.";
        }

        await held.ResolveAsync(stop);
        if (_written.Count == 0) return "Nothing was rolled out.";
        var isDone = await Poll.UntilAsync(
            IsRevertedAsync, ProcessFollower.PollInterval, ReleaseLock.Duration, TimeProvider.System, stop);
        return isDone ? "Rolled back to the previous version." : "Rolling back; see `controlplane app status`.";

        async Task<bool> IsRevertedAsync()
        {
            await held.KeepAsync(stop);
            return (await Store.ListAsync(Deployment.Resource, stop)).Select(one => one.As<Deployment>()).All(one =>
                DeploymentRollout.Of(one).HasReplacedAll && (one.Status.AvailableReplicas > 0 || !WasAvailable(one)));
        }

        bool WasAvailable(Deployment deployment) => deployment.Replicas > 0 && previous.Any(old =>
            old.Name == deployment.Metadata.Name && old.As<Deployment>().Status.AvailableReplicas > 0);
    }

    private async Task MigrateAsync(CancellationToken stop)
    {
        // The Job has a fixed name, so that two migrations never run at once, even if a client is killed.
        var key = Store.KeyOf(Job.Resource, App.NameOf(Procfile.Release));
        if (await Store.FindOwnAsync(key, stop) is { } last)
        {
            if (last.As<Job>() is { IsFinished: false, Status.Failed: 0 })
            {
                throw new UserException($"job/{last.Name} of another deploy is still running; wait, or delete it");
            }

            await Store.DeleteAsync(key, stop);
        }

        var job = await Store.CreateAsync(Job.Resource, App.ReleaseJob(context.Timeout), stop);
        context.Out.WriteLine($"{Procfile.Release}: running job/{key.Name}");
        try
        {
            await _follower.WaitAsync(Procfile.Release, job, stop);
        }
        catch (UserException)
        {
            // Keep a failed pod for its log. Any other could still start, after the deploy has been abandoned.
            var pods = await Store.Client.ListAsync(
                Pod.Resource, new(App.Namespace, $"batch.kubernetes.io/controller-uid={job.Uid}"), stop);
            if (pods.Items.All(pod => !pod.As<Pod>().IsFinished)) await Store.DeleteAsync(key, stop);
            throw;
        }
        catch (Exception cut) when (cut is OperationCanceledException or IOException or HttpRequestException)
        {
            context.Error.WriteLines([
                $"The migration goes on in job/{key.Name}, and its changes are not reverted.",
                $"  follow it: controlplane logs -f job/{key.Name} -n {App.Namespace}",
                $"  stop it:   controlplane delete job/{key.Name} -n {App.Namespace}",
            ]);
            throw;
        }
    }

    private async Task RollOutAsync(
        List<string> processes, Func<string, JsonObject?, JsonObject> change, CancellationToken stop)
    {
        // Web is last, so that no visitor sees a version whose workers then fail.
        foreach (var group in processes.GroupBy(process => process == Procfile.Web).OrderBy(group => group.Key))
        {
            foreach (var process in group)
            {
                var key = KeyOf(process);
                context.Out.WriteLine($"{process}: rolling out deployment/{key.Name}");
                await ChangeAsync(key, old => change(process, old), stop);
            }

            // All of them are written first, so that they start in parallel.
            foreach (var process in group) await FollowAsync(process, stop);
        }
    }

    // Heroku starts only web, so its Procfiles also have lines for one-off commands.
    private async Task FollowAsync(string process, CancellationToken stop)
    {
        var key = KeyOf(process);
        var isNew = _original[key] is not { } original || (isFirst && !DefaultsMarkers.PredatesReleases(original));
        var mayBeOneOff = isNew && App.HasWeb && process != Procfile.Web && App.Settings.Of(process).Replicas is null;
        try
        {
            await _follower.WaitAsync(process, _written[key], stop);
        }
        catch (UserException failure) when (mayBeOneOff)
        {
            if (await _follower.ExitCodeOfAsync(process, _written[key], stop) is not { } code) throw;
            var hint = $"If it is a one-off command, set processes.{process}.replicas to 0 in {Appfile.FileName}.";
            if (code != 0) throw new UserException(failure.Summary, [.. failure.Details, hint]);
            await ChangeAsync(key, old => AppVersion.Scale(old, key.Name, 0), stop);
            context.Error.WriteLine($"warning: {process} exited with code 0, and is scaled to 0 as a one-off command; "
                + $"to run it continuously: controlplane app scale {process}=1");
        }
    }

    // The change and its undo record are one write, so a killed client leaves nothing that cannot be reverted.
    private async Task ChangeAsync(ResourceKey key, Func<JsonObject?, JsonObject> change, CancellationToken stop)
    {
        await held.RenewAsync(stop);
        _written[key] = await Store.WriteAsync(key, old =>
        {
            if (!_written.ContainsKey(key)) _original[key] = old;
            return held.WithUndo(change(old?.DeepClone().AsObject()), _original[key], release.ObjectName);
        }, stop);
    }

    private async Task CreateIngressAsync(CancellationToken stop)
    {
        if (await Store.FindOwnAsync(Store.KeyOf(IngressView.Resource), stop) is not null) return;
        var rules = await SavedAccessRules.ReadAsync(Store, stop);
        await CreateAsync(IngressView.Resource, await rules.ApplyAsync(Store, App.IngressOf(null), stop), stop);
        if (!rules.IsEmpty) context.Out.WriteLine($"Applied the saved access rules of the Secret {Store.Name}.access");
    }

    private async Task CreateAsync(ResourceDescriptor resource, JsonObject document, CancellationToken stop)
    {
        if (await Store.FindOwnAsync(Store.KeyOf(resource), stop) is not null) return;
        await Store.CreateAsync(resource, Pending(document, PendingAction.Created), stop);
    }

    private JsonObject Pending(JsonObject document, PendingAction action) =>
        held.WithPending(document, release.ObjectName, action);

    private ResourceKey KeyOf(string process) => Store.KeyOf(Deployment.Resource, App.NameOf(process));
}
