using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Patches;

namespace ControlPlane.Client;

/// <summary>
/// The common operations on top of <see cref="IResourceClient"/>. Every read goes to the server, never to a cache.
/// </summary>
internal static class ResourceClientExtensions
{
    /// <summary>Awaits any request to the API, and returns null if the server responds with 404.</summary>
    public static async Task<T?> OrNullIfNotFound<T>(this Task<T> request) where T : class?
    {
        try
        {
            return await request;
        }
        catch (ApiException absent) when (absent.IsNotFound)
        {
            return null;
        }
    }

    /// <summary>Reads the cluster's settings.</summary>
    public static async Task<ClusterSettings> GetSettingsAsync(
        this IResourceClient client, CancellationToken cancellationToken) =>
        ClusterSettings.Of(await client.FindAsync<ConfigMap>(ClusterFeature.Key, cancellationToken));

    /// <summary>Gets an object, or returns null if it does not exist.</summary>
    public static Task<ResourceObject?> FindAsync(
        this IResourceClient client, ResourceKey key, CancellationToken cancellationToken) =>
        client.GetAsync(key, cancellationToken).OrNullIfNotFound();

    /// <summary>Gets an object's typed view, or returns null if the object does not exist.</summary>
    public static async Task<T?> FindAsync<T>(
        this IResourceClient client, ResourceKey key, CancellationToken cancellationToken)
        where T : class, IResource<T> =>
        (await client.FindAsync(key, cancellationToken))?.As<T>();

    /// <summary>Gets an object's typed view, or returns null if the object does not exist.</summary>
    /// <param name="namespace">Null for a cluster-scoped kind.</param>
    public static Task<T?> FindAsync<T>(
        this IResourceClient client, string? @namespace, string name, CancellationToken cancellationToken)
        where T : class, IResource<T> =>
        client.FindAsync<T>(new ResourceKey(T.Resource, @namespace, name), cancellationToken);

    /// <summary>Gets the typed view of an object that must exist.</summary>
    /// <param name="namespace">Null for a cluster-scoped kind.</param>
    public static async Task<T> GetAsync<T>(
        this IResourceClient client, string? @namespace, string name, CancellationToken cancellationToken)
        where T : class, IResource<T> =>
        (await client.GetAsync(new ResourceKey(T.Resource, @namespace, name), cancellationToken)).As<T>();

    /// <summary>Lists the typed views of all matching objects.</summary>
    public static async Task<List<T>> ListAsync<T>(
        this IResourceClient client, ListQuery query, CancellationToken cancellationToken)
        where T : class, IResource<T>
    {
        var list = await client.ListAsync(T.Resource, query, cancellationToken);
        return [.. list.Items.Select(item => item.As<T>())];
    }

    /// <summary>Creates an object, and returns its typed view as stored.</summary>
    /// <param name="document">Gets the <c>apiVersion</c> and <c>kind</c> of <typeparamref name="T"/>.</param>
    public static async Task<T> CreateAsync<T>(
        this IResourceClient client, string? @namespace, JsonObject document, CancellationToken cancellationToken,
        WriteQuery? query = null)
        where T : class, IResource<T>
    {
        document["apiVersion"] = T.Resource.Kind.ApiVersion;
        document["kind"] = T.Resource.Kind.Kind;
        var created = await client.CreateAsync(
            T.Resource, @namespace, JsonBytes.Of(document), query ?? WriteQuery.Default, cancellationToken);
        return created.As<T>();
    }

    /// <summary>Returns the key of a typed view.</summary>
    public static ResourceKey ToKey<T>(this T item) where T : class, IResource<T> =>
        new(T.Resource, item.Metadata.Namespace, item.Metadata.Name);

    /// <summary>Deletes this object, but never a successor with its name. Returns false if it is gone.</summary>
    public static Task<bool> DeleteIfExistsAsync<T>(
        this IResourceClient client, T item, CancellationToken cancellationToken) where T : class, IResource<T> =>
        client.DeleteIfExistsAsync(item.ToKey(), new DeleteQuery(Uid: item.Metadata.Uid), cancellationToken);

    /// <summary>Deletes an object. Returns false if it does not exist.</summary>
    public static Task<bool> DeleteIfExistsAsync(
        this IResourceClient client, ResourceKey key, CancellationToken cancellationToken) =>
        client.DeleteIfExistsAsync(key, DeleteQuery.Default, cancellationToken);

    /// <summary>
    /// Deletes an object. Returns false if it does not exist, or if it fails the UID or <c>resourceVersion</c>
    /// precondition of <paramref name="query"/>: then the object that the caller meant no longer exists either.
    /// </summary>
    public static async Task<bool> DeleteIfExistsAsync(
        this IResourceClient client, ResourceKey key, DeleteQuery query, CancellationToken cancellationToken)
    {
        var hasPrecondition = query.Uid is not null || query.ResourceVersion is not null;
        try
        {
            return await client.DeleteAsync(key, query, cancellationToken).OrNullIfNotFound() is not null;
        }
        catch (ApiException changed) when (changed.IsConflict && hasPrecondition)
        {
            return false;
        }
    }

    /// <summary>Applies a JSON merge patch (RFC 7386): null removes a field, and a list is replaced whole.</summary>
    /// <param name="patch">A <c>metadata.resourceVersion</c> in it is a precondition.</param>
    /// <param name="subresource">Such as <c>status</c>, or null for the object itself.</param>
    public static Task<ResourceObject> MergePatchAsync(
        this IResourceClient client, ResourceKey key, JsonObject patch, CancellationToken cancellationToken,
        string? subresource = null, WriteQuery? query = null) =>
        client.PatchAsync(
            key, subresource, PatchKind.Merge, JsonBytes.Of(patch), query ?? WriteQuery.Default, cancellationToken);

    /// <summary>
    /// Reads an object and passes it to <paramref name="write"/>. Repeats both if another client has changed or created
    /// the object in between (409), like client-go's <c>RetryOnConflict</c>.
    /// </summary>
    /// <param name="write">
    /// Gets null if the object does not exist. Its update or patch must carry the <c>resourceVersion</c> that was read.
    /// </param>
    /// <param name="retriesMax">The conflict after this many retries is thrown.</param>
    /// <param name="pause">The delay before each retry, on the system clock. By default there is none.</param>
    public static async Task<T> RetryOnConflictAsync<T>(
        this IResourceClient client, ResourceKey key, Func<ResourceObject?, Task<T>> write,
        CancellationToken cancellationToken, int retriesMax = int.MaxValue, TimeSpan pause = default)
    {
        for (var retries = 0; ; retries++)
        {
            var current = await client.FindAsync(key, cancellationToken);
            try
            {
                return await write(current);
            }
            catch (ApiException raced) when ((raced.IsConflict || raced.IsAlreadyExists) && retries < retriesMax)
            {
                await Task.Delay(pause, TimeProvider.System, cancellationToken);
            }
        }
    }
}
