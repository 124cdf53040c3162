using System.Text.Json.Nodes;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Views;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>
/// The API requests for CSI volumes. They bypass caches, because a stale attachment could let two nodes write to one
/// disk (ADR 142). Each has a timeout, so that a silent server does not block a volume's worker.
/// </summary>
internal sealed class StorageApi(IResourceClient client, string node, TimeProvider time)
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);

    public string NodeName => node;

    public ResourceKey NodeKey => new(Api.Kinds.Nodes.Node.Resource, null, node);

    public async Task<JsonObject> GetNodeAsync(CancellationToken cancellationToken) =>
        (await SendAsync(limit => client.GetAsync(NodeKey, limit), cancellationToken)).ToDocument();

    public Task<ResourceObject?> FindAsync(ResourceKey key, CancellationToken cancellationToken) =>
        SendAsync(limit => client.FindAsync(key, limit), cancellationToken);

    /// <summary>Reads an object that the agent may read because of a pod, which can be in another namespace.</summary>
    public async Task<JsonObject> GetForAsync(Pod pod, ResourceKey key, CancellationToken cancellationToken)
    {
        var name = (key.Namespace == pod.Metadata.Namespace ? "" : $"{pod.Metadata.Namespace}/") + pod.Metadata.Name;
        return (await SendAsync(limit => client.GetForPodAsync(key, name, limit), cancellationToken)).ToDocument();
    }

    /// <returns>The Secret's entries, or none if there is no reference.</returns>
    public async Task<Dictionary<string, string>> SecretAsync(
        Pod pod, ObjectReference? secret, CancellationToken cancellationToken)
    {
        if (secret?.Name is not { Length: > 0 } name) return [];
        var document = await GetForAsync(
            pod, new(Secret.Resource, secret.Namespace ?? pod.Metadata.Namespace, name), cancellationToken);
        return new(new SourceData(document, SourceKind.Secret).AsStrings());
    }

    public Task CreateAsync(ResourceDescriptor resource, JsonObject document, CancellationToken cancellationToken) =>
        SendAsync(limit => client.CreateAsync(resource, null, JsonBytes.Of(document), WriteQuery.Default, limit),
            cancellationToken);

    public Task MergePatchAsync(ResourceKey key, JsonObject patch, CancellationToken cancellationToken) =>
        SendAsync(limit => client.MergePatchAsync(key, patch, limit), cancellationToken);

    /// <summary>Patches a status, unless the object has changed since it was read.</summary>
    public Task PatchStatusAsync(
        ResourceKey key, JsonObject read, JsonObject status, CancellationToken cancellationToken)
    {
        var metadata = new JsonObject { ["resourceVersion"] = read.Text("metadata", "resourceVersion") };
        var patch = new JsonObject { ["metadata"] = metadata, ["status"] = status };
        return SendAsync(limit => client.MergePatchAsync(key, patch, limit, subresource: "status"), cancellationToken);
    }

    private async Task<T> SendAsync<T>(Func<CancellationToken, Task<T>> request, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(RequestTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            return await request(limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"the API did not respond in {RequestTimeout.TotalSeconds} s");
        }
    }
}
