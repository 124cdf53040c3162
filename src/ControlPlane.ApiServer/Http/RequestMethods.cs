using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Rejects HTTP methods that a path does not support.</summary>
internal static class RequestMethods
{
    /// <exception cref="ApiException">405 unless the method is GET or HEAD.</exception>
    public static void RequireGet(this HttpRequest request)
    {
        if (!HttpMethods.IsGet(request.Method) && !HttpMethods.IsHead(request.Method))
        {
            throw ApiErrors.MethodNotAllowed();
        }
    }

    /// <exception cref="ApiException">405 unless the method is POST.</exception>
    public static void RequirePost(this HttpRequest request)
    {
        if (!HttpMethods.IsPost(request.Method)) throw ApiErrors.MethodNotAllowed();
    }
}
