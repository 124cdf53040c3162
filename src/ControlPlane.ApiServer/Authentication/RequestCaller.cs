using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Stores the authenticated caller in the HttpContext.</summary>
internal static class RequestCaller
{
    private static readonly object CallerItem = new();

    /// <summary>Returns the caller stored by <see cref="SetCaller"/>, or the anonymous user.</summary>
    public static Caller Caller(this HttpContext http) =>
        http.Items[CallerItem] as Caller ?? Authentication.Caller.Anonymous;

    public static void SetCaller(this HttpContext http, Caller caller) => http.Items[CallerItem] = caller;
}
