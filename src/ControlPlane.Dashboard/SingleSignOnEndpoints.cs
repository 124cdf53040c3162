using ControlPlane.Dashboard.Live;
using ControlPlane.Dashboard.Login;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.WebUtilities;

namespace ControlPlane.Dashboard;

/// <summary>The routes of the OIDC login. <c>/oidc</c> starts it, and is also its redirect URI.</summary>
public static class SingleSignOnEndpoints
{
    private const int FormLengthMax = 16 * 1024;

    private const string Page = """
        <!DOCTYPE html>
        <html lang="en">
        <head>
          <meta charset="utf-8" />
          <meta name="viewport" content="width=device-width, initial-scale=1" />
          <title>Log in · ControlPlane</title>
          <link rel="icon" href="/dashboard.svg" type="image/svg+xml" />
          <link rel="stylesheet" href="/dashboard.css" />
        </head>
        <body>
          <main id="login">
            <h1>Log in to ControlPlane</h1>
            <p id="reason" role="status">Contacting your identity provider …</p>
            <p><a href="/">Back</a></p>
          </main>
          <script type="module" src="/tools/oidc.js"></script>
        </body>
        </html>
        """;

    /// <param name="provider">Null if the server has none.</param>
    public static void MapSingleSignOn(this IEndpointRouteBuilder routes, ISingleSignOn? provider)
    {
        routes.MapGet("/oidc/enabled", context => RespondAsync(context, provider is null ? "false" : "true"));
        if (provider is null) return;
        routes.MapGet("/oidc", context => RespondAsync(context, Page, "text/html"));
        routes.MapPost("/oidc", async context =>
        {
            using var reader = new StreamReader(context.Request.Body);
            var buffer = new char[FormLengthMax];
            var form = QueryHelpers.ParseQuery(
                new string(buffer, 0, await reader.ReadBlockAsync(buffer, context.RequestAborted)));
            try
            {
                // Only the browser knows its origin behind a proxy. The provider checks it against its registration.
                var redirectUri = $"{Field("origin")}/oidc";
                var verifier = Field("verifier");
                await RespondAsync(context, form.ContainsKey("code")
                    ? await provider.FinishAsync(redirectUri, Field("code"), verifier, context.RequestAborted)
                    : await provider.StartAsync(redirectUri, Field("state"), verifier));
            }
            catch (ApiException rejection)
            {
                context.Response.StatusCode = rejection.Status.Code;
                await RespondAsync(context, rejection.Message);
            }

            string Field(string name) => form.GetValueOrDefault(name) is [{ Length: > 0 } value] ? value
                : throw ApiErrors.BadRequest($"{name}: is required");
        });
    }

    private static Task RespondAsync(HttpContext context, string text, string type = "text/plain")
    {
        SecurityHeaders.Add(context);
        context.Response.ContentType = $"{type}; charset=utf-8";
        return context.Response.WriteAsync(text);
    }
}
