using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>Reads and writes the objects of one app, with the caller's permissions.</summary>
internal sealed record AppStore(IResourceClient Client, string Namespace, string Name)
{
    private const string FieldManager = "controlplane-deploy";

    private static readonly TimeSpan ConflictPause = TimeSpan.FromMilliseconds(100);

    /// <summary>For a command that waits for an object.</summary>
    public static TimeSpan PollInterval { get; } = TimeSpan.FromMilliseconds(100);

    /// <inheritdoc cref="AppObjects.EnvSecretOf"/>
    public string EnvSecret => AppObjects.EnvSecretOf(Name);

    public ResourceKey KeyOf(ResourceDescriptor resource, string? name = null) =>
        new(resource, Namespace, name ?? Name);

    public async Task<IReadOnlyList<ResourceObject>> ListAsync(ResourceDescriptor resource, CancellationToken stop) =>
        (await Client.ListAsync(resource, new(Namespace, $"{AppVersion.AppLabel}={Name}"), stop)).Items;

    /// <summary>Returns the objects of the kinds that only schedules and databases use.</summary>
    public async Task<List<ResourceKey>> ServiceKeysAsync(CancellationToken stop)
    {
        var keys = new List<ResourceKey>();
        foreach (var resource in (ResourceDescriptor[])
            [CronJob.Resource, StatefulSet.Resource, NetworkPolicyView.Resource])
        {
            var label = resource == CronJob.Resource ? AppLabels.Schedule : AppLabels.Database;
            try
            {
                var found = await Client.ListAsync(resource, new(Namespace, $"{AppLabels.App}={Name},{label}"), stop);
                keys.AddRange(found.Items.Select(one => one.Key));
            }
            catch (ApiException denied) when (denied.Status.Code == 403)
            {
                // A role for apps without schedules and databases need not have these kinds.
                var settings = (await FindRecordedAsync(stop))?.Settings;
                if (settings is { Schedules.Count: > 0 } or { Databases.Count: > 0 }) throw;
            }
        }

        return keys;
    }

    public Task<App?> FindAppAsync(CancellationToken stop) => Client.FindAsync<App>(Namespace, Name, stop);

    /// <summary>Returns the retained releases, oldest first. Empty unless the current one is intact.</summary>
    public async Task<List<AppRelease>> ReleasesAsync(CancellationToken stop)
    {
        if (await FindAppAsync(stop) is not { Status.Release: { } current } app) return [];
        var stored = await ListAsync(ConfigMap.Resource, stop);
        var releases = AppRelease.VerifiedAmong(stored.Select(one => one.ToDocument()), app);
        return releases.LastOrDefault()?.Number == current ? releases : [];
    }

    /// <summary>Returns what the newest record claims, also of a deleted App. Use it only to protect data.</summary>
    public async Task<AppVersion?> FindRecordedAsync(CancellationToken stop)
    {
        if ((await ReleasesAsync(stop)).LastOrDefault() is { } current) return current.Version;
        var query = new ListQuery(Namespace, $"{AppVersion.AppLabel}={Name},{AppRelease.Label}");
        try
        {
            var stored = await Client.ListAsync(ConfigMap.Resource, query, stop);
            return stored.Items.Select(AppRelease.Of).MaxBy(release => release.Number)?.Version;
        }
        catch (UserException)
        {
            // An app with a damaged release can be destroyed too.
            return null;
        }
    }

    /// <exception cref="UserException">The app runs a release, but has no App that could make the next.</exception>
    public async Task RequireAdoptedAsync(CancellationToken stop)
    {
        if (await FindAppAsync(stop) is not null || await FindRecordedAsync(stop) is null) return;
        if ((await ListAsync(Deployment.Resource, stop)).Count == 0) return;
        throw new UserException($"{Name} runs without an App, so nothing would release the change; finish the "
            + "cluster's upgrade, as `controlplane status` shows, or deploy the app");
    }

    public async Task<AppRelease> CurrentAsync(CancellationToken stop) =>
        (await ReleasesAsync(stop)).LastOrDefault() ?? throw NoRelease();

    public UserException NoRelease() => new($"the app \"{Name}\" has no release in the namespace \"{Namespace}\"; "
        + "deploy it, or see `controlplane app list`");

    /// <param name="number">Null for the current release.</param>
    public async Task<AppRelease> ReleaseAsync(int? number, CancellationToken stop)
    {
        if (number is null) return await CurrentAsync(stop);
        return (await ReleasesAsync(stop)).Find(release => release.Number == number)
            ?? throw new UserException($"{Name} has no release v{number}; see `controlplane app releases`");
    }

    /// <summary>Returns a Secret's base64 values.</summary>
    /// <param name="secret">
    /// Null for <see cref="EnvSecret"/>. Only that may be missing, and the current release's copy then takes its place.
    /// </param>
    public async Task<JsonObject> ConfigAsync(string? secret, CancellationToken stop)
    {
        var found = secret is null ? await FindEnvSecretAsync(stop) ?? await FindReleasedConfigAsync(stop)
            : await Client.GetAsync(KeyOf(Secret.Resource, secret), stop);
        return found?.ToDocument().Object("data")?.DeepClone().AsObject() ?? [];
    }

    public async Task<ResourceObject?> FindEnvSecretAsync(CancellationToken stop) =>
        await Client.FindAsync(KeyOf(Secret.Resource, EnvSecret), stop);

    /// <exception cref="UserException">The object exists, but is not the app's.</exception>
    public async Task<ResourceObject?> FindOwnAsync(ResourceKey key, CancellationToken stop)
    {
        var found = await Client.FindAsync(key, stop);
        if (found is not null) RequireOwn(key, found);
        return found;
    }

    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource, JsonObject document, CancellationToken stop, bool isDryRun = false) =>
        Client.CreateAsync(resource, Namespace, JsonBytes.Of(document), new(FieldManager, isDryRun), stop);

    /// <param name="change">Returns the wanted object, given the stored one or null. Repeated on a conflict.</param>
    public Task<ResourceObject> WriteAsync(
        ResourceKey key, Func<JsonObject?, JsonObject> change, CancellationToken stop, bool isDryRun = false)
    {
        return Client.RetryOnConflictAsync(key, WriteOnceAsync, stop, pause: ConflictPause);

        Task<ResourceObject> WriteOnceAsync(ResourceObject? existing)
        {
            if (existing is null) return CreateAsync(key.Resource, change(null), stop, isDryRun);
            RequireOwn(key, existing);
            var wanted = change(existing.ToDocument());
            return Client.UpdateAsync(key, null, JsonBytes.Of(wanted), new(FieldManager, isDryRun), stop);
        }
    }

    /// <summary>Deletes an object with its dependents. By default, a Job would leave its pods behind.</summary>
    public Task DeleteAsync(ResourceKey key, CancellationToken stop) =>
        Client.DeleteIfExistsAsync(key, new DeleteQuery(DeletePropagation.Background), stop);

    /// <summary>Returns a PersistentVolumeClaim, which it creates unless it exists.</summary>
    public async Task<ResourceObject> ClaimAsync(string name, string size, CancellationToken stop)
    {
        var key = KeyOf(PersistentVolumeClaim.Resource, name);
        if (await Client.FindAsync(key, stop) is { } found)
        {
            // A restore creates a claim without labels. Its name shows that it is meant for this app.
            if (found.ToDocument().At("metadata", "labels", AppVersion.AppLabel) is not null) RequireOwn(key, found);
            else await Client.MergePatchAsync(key, NewObject(key.Resource, name), stop);
            return found;
        }

        return await CreateAsync(key.Resource, AppObjects.NewClaim(Name, name, size), stop);
    }

    /// <summary>Raises a claim's request to a size.</summary>
    /// <returns>Why the claim keeps another size, or null.</returns>
    public async Task<string?> ResizeAsync(ResourceObject claim, string size, CancellationToken stop)
    {
        var present = claim.ToDocument().Text("spec", "resources", "requests", "storage");
        if (Quantity.Parse(size) == Quantity.Parse(present)) return null;
        if (Quantity.Parse(size) < Quantity.Parse(present)) return $"it has {present}, and a claim cannot shrink";
        var patch = new JsonObject();
        patch.ObjectOrNew("spec").ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = size;
        try
        {
            await Client.MergePatchAsync(claim.Key, patch, stop);
            return null;
        }
        catch (ApiException rejected) when (rejected.Status.Code is 403 or 422)
        {
            return $"it keeps {present}: {rejected.Message}";
        }
    }

    /// <inheritdoc cref="AppObjects.IsLocal"/>
    public async Task<bool> IsLocalAsync(PersistentVolumeClaim claim, CancellationToken stop)
    {
        if (claim.ClassName == "") return false;
        try
        {
            return AppObjects.IsLocal(claim, await Client.FindAsync<StorageClass>(null, claim.ClassName, stop));
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // The role of a namespace covers no StorageClass.
            return AppObjects.IsLocal(claim, null);
        }
    }

    public JsonObject NewObject(ResourceDescriptor resource, string name) => AppObjects.New(Name, resource, name);

    // A deploy must not overwrite an object that only shares a name with the app. Users may have created the editable
    // Secret with kubectl, so it needs no label.
    private void RequireOwn(ResourceKey key, ResourceObject item)
    {
        if (key == KeyOf(Secret.Resource, EnvSecret)) return;
        if (item.ToDocument().BelongsTo(Name)) return;
        throw new UserException($"{ObjectLabel.Of(item)} {AppObjects.ClashWith(Name)}");
    }

    private async Task<ResourceObject?> FindReleasedConfigAsync(CancellationToken stop)
    {
        var copy = (await ReleasesAsync(stop)).LastOrDefault()?.Version.ConfigSecret;
        return copy is null ? null : await Client.FindAsync(KeyOf(Secret.Resource, copy), stop);
    }
}
