using System.Text;
using ControlPlane.Api.Errors;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Live;
using ControlPlane.Dashboard.Login;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;
using ControlPlane.Platform;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Dashboard;

/// <summary>
/// The dashboard's HTTP routes. Every page is an empty shell whose content is streamed from <c>/live</c>, which returns
/// 401 without a session, and shows only what the session's user may read.
/// </summary>
public static class DashboardEndpoints
{
    // A ticket carries its user's name and groups. Kestrel's limit for all headers, and so for a session, is 32 KiB.
    private const int TicketLengthMax = 16 * 1024;

    /// <summary>
    /// Maps the pages, <c>/live</c>, <c>/log</c>, <c>/home</c>, <c>/do</c>, <c>/login</c>, <c>/logout</c>, the assets
    /// and <see cref="ToolEndpoints"/>, for which the server must accept WebSockets.
    /// </summary>
    /// <param name="login">Validates login links and sessions.</param>
    /// <param name="stopping">Cancels watches and live connections.</param>
    public static IEndpointRouteBuilder MapDashboard(this IEndpointRouteBuilder routes,
        DashboardSources sources, IDashboardLogin login, TimeProvider time, CancellationToken stopping)
    {
        var logging = routes.ServiceProvider.GetRequiredService<ILoggerFactory>();
        var tasks = new TaskSupervisor(logging.CreateLogger("dashboard"), time);
        stopping.Register(() => tasks.CancelAsync());
        var cluster = new ClusterWatch(sources.Client, sources.Kinds, sources.Server, time, tasks);
        var renderer = new PageRenderer(routes.ServiceProvider, logging, time);
        var revisions = TrackRevisions(sources, time, stopping);
        var history = new ObjectHistory(sources, revisions, time);
        var usage = new UsageSampler(sources.Client, sources.UsageHistory, time, stopping);
        var pages = new PageStream(cluster, revisions, new(sources, history, revisions, usage, time), renderer, time);
        // Runs until shutdown. A failure can be ignored here, because the first visitor gets the same error.
        _ = pages.WarmUpAsync(PageView.Find("/", sources.Kinds())!, stopping);
        var logs = new WorkloadLog(cluster, sources.Logs, time);
        var actions = new ActionEndpoint(new(cluster, history, sources, time, stopping));
        routes.MapTools(sources, login, time, stopping);
        MapShells(routes, sources, renderer);
        MapLogin(routes, login);
        routes.MapPost("/do", async context =>
        {
            SecurityHeaders.Add(context);
            using var session = await DashboardSession.OpenAsync(context, login, sources);
            if (session is null) return;
            await cluster.WhenListedAsync(context.RequestAborted);
            await actions.ServeAsync(context, session.User, sources.Kinds());
        });
        MapStream("/live", pages.SendAsync);
        MapStream("/log", (context, view, session, cancellationToken) => view switch
        {
            { App: not null } => new AppLogStream(context, view, session, time).SendAsync(cancellationToken),
            { About: not null } => logs.SendAsync(context, view, session, cancellationToken),
            _ => null,
        });
        MapStream("/home", (context, _, session, cancellationToken) =>
            context.Response.WriteAsync(HomeOf(session.User, cluster.Snapshot()), cancellationToken));
        MapAssets(routes);
        return routes;

        // The "at" parameter holds the address of the stream's page. The callback returns null if the page has no such
        // stream.
        void MapStream(string path, Func<HttpContext, PageView, DashboardSession, CancellationToken, Task?> send) =>
            routes.MapGet(path, async context =>
            {
                SecurityHeaders.Add(context);
                using var session = await DashboardSession.OpenAsync(context, login, sources);
                if (session is null) return;
                using var linked = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
                try
                {
                    await cluster.WhenListedAsync(linked.Token);
                    var address = context.Request.Query["at"].FirstOrDefault() ?? "/";
                    var view = PageView.Find(address, sources.Kinds());
                    var sending = view is null ? null : send(context, view, session, linked.Token);
                    if (sending is null) context.Response.StatusCode = StatusCodes.Status404NotFound;
                    else await sending;
                }
                catch (ApiException rejection)
                {
                    // No permission, no leader, or the revision was just compacted. The page retries.
                    if (!context.Response.HasStarted) context.Response.StatusCode = rejection.Status.Code;
                }
                catch (OperationCanceledException)
                {
                    // The browser disconnected, or the server is shutting down.
                }
            });
    }

    // The first page. Whoever sees nodes, or any workload besides apps, needs the overview.
    private static string HomeOf(IDashboardUser user, ClusterSnapshot cluster)
    {
        var visible = new VisibleCluster(user).Of(cluster);
        var hasOnlyApps = visible is { Nodes: [], Workloads: [_, ..] }
            && visible.Workloads.All(one => one.Item.Metadata.Labels?.ContainsKey(AppKey.Label) == true);
        return hasOnlyApps ? "/apps" : "/";
    }

    // Samples the store's revision every second, so that a page can show the cluster at an earlier time.
    private static RevisionTimes TrackRevisions(DashboardSources sources, TimeProvider time, CancellationToken stopping)
    {
        var revisions = new RevisionTimes();
        var clock = time.CreateTimer(_ =>
        {
            var (oldest, newest) = sources.Revisions();
            revisions.Add(new(time.GetUtcNow(), newest), oldest);
        }, null, TimeSpan.Zero, TimeSpan.FromSeconds(1));
        stopping.Register(clock.Dispose);
        return revisions;
    }

    private static void MapShells(IEndpointRouteBuilder routes, DashboardSources sources, PageRenderer renderer)
    {
        foreach (var path in PageView.Tabs.Select(tab => tab.Path).Append(AppKey.Route)
            .Append(ObjectAddresses.Object + "{**object}").Append(ObjectAddresses.Kind + "{**kind}"))
        {
            routes.MapGet(path, async context =>
            {
                SecurityHeaders.Add(context);
                var address = context.Request.Path + context.Request.QueryString;
                if (PageView.Find(address, sources.Kinds()) is not { } view)
                {
                    context.Response.StatusCode = StatusCodes.Status404NotFound;
                    await context.Response.WriteAsync("Page not found; start at /. "
                        + "Times use the format /?at=2026-12-21T17:05:00Z.");
                    return;
                }

                context.Response.ContentType = "text/html; charset=utf-8";
                await context.Response.WriteAsync(await renderer.RenderAsync(view));
            });
        }
    }

    private static void MapLogin(IEndpointRouteBuilder routes, IDashboardLogin login)
    {
        routes.MapPost("/login", async context =>
        {
            SecurityHeaders.Add(context);
            using var reader = new StreamReader(context.Request.Body, Encoding.UTF8);
            var buffer = new char[TicketLengthMax];
            var count = await reader.ReadBlockAsync(buffer, context.RequestAborted);
            if (login.Redeem(new string(buffer, 0, count)) is { } session) await context.Response.WriteAsync(session);
            else context.Response.StatusCode = StatusCodes.Status401Unauthorized;
        });
        routes.MapPost("/logout", context =>
        {
            login.LogOut(DashboardSession.TokenOf(context));
            context.Response.StatusCode = StatusCodes.Status204NoContent;
            return Task.CompletedTask;
        });
    }

    private static void MapAssets(IEndpointRouteBuilder routes)
    {
        foreach (var (name, type) in new[]
        {
            ("dashboard.css", "text/css; charset=utf-8"), ("dashboard.js", "text/javascript; charset=utf-8"),
            ("dashboard.svg", "image/svg+xml"),
        })
        {
            var bytes = Asset(name);
            routes.MapGet("/" + name, async context =>
            {
                SecurityHeaders.Add(context);
                context.Response.ContentType = type;
                await context.Response.Body.WriteAsync(bytes, context.RequestAborted);
            });
        }
    }

    private static byte[] Asset(string name)
    {
        using var stream = typeof(DashboardEndpoints).Assembly.GetManifestResourceStream(name);
        Invariant.That(stream is not null);
        using var memory = new MemoryStream();
        stream.CopyTo(memory);
        return memory.ToArray();
    }
}
