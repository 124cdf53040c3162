using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Creates and changes Patroni's ConfigMaps, and its access to them.</summary>
internal sealed class PatroniState(AppStore store, MemberObjects objects, CancellationToken stop)
{
    private const string RestoreKey = "volume-before-restore", HistoryKey = "history-id";

    private ResourceKey SecretKey => store.KeyOf(Secret.Resource, objects.SharedName);

    private ResourceKey ConfigKey => store.KeyOf(ConfigMap.Resource, objects.ConfigName);

    /// <exception cref="UserException">The caller lacks a permission.</exception>
    public async Task GrantAsync(bool isDryRun)
    {
        var secret = await store.FindOwnAsync(SecretKey, stop)
            ?? await store.CreateAsync(Secret.Resource, objects.NewSecret(NewToken(), NewToken()), stop, isDryRun);
        var maps = objects.ConfigMapNames.Select(name => (ConfigMap.Resource, objects.NewConfigMap(name)));
        foreach (var (resource, document) in objects.NewAccess().Concat(maps))
        {
            try
            {
                await ReplaceAsync(resource, document, secret, isDryRun);
            }
            catch (ApiException noRole) when (isDryRun && resource == MemberObjects.RoleBindings && noRole.IsNotFound)
            {
                // The request was authorized, but the dry run has not stored the Role.
            }
            catch (ApiException denied) when (denied.Status.Code == 403)
            {
                throw new UserException("the first deploy with databases.postgres.replicas: 3 creates a Role, and so "
                    + $"needs the role admin in {store.Namespace}; later ones do not. {denied.Message}");
            }
        }
    }

    /// <summary>The garbage collector deletes what the Secret owns, which the role <c>edit</c> could not.</summary>
    public async Task DeleteAsync()
    {
        var labels = (await store.Client.FindAsync(SecretKey, stop))?.ToDocument().At("metadata", "labels");
        if (labels.Text(AppVersion.AppLabel) == store.Name) await store.DeleteAsync(SecretKey, stop);
    }

    /// <summary>Forgets the leader and the standbys, and lets a history start. No Patroni may be running.</summary>
    public async Task ResetAsync(string history)
    {
        await CreateMissingAsync();
        foreach (var name in objects.ConfigMapNames)
        {
            await ChangeAsync(name, map =>
            {
                var kept = new JsonObject();
                kept.Restore("config", map.Object("metadata", "annotations") ?? []);
                map.Metadata()["annotations"] = kept;
                if (name != objects.ConfigName) return;
                SetPause(map, isPaused: false);
                map["data"] = new JsonObject { [MemberObjects.SeedKey] = history, [HistoryKey] = history };
            });
        }
    }

    public async Task CreateMissingAsync()
    {
        foreach (var name in objects.ConfigMapNames)
        {
            if (await store.FindOwnAsync(store.KeyOf(ConfigMap.Resource, name), stop) is not null) continue;
            var secret = await store.Client.GetAsync(SecretKey, stop);
            await ReplaceAsync(ConfigMap.Resource, objects.NewConfigMap(name), secret, isDryRun: false);
        }
    }

    /// <summary>Returns the history that is starting. While there is one, only the first member may exist.</summary>
    public Task<string?> FindSeedAsync() => ReadAsync(objects.ConfigName, "data", MemberObjects.SeedKey);

    /// <summary>Returns the history if it has had standbys, which may thus be ahead of the first member.</summary>
    public async Task<string?> FindSharedHistoryAsync() =>
        await FindSeedAsync() is null ? await ReadAsync(objects.ConfigName, "data", HistoryKey) : null;

    public Task SetSeedAsync(string? history) => store.Client.MergePatchAsync(
        ConfigKey, new() { ["data"] = new JsonObject { [MemberObjects.SeedKey] = history } }, stop);

    /// <summary>Returns the volume that the first member had when an unfinished restore began.</summary>
    public Task<string?> FindRestoreAsync() => ReadAsync(objects.ConfigName, "data", RestoreKey);

    /// <summary>Records a restore and suspends failovers, or with null, ends both.</summary>
    public Task SetRestoreAsync(string? volume) => ChangeAsync(objects.ConfigName, map =>
    {
        SetPause(map, isPaused: volume is not null);
        if (volume is null) map.Object("data")?.Remove(RestoreKey);
        else map.ObjectOrNew("data")[RestoreKey] = volume;
    });

    /// <summary>Returns the pod that took the leader's lock last, unless it has released it.</summary>
    public Task<string?> FindLeaderAsync() => ReadAsync(objects.LeaderName, "metadata", "annotations", "leader");

    public static string NewToken() => RandomNumberGenerator.GetHexString(32, lowercase: true);

    private static void SetPause(JsonObject map, bool isPaused)
    {
        var annotations = map.Metadata().ObjectOrNew("annotations");
        var settings = JsonNode.Parse(annotations.TextOrNull("config") ?? "{}")!;
        settings["pause"] = isPaused;
        annotations["config"] = settings.ToJsonString();
    }

    private async Task<string?> ReadAsync(string name, params string[] path) =>
        (await store.Client.FindAsync(store.KeyOf(ConfigMap.Resource, name), stop))?.ToDocument().TextOrNull(path);

    private Task<ResourceObject> ChangeAsync(string name, Action<JsonObject> change) =>
        store.WriteAsync(store.KeyOf(ConfigMap.Resource, name), map =>
        {
            change(map ?? throw ApiErrors.NotFound(ConfigMap.Resource, name));
            return map;
        }, stop);

    private Task<ResourceObject> ReplaceAsync(
        ResourceDescriptor resource, JsonObject document, ResourceObject owner, bool isDryRun)
    {
        document.Metadata()["ownerReferences"] = JsonNode.Parse(
            $$"""[{"apiVersion": "v1", "kind": "Secret", "name": "{{owner.Name}}", "uid": "{{owner.Uid}}"}]""");
        return store.WriteAsync(store.KeyOf(resource, document.Text("metadata", "name")), stored =>
        {
            document.Metadata().Restore("resourceVersion", stored?.Metadata() ?? []);
            return document;
        }, stop, isDryRun);
    }
}
