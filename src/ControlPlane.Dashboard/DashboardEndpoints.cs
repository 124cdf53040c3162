using System.Text;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Live;
using ControlPlane.Dashboard.Login;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Dashboard;

/// <summary>
/// The dashboard's HTTP routes. Every page is an empty shell whose content is streamed from the hub, which returns
/// 401 without a session, and shows only what the session's user may read.
/// </summary>
public static class DashboardEndpoints
{
    // A ticket carries its user's name and groups. Kestrel's limit for all headers, and so for a session, is 32 KiB.
    private const int TicketLengthMax = 16 * 1024;

    /// <summary>Adds the services that <see cref="MapDashboard"/> needs.</summary>
    public static void AddDashboard(this IServiceCollection services) => PageHubEndpoint.AddServices(services);

    /// <summary>
    /// Maps the pages, their streams, the actions, the login and the assets. The server must accept WebSockets.
    /// </summary>
    /// <param name="login">Validates login links and sessions.</param>
    /// <param name="stopping">Cancels watches and live connections.</param>
    public static IEndpointRouteBuilder MapDashboard(this IEndpointRouteBuilder routes,
        DashboardSources sources, IDashboardLogin login, TimeProvider time, CancellationToken stopping)
    {
        var logging = routes.ServiceProvider.GetRequiredService<ILoggerFactory>();
        var tasks = new TaskSupervisor(logging.CreateLogger("dashboard"), time);
        stopping.Register(() => tasks.CancelAsync());
        var cluster = sources.Watch ?? new ClusterWatch(sources.Client, sources.Kinds, sources.Server, time, tasks);
        var renderer = new PageRenderer(routes.ServiceProvider, logging, time);
        var revisions = TrackRevisions(sources, time, stopping);
        var history = new ObjectHistory(sources, revisions, time);
        var usage = new UsageSampler(sources.Client, sources.UsageHistory, time, stopping);
        var pages = new PageStream(cluster, revisions, new(sources, history, usage, time), renderer, time);
        // Runs until shutdown. A failure can be ignored here, because the first visitor gets the same error.
        _ = pages.WarmUpAsync(PageView.Find("/", sources.Kinds())!, stopping);
        var actions = new ActionEndpoint(new(cluster, history, sources, time, stopping));
        routes.Map("/shell", new ShellEndpoint(sources, login, time, stopping).ServeAsync);
        routes.MapPost("/manifests", new ApplyEndpoint(sources, login).ServeAsync);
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
        var streams = new StreamRouter(cluster, pages, sources, login, time, stopping);
        foreach (var path in StreamRouter.Paths) routes.MapGet(path, context => streams.ServeAsync(context, path));
        PageHubEndpoint.Map(routes, new(streams, sources, login, time));
        routes.MapAssets();
        return routes;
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
        MapPost("/login", async context =>
        {
            using var reader = new StreamReader(context.Request.Body, Encoding.UTF8);
            var buffer = new char[TicketLengthMax];
            var count = await reader.ReadBlockAsync(buffer, context.RequestAborted);
            var session = await login.RedeemAsync(new string(buffer, 0, count));
            if (session is not null) await context.Response.WriteAsync(session);
            else context.Response.StatusCode = StatusCodes.Status401Unauthorized;
        });
        MapPost("/logout", async context =>
        {
            await login.LogOutAsync(DashboardSession.TokenOf(context));
            context.Response.StatusCode = StatusCodes.Status204NoContent;
        });

        void MapPost(string path, RequestDelegate serve) => routes.MapPost(path, async context =>
        {
            SecurityHeaders.Add(context);
            try
            {
                await serve(context);
            }
            catch (ApiException failure)
            {
                context.Response.StatusCode = failure.Status.Code;
                context.Response.ContentType = "text/plain; charset=utf-8";
                await context.Response.WriteAsync(failure.Message);
            }
        });
    }
}
