using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Reads that bypass the informer caches.</summary>
public static class LiveReads
{
    /// <summary>Gets an object from the server. Returns null if it does not exist.</summary>
    public static async Task<ResourceObject?> FindAsync(
        this IResourceClient client, ResourceKey key, CancellationToken cancellationToken)
    {
        try
        {
            return await client.GetAsync(key, cancellationToken);
        }
        catch (ApiException absent) when (absent.IsNotFound)
        {
            return null;
        }
    }
}
