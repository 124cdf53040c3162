using System.IO.Compression;
using System.Text;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Login;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Health.Objects;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>Runs the streams of a page, which <see cref="PageHub"/> and plain HTTP both offer.</summary>
internal sealed class StreamRouter(
    ClusterWatch cluster, PageStream pages, DashboardSources sources, IDashboardLogin login, TimeProvider time,
    CancellationToken stopping)
{
    public static readonly IReadOnlyList<string> Paths = ["/live", "/log", "/home", "/user"];

    private readonly WorkloadLog _logs = new(cluster, sources.Logs, time);

    /// <summary>Handles <c>GET PATH?at=ADDRESS</c>.</summary>
    public async Task ServeAsync(HttpContext context, string path)
    {
        SecurityHeaders.Add(context);
        using var session = await DashboardSession.OpenAsync(context, login, sources);
        if (session is null) return;
        var query = context.Request.Query;
        Stream? body = null;
        var output = new StreamOutput(WriteAsync, query["grep"].FirstOrDefault(), query["download"] == "true");
        var status = await RunAsync(path, query["at"].FirstOrDefault(), session, output, context.RequestAborted);
        if (!context.Response.HasStarted) context.Response.StatusCode = status;
        if (body is GZipStream gzip) await gzip.DisposeAsync();

        async Task WriteAsync(string text, CancellationToken cancellationToken)
        {
            body ??= BodyOf(context, path);
            await body.WriteAsync(Encoding.UTF8.GetBytes(text), cancellationToken);
            await body.FlushAsync(cancellationToken);
        }
    }

    /// <param name="path">One of <see cref="Paths"/>.</param>
    /// <param name="address">That of the stream's page. Null for the overview.</param>
    /// <returns>The HTTP status code, once the stream has ended.</returns>
    public async Task<int> RunAsync(
        string path, string? address, DashboardSession session, StreamOutput output, CancellationToken left)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(left, stopping);
        try
        {
            await cluster.WhenListedAsync(linked.Token);
            if (PageView.Find(address ?? "/", sources.Kinds()) is not { } view) return StatusCodes.Status404NotFound;
            var sending = (path, view) switch
            {
                ("/live", _) => pages.SendAsync(output, view, session, linked.Token),
                ("/log", { App: not null }) => new AppLogStream(output, view, session, time).SendAsync(linked.Token),
                ("/log", { About: not null }) => _logs.SendAsync(output, view, session, linked.Token),
                ("/user", _) => output.WriteAsync(session.User.Name, linked.Token),
                ("/home", _) => output.WriteAsync(HomeOf(session.User), linked.Token),
                _ => null,
            };
            if (sending is null) return StatusCodes.Status404NotFound;
            await sending;
        }
        catch (ApiException rejection)
        {
            // No permission, no leader, or the revision was just compacted. The page retries.
            return rejection.Status.Code;
        }
        catch (OperationCanceledException)
        {
            // The browser disconnected, or the server is shutting down.
        }

        return StatusCodes.Status200OK;
    }

    private static Stream BodyOf(HttpContext context, string path)
    {
        context.Response.ContentType =
            path is "/home" or "/user" ? "text/plain; charset=utf-8" : "application/x-ndjson";
        if (path != "/live" || !context.Request.AcceptsGzip()) return context.Response.Body;
        context.Response.Headers.ContentEncoding = "gzip";
        return new GZipStream(context.Response.Body, CompressionLevel.Fastest, leaveOpen: true);
    }

    // The first page. Whoever sees nodes, or any workload besides apps, needs the overview.
    private string HomeOf(IDashboardUser user)
    {
        var visible = new VisibleCluster(user).Of(cluster.Snapshot());
        var hasOnlyApps = visible is { Nodes: [], Workloads: [_, ..] }
            && visible.Workloads.All(one => one.Item.Metadata.Labels?.ContainsKey(AppKey.Label) == true);
        return hasOnlyApps ? "/apps" : "/";
    }
}
