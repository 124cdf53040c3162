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

    /// <summary>The Secret that users may edit. Each release runs on an immutable copy.</summary>
    public string EnvSecret => $"{Name}-env";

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
                var settings = (await ReleasesAsync(stop)).LastOrDefault()?.Version.Settings;
                if (settings is { Schedules.Count: > 0 } or { Databases.Count: > 0 }) throw;
            }
        }

        return keys;
    }

    /// <summary>Returns the retained releases, oldest first.</summary>
    public async Task<List<AppRelease>> ReleasesAsync(CancellationToken stop)
    {
        var query = new ListQuery(Namespace, $"{AppVersion.AppLabel}={Name},{AppRelease.Label}");
        var stored = await Client.ListAsync(ConfigMap.Resource, query, stop);
        return [.. stored.Items.Select(AppRelease.Of).OrderBy(release => release.Number)];
    }

    public async Task<AppRelease> CurrentAsync(CancellationToken stop) => (await ReleasesAsync(stop)).LastOrDefault()
        ?? throw new UserException($"the app \"{Name}\" has no release in the namespace \"{Namespace}\"; "
            + "deploy it, or see `controlplane app list`");

    /// <param name="number">Null for the current release.</param>
    public async Task<AppRelease> ReleaseAsync(int? number, CancellationToken stop)
    {
        if (number is null) return await CurrentAsync(stop);
        return (await ReleasesAsync(stop)).Find(release => release.Number == number)
            ?? throw new UserException($"{Name} has no release v{number}; see `controlplane app releases`");
    }

    /// <summary>
    /// Returns the current version. Throws if kubectl or another tool has replaced its image, because a release
    /// that only changes the config would silently bring the earlier image back.
    /// </summary>
    public async Task<AppVersion> RunningAsync(CancellationToken stop)
    {
        var (number, version, _, _, _) = await CurrentAsync(stop);
        foreach (var deployment in await ListAsync(Deployment.Resource, stop))
        {
            // Compare digests, because admission may rewrite the registry.
            var isReplaced = deployment.ToDocument().Items("spec", "template", "spec", "containers").Any(one =>
                version.NameOf(one.Text("name")) == deployment.Name
                && one.Text("image").Split('@')[^1] != version.Image.Split('@')[^1]);
            if (!isReplaced) continue;
            throw new UserException($"deployment/{deployment.Name} runs another image than the release v{number}; "
                + $"first deploy the code that you want, or run `controlplane app rollback v{number}`");
        }

        return version;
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

    /// <summary>Returns <see cref="EnvSecret"/> with the app's label, given the stored one or null.</summary>
    public JsonObject EditableConfigOf(JsonObject? stored)
    {
        var secret = stored ?? NewObject("v1", "Secret", EnvSecret);
        secret.Metadata().ObjectOrNew("labels")[AppVersion.AppLabel] = Name;
        return secret;
    }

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
    public async Task<ResourceObject> ClaimAsync(
        string name, string size, CancellationToken stop, bool isDryRun = false)
    {
        var key = KeyOf(PersistentVolumeClaim.Resource, name);
        if (await Client.FindAsync(key, stop) is { } found)
        {
            // A restore creates a claim without labels. Its name shows that it is meant for this app.
            if (found.ToDocument().At("metadata", "labels", AppVersion.AppLabel) is not null) RequireOwn(key, found);
            else if (!isDryRun) await Client.MergePatchAsync(key, NewObject("v1", "PersistentVolumeClaim", name), stop);
            return found;
        }

        var claim = NewObject("v1", "PersistentVolumeClaim", name);
        claim.ObjectOrNew("spec").SetTexts("accessModes", ["ReadWriteOnce"]);
        claim.ObjectOrNew("spec").ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = size;
        return await CreateAsync(PersistentVolumeClaim.Resource, claim, stop, isDryRun);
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

    /// <summary>Returns whether a claim is a directory on one node, which is what backups can copy.</summary>
    public async Task<bool> IsLocalAsync(PersistentVolumeClaim claim, CancellationToken stop)
    {
        if (claim.ClassName == "") return false;
        try
        {
            var found = await Client.FindAsync<StorageClass>(null, claim.ClassName, stop);
            if (found is not null) return found.Provisioner == StorageClass.Local;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // The role of a namespace covers no StorageClass.
        }

        return claim.ClassName == "local";
    }

    public JsonObject NewObject(string apiVersion, string kind, string name) => new()
    {
        ["apiVersion"] = apiVersion,
        ["kind"] = kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["labels"] = new JsonObject { [AppVersion.AppLabel] = Name } },
    };

    // A deploy must not overwrite an object that only shares a name with the app. Users may have created the editable
    // Secret with kubectl, so it needs no label.
    private void RequireOwn(ResourceKey key, ResourceObject item)
    {
        if (key == KeyOf(Secret.Resource, EnvSecret)) return;
        if (item.ToDocument().Text("metadata", "labels", AppVersion.AppLabel) == Name) return;
        throw new UserException($"{ObjectLabel.Of(item)} exists and does not belong to the app "
            + $"\"{Name}\"; delete it, or choose another --name");
    }

    private async Task<ResourceObject?> FindReleasedConfigAsync(CancellationToken stop)
    {
        var copy = (await ReleasesAsync(stop)).LastOrDefault()?.Version.ConfigSecret;
        return copy is null ? null : await Client.FindAsync(KeyOf(Secret.Resource, copy), stop);
    }
}
