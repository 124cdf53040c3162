using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pki;
using ControlPlane.ApiServer.Proxying;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>Proxies authorized requests to aggregated API servers, watches and upgrades included.</summary>
internal sealed class AggregationProxy(
    ApiServiceRegistry services, BackendClient client, FrontProxyIdentity? identity, CancellationToken stopping)
{
    /// <summary>Returns the APIService that serves a request, or null if this server does.</summary>
    public ApiService? Find(RequestInfo info)
    {
        if (info.IsResource) return info.Group.Length == 0 ? null : services.Find(info.Group, info.Version);
        if (services.All.IsEmpty) return null;
        return info.Path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
        {
            ["apis", var group, var version] => services.Find(group, version),
            ["openapi", "v3", "apis", var group, var version] => services.Find(group, version),
            _ => null,
        };
    }

    public async Task ServeAsync(HttpContext http, ApiService service, Caller caller)
    {
        services.RequireAvailable(service);

        // The backend would decode the path again, and see another request than the one that was authorized.
        if (http.Request.Path.Value!.Contains('%'))
        {
            throw ApiErrors.BadRequest("the path of an aggregated API must not contain an encoded '/' or '%'");
        }

        var target = new Uri(
            service.Backend.Url + http.Request.Path.ToUriComponent() + http.Request.QueryString,
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        using var request = HttpForwarder.RequestOf(http, target);
        // TLS verifies the name in this header, so it must be the Service's.
        request.Headers.Remove("Host");
        RemoteUserHeaders.Set(request.Headers, caller);
        try
        {
            var pool = client.PoolOf(service.Backend, identity?.Client);
            using var response = await pool.SendAsync(request, ending.Token);
            // A client would follow a redirect with its credentials.
            if (response.Headers.NonValidated.Contains("Location") && (int)response.StatusCode is >= 300 and < 400)
            {
                throw service.Unavailable("the backend attempted to redirect this request, which is not permitted");
            }

            await HttpForwarder.RespondAsync(http, response, ending.Token);
        }
        catch (Exception exception) when (exception is HttpRequestException or BackendException)
        {
            throw service.Unavailable(exception.GetBaseException().Message);
        }
    }
}
