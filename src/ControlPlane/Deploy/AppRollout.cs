using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Commands;
using ControlPlane.Server.Applying;
using ControlPlane.Server.Messages;

namespace ControlPlane.Deploy;

/// <summary>Replaces an app's running version with a new one, and restores it if that fails.</summary>
/// <param name="previous">The app's Deployments before this deploy.</param>
internal sealed class AppRollout(
    Cluster cluster, AppVersion app, IReadOnlyList<ResourceObject> previous, Terminal terminal, TimeSpan timeout)
{
    private readonly ProcessFollower _follower = new(cluster, app, terminal, timeout);
    private readonly Dictionary<string, ResourceObject> _written = [];

    public ResourceKey IngressKey => new(IngressView.Resource, app.Namespace, app.Name);

    private ResourceKey ServiceKey => new(Service.Resource, app.Namespace, app.Name);

    private ResourceKey ReleaseKey => new(Job.Resource, app.Namespace, app.NameOf(Procfile.Release));

    /// <summary>Finds name clashes, invalid values and missing permissions before anything changes.</summary>
    public async Task ValidateAsync(CancellationToken stop)
    {
        foreach (var process in app.LongRunning)
        {
            await WriteAsync(KeyOf(process), existing => app.DeploymentOf(process, existing), stop, isDryRun: true);
        }

        if (!app.HasWeb) return;
        await WriteAsync(ServiceKey, app.ServiceOf, stop, isDryRun: true);
        await WriteAsync(IngressKey, app.IngressOf, stop, isDryRun: true);
    }

    /// <exception cref="CommandException">The release or the rollout failed.</exception>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            if (app.Processes.ContainsKey(Procfile.Release)) await ReleaseAsync(stop);
            if (app.HasWeb)
            {
                // Create these early, so that the proxy starts meanwhile. An existing host changes only on success.
                await WriteAsync(ServiceKey, app.ServiceOf, stop);
                await WriteAsync(IngressKey, existing => existing ?? app.IngressOf(null), stop);
            }

            // Web is last, so that no visitor sees a version whose workers then fail.
            await RollOutAsync([.. app.LongRunning.Where(process => process != Procfile.Web)], stop);
            if (app.HasWeb) await RollOutAsync([Procfile.Web], stop);
        }
        catch (Exception failure) when (failure is CommandException or ApiException)
        {
            throw new CommandException($"{failure.Message}\n{await RollBackAsync(stop)}");
        }
        catch (Exception cut) when (cut is OperationCanceledException or IOException or HttpRequestException)
        {
            terminal.Error.WriteLine("What has started continues in the cluster. Deploy again to finish it.");
            throw;
        }

        if (app.HasWeb) await WriteAsync(IngressKey, app.IngressOf, stop);
        var obsolete = previous.Select(old => old.Key).Except(app.LongRunning.Select(KeyOf)).ToList();
        if (obsolete.Contains(KeyOf(Procfile.Web))) obsolete.AddRange(IngressKey, ServiceKey);
        foreach (var key in obsolete)
        {
            if (await FindOwnAsync(key, stop) is not { } found) continue;
            await DeleteAsync(found, stop);
            terminal.Out.WriteLine($"Deleted {ObjectLabel.Of(found)}, whose process is not in the Procfile");
        }
    }

    private async Task ReleaseAsync(CancellationToken stop)
    {
        // The Job has a fixed name, so that two migrations never run at once.
        if (await FindOwnAsync(ReleaseKey, stop) is { } last)
        {
            if (last.As<Job>() is { IsFinished: false, Status.Failed: 0 })
            {
                throw new CommandException($"job/{last.Name} of another deploy is still running; wait, or delete it");
            }

            await DeleteAsync(last, stop);
        }

        terminal.Out.WriteLine($"{Procfile.Release}: running job/{ReleaseKey.Name}");
        var job = await cluster.Client.CreateAsync(
            Job.Resource, app.Namespace, Manifests.Bytes(app.ReleaseJob(timeout)), WriteQuery.Default, stop);
        try
        {
            await _follower.WaitAsync(Procfile.Release, job, stop);
        }
        catch (CommandException)
        {
            // Keep a failed pod for its log. Any other could still start, after the deploy has been abandoned.
            var pods = await cluster.Client.ListAsync(
                Pod.Resource, new(app.Namespace, $"batch.kubernetes.io/controller-uid={job.Uid}"), stop);
            if (pods.Items.All(pod => !pod.As<Pod>().IsFinished)) await DeleteAsync(job, stop);
            throw;
        }
    }

    private async Task RollOutAsync(List<string> processes, CancellationToken stop)
    {
        foreach (var process in processes)
        {
            terminal.Out.WriteLine($"{process}: rolling out deployment/{app.NameOf(process)}");
            _written[process] = await WriteAsync(KeyOf(process), old => app.DeploymentOf(process, old), stop);
        }

        foreach (var process in processes) await _follower.WaitAsync(process, _written[process], stop);
    }

    /// <returns>A sentence about the resulting state.</returns>
    private async Task<string> RollBackAsync(CancellationToken stop)
    {
        if (_written.Count == 0) return "Nothing was rolled out.";
        if (previous.All(old => old.As<Deployment>() is { Replicas: > 0, Status.AvailableReplicas: 0 }))
        {
            return "No previous version was running, so this one stays for inspection. Fix it and deploy again.";
        }

        try
        {
            foreach (var (process, written) in _written)
            {
                if (previous.FirstOrDefault(old => old.Uid == written.Uid) is not { } before)
                {
                    await DeleteAsync(written, stop);
                    continue;
                }

                await WriteAsync(written.Key, current => Restore(current, before.ToDocument(), process), stop);
            }

            return "Rolled back to the previous version.";
        }
        catch (Exception failure) when (failure is CommandException or ApiException or IOException)
        {
            return $"The rollback failed too ({failure.Message}); use `kubectl rollout undo`.";
        }
    }

    private JsonObject Restore(JsonObject? current, JsonObject before, string process)
    {
        if (current is null) throw new CommandException($"deployment/{app.NameOf(process)} was deleted");
        if (!_follower.HasOwnVersion(current, process)) return current;
        current.ObjectOrNew("spec").Restore("template", before.ObjectOrNew("spec"));
        foreach (var flag in app.Flags.Keys)
        {
            current.Metadata().ObjectOrNew("annotations").Restore(flag, before.Metadata().ObjectOrNew("annotations"));
        }

        return current;
    }

    /// <param name="change">Returns the wanted object, given the stored one or null.</param>
    private async Task<ResourceObject> WriteAsync(
        ResourceKey key, Func<JsonObject?, JsonObject> change, CancellationToken stop, bool isDryRun = false)
    {
        var query = new WriteQuery("controlplane-deploy", isDryRun);
        return await Retries.WhileAsync(WriteOnceAsync, error => error is ApiException { IsConflict: true },
            ProcessFollower.PollInterval, Timeout.InfiniteTimeSpan, stop);

        async Task<ResourceObject> WriteOnceAsync()
        {
            var existing = await FindOwnAsync(key, stop);
            var json = Manifests.Bytes(change(existing?.ToDocument()));
            return await (existing is null
                ? cluster.Client.CreateAsync(key.Resource, key.Namespace, json, query, stop)
                : cluster.Client.UpdateAsync(key, null, json, query, stop));
        }
    }

    private async Task<ResourceObject?> FindOwnAsync(ResourceKey key, CancellationToken stop)
    {
        try
        {
            var found = await cluster.Client.GetAsync(key, stop);
            return found.ToDocument().Text("metadata", "labels", AppVersion.AppLabel) == app.Name ? found
                : throw new CommandException($"{ObjectLabel.Of(found)} exists and does not belong to the app "
                    + $"\"{app.Name}\"; delete it, or choose another --name");
        }
        catch (ApiException absent) when (absent.IsNotFound)
        {
            return null;
        }
    }

    private Task<ResourceObject> DeleteAsync(ResourceObject target, CancellationToken stop) =>
        cluster.Client.DeleteAsync(target.Key, new(DeletePropagation.Background, Uid: target.Uid), stop);

    private ResourceKey KeyOf(string process) => new(Deployment.Resource, app.Namespace, app.NameOf(process));
}
