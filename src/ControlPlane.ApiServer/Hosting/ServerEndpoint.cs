using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Identities;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Images;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Serves health checks, metrics, the CA certificate and the cluster administration routes.</summary>
internal sealed class ServerEndpoint(
    ApiServerOptions options,
    IReplicatedStore store,
    WatchFeeds feeds,
    StalenessMonitor staleness,
    Bootstrap bootstrap,
    MetricsPage metrics,
    MemberEndpoint members,
    JoinEndpoint? joining,
    ServerJoinEndpoint? joiningServers,
    IssuerEndpoint issuer,
    PluginReviewEndpoint pluginReviews,
    UnusedImagesEndpoint unusedImages,
    CancellationToken stopping)
{
    // The time a health check waits for a quorum read.
    private static readonly TimeSpan HealthTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Returns whether a path is under one of this endpoint's roots.</summary>
    public static bool Serves(string path) =>
        RootOf(path) is "/healthz" or "/livez" or "/readyz" or "/metrics" or "/cacerts" or "/controlplane";

    /// <summary>Returns false if this endpoint does not serve the path.</summary>
    public async Task<bool> TryServeAsync(HttpContext http, string path)
    {
        var slash = path.IndexOf('/', 1);
        var root = RootOf(path);
        switch (root)
        {
            case "/healthz" or "/livez" or "/readyz":
                http.Request.RequireGet();
                await CheckAsync(http, root[1..], slash < 0 ? null : path[(slash + 1)..].TrimEnd('/'));
                return true;
            case "/metrics" when slash < 0:
                http.Request.RequireGet();
                await metrics.ServeAsync(http);
                return true;
            case "/cacerts" when slash < 0 && options.AuthorityPem is { } pem:
                http.Request.RequireGet();
                await WriteAsync(http, 200, pem(), "application/x-pem-file");
                return true;
            case "/controlplane" when path == ServerRoutes.DashboardLinks:
                http.Request.RequirePost();
                var link = options.DashboardLink(http.Request.Host.Host, http.Caller());
                await SmallBody.RespondAsync(http, new JsonObject { ["link"] = link?.AbsoluteUri });
                return true;
            case "/controlplane" when path == SlotRange.Route:
                http.Request.RequirePost();
                var range = SlotRange.FromJson((await SmallBody.ReadAsync(http)).Document);
                await SmallBody.RespondAsync(http, SlotsOf(range));
                return true;
            case "/controlplane" when path == ServerRoutes.PluginReviews:
                await pluginReviews.ServeAsync(http);
                return true;
            case "/controlplane" when path == UnusedImages.Path:
                await unusedImages.ServeAsync(http);
                return true;
            case "/controlplane" when options.Keys is { } keys
                && path.StartsWith(IKeyAdministration.Root, StringComparison.Ordinal):
                http.Request.RequirePost();
                await SmallBody.RespondAsync(http, await keys.RunAsync(
                    path[IKeyAdministration.Root.Length..], (await SmallBody.ReadAsync(http)).Document, http.Caller(),
                    http.Connection.ClientCertificate, http.RequestAborted));
                return true;
            case "/controlplane":
                return (joining is not null && await joining.TryServeAsync(http, path))
                    || (joiningServers is not null && await joiningServers.TryServeAsync(http, path))
                    || await issuer.TryServeAsync(http, path) || await members.TryServeAsync(http, path);
            default:
                return await issuer.TryServeAsync(http, path);
        }
    }

    private static string RootOf(string path) => path.IndexOf('/', 1) is >= 0 and var slash ? path[..slash] : path;

    private JsonObject SlotsOf(SlotRange range)
    {
        try
        {
            var slots = range.Find(options.Time.GetUtcNow()) ?? throw ApiErrors.BadRequest(
                $"this server lacks the time zone {Excerpt.Of(range.TimeZone!, 60)}; install tzdata on it");
            var response = new JsonObject();
            response.SetTexts("slots", slots.ConvertAll(Timestamps.Format));
            return response;
        }
        catch (FormatException invalid)
        {
            throw ApiErrors.BadRequest(invalid.Message);
        }
    }

    private async Task CheckAsync(HttpContext http, string name, string? only)
    {
        List<Check> checks = [new("ping", null), new(
            "watch-feeds", feeds.Completion.IsCompleted ? "the watch dispatcher has stopped" : null)];
        if (name != "livez")
        {
            checks.Add(new Check("disk", store.IsDiskFull() ? "the disk is full; free space on it" : null));
            checks.Add(new Check("store", await CheckStoreAsync(http.RequestAborted)));
            checks.Add(new Check("bootstrap", bootstrap.IsDone ? null : "the system namespaces do not exist yet"));
            checks.Add(new Check("shutdown", stopping.IsCancellationRequested ? "the server is stopping" : null));
        }

        if (only is { Length: > 0 })
        {
            checks = checks.FindAll(check => check.Name == only);
            if (checks.Count == 0) throw ApiErrors.NotServed();
        }

        var isHealthy = checks.TrueForAll(check => check.Error is null);
        if (isHealthy && (only is not null || !http.Request.Query.ContainsKey("verbose")))
        {
            await WriteAsync(http, 200, "ok", "text/plain; charset=utf-8");
            return;
        }

        var text = new StringBuilder();
        foreach (var check in checks)
        {
            text.Append(check.Error is null ? $"[+]{check.Name} ok\n" : $"[-]{check.Name} failed: {check.Error}\n");
        }

        text.Append(isHealthy ? $"{name} check passed\n" : $"{name} check failed\n");
        await WriteAsync(http, isHealthy ? 200 : 500, text.ToString(), "text/plain; charset=utf-8");
    }

    private async Task<string?> CheckStoreAsync(CancellationToken cancellationToken)
    {
        if (staleness.Reason is { } reason) return $"this server is not current: {reason}";
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(HealthTimeout);
        try
        {
            await store.ReadAsync(timeout.Token);
            return null;
        }
        catch (StoreUnavailableException exception)
        {
            return exception.Message;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"no quorum responded within {HealthTimeout.TotalSeconds} s";
        }
    }

    private static async Task WriteAsync(HttpContext http, int code, string text, string contentType)
    {
        http.Response.StatusCode = code;
        http.Response.ContentType = contentType;
        http.Response.Headers["X-Content-Type-Options"] = "nosniff";
        var bytes = Encoding.UTF8.GetBytes(text);
        http.Response.ContentLength = bytes.Length;
        if (!HttpMethods.IsHead(http.Request.Method))
        {
            await http.Response.BodyWriter.WriteAsync(bytes, http.RequestAborted);
        }
    }

    /// <param name="Error">Null if the check passed.</param>
    private readonly record struct Check(string Name, string? Error);
}
