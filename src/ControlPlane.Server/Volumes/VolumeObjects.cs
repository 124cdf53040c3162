using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;

namespace ControlPlane.Server.Volumes;

/// <summary>The consistent reads and the writes that backups, restores and moves share.</summary>
internal sealed class VolumeObjects(IResourceClient client, CancellationToken stop)
{
    public static bool Uses(Pod pod, string claim) =>
        !pod.IsFinished && pod.Spec.Volumes.Any(volume => volume.ClaimNameIn(pod.Metadata.Name) == claim);

    public static ResourceKey KeyOf<T>(T item) where T : class, IResource<T> =>
        new(T.Resource, item.Metadata.Namespace, item.Metadata.Name);

    public static JsonObject Annotating(string key, string? value) =>
        new() { ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [key] = value } } };

    public async Task<T?> FindAsync<T>(string? @namespace, string name) where T : class, IResource<T>
    {
        try
        {
            return (await client.GetAsync(new(T.Resource, @namespace, name), stop)).As<T>();
        }
        catch (ApiException rejection) when (rejection.IsNotFound)
        {
            return null;
        }
    }

    public async Task<T> GetAsync<T>(string? @namespace, string name) where T : class, IResource<T> =>
        (await client.GetAsync(new(T.Resource, @namespace, name), stop)).As<T>();

    public async Task<List<T>> ListAsync<T>(string? @namespace) where T : class, IResource<T> =>
        [.. (await client.ListAsync(T.Resource, new(@namespace), stop)).Items.Select(item => item.As<T>())];

    public async Task<T> CreateAsync<T>(string? @namespace, JsonObject document, bool dryRun = false)
        where T : class, IResource<T>
    {
        document["apiVersion"] = T.Resource.Kind.ApiVersion;
        document["kind"] = T.Resource.Kind.Kind;
        return (await client.CreateAsync(T.Resource, @namespace, JsonBytes.Of(document), new(DryRun: dryRun), stop))
            .As<T>();
    }

    public Task PatchAsync<T>(T item, JsonObject patch, string? subresource = null) where T : class, IResource<T> =>
        client.PatchAsync(KeyOf(item), subresource, PatchKind.Merge, JsonBytes.Of(patch), WriteQuery.Default, stop);

    public async Task DeleteAsync<T>(T item) where T : class, IResource<T>
    {
        try
        {
            await client.DeleteAsync(KeyOf(item), new(Uid: item.Metadata.Uid), stop);
        }
        catch (ApiException rejection) when (rejection.IsNotFound || rejection.IsConflict)
        {
            // Already deleted.
        }
    }

    public async Task<List<Pod>> PodsOfAsync(string @namespace, string claim) =>
        (await ListAsync<Pod>(@namespace)).FindAll(pod => Uses(pod, claim));

    /// <exception cref="VolumeCopyException">The claim has no local volume.</exception>
    public async Task<PersistentVolume> VolumeOfAsync(PersistentVolumeClaim claim)
    {
        if (claim is not { Status.Phase: "Bound", Spec.VolumeName: { } name })
        {
            throw new VolumeCopyException($"claim {claim.Metadata.Name} is not bound; start a pod that mounts it");
        }

        var volume = await GetAsync<PersistentVolume>(null, name);
        return volume.LocalNode is not null && volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid ? volume
            : throw new VolumeCopyException(
                $"claim {claim.Metadata.Name} is not of the built-in provisioner; use the tools of its storage");
    }
}
